/** Tests the JSON encoding of query responses: structure, escapes and numbers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { fakeQueryResponse } from "../../../fixtures/http/fakes.ts";
import { jsonLabels, jsonStreamLabels, quoteJson } from "../../lib/go/json-text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { QueryResult, ResultStream } from "../../model/result.ts";
import { newScanStats } from "../../model/stats.ts";
import { encodeTailFrame } from "../routes/tail-routes.ts";
import { type EncodeOptions, encodeLegacyResponse, encodeQueryResponse } from "./encode-json.ts";
import { encodeQueryStats } from "./stats-json.ts";

/**
 * Encodes a response and strips its stats. The closing brace of `data` is stripped with them, so
 * the expected texts are one brace short.
 */
function encode(result: QueryResult, options?: EncodeOptions, warnings: string[] = []): string {
  return [...encodeQueryResponse(fakeQueryResponse(result, warnings), options)]
    .join("")
    .replace(/,"stats":\{.*\}\}(?=\}\n?$)/, "");
}

const stream = (labels: Record<string, string>, ...entries: [bigint, string][]): ResultStream => ({
  labels: createLabels(labels),
  entries: entries.map(([time, line]) => ({ time, line })),
});

test("encodeQueryResponse() produces Loki's structure for each result type", () => {
  const check = (result: QueryResult, expected: string) => assert.equal(encode(result), expected);
  check(
    {
      kind: "streams",
      streams: [
        stream({ s: "A", g: "x" }, [1795410005000000000n, "line a"], [2n, "b"]),
        stream({}, [3n, ""]),
      ],
    },
    '{"status":"success","data":{"resultType":"streams","result":[{"stream":{"g":"x","s":"A"},"values":[["1795410005000000000","line a"],["2","b"]]},{"stream":{},"values":[["3",""]]}]}\n',
  );
  check(
    { kind: "streams", streams: [] },
    '{"status":"success","data":{"resultType":"streams","result":[]}\n',
  );
  check(
    {
      kind: "matrix",
      series: [
        {
          labels: createLabels({ n: "0" }),
          times: [1795410000000, 1795410000500],
          values: [1, 0.5],
        },
      ],
    },
    '{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"n":"0"},"values":[[1795410000,"1"],[1795410000.5,"0.5"]]}]}',
  );
  check(
    { kind: "vector", samples: [{ labels: [], timeMs: 1795406429999, value: Number.NaN }] },
    '{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1795406429.999,"NaN"]}]}',
  );
  check(
    { kind: "scalar", timeMs: 1795406401500, value: 2 },
    '{"status":"success","data":{"resultType":"scalar","result":[1795406401500,"2"]}',
  );
});

test("values never have an exponent", () => {
  const check = (value: number, expected: string) =>
    assert.match(
      encode({ kind: "vector", samples: [{ labels: [], timeMs: 0, value }] }),
      new RegExp(`\\[0,"${expected}"\\]`),
    );
  check(1e21, "1000000000000000000000");
  check(1e-7, "0.0000001");
  check(Number.POSITIVE_INFINITY, "\\+Inf");
  check(Number.NEGATIVE_INFINITY, "-Inf");
});

test("stream labels, structured metadata and tail labels use the same escaping", () => {
  const labels = [["k", "a<b&c"]] as const;
  const unescapedLabels = '{"k":"a<b&c"}';
  const entry = { time: 1n, line: "<", metadata: [["m", "<&>"]], parsed: [["p", "<&>"]] } as const;
  const streams = [{ labels, entries: [entry] }];
  const flat = [...encodeQueryResponse(fakeQueryResponse({ kind: "streams", streams }))].join("");
  assert.ok(flat.includes(`{"stream":${unescapedLabels},"values":[["1","\\u003c"]]}`), flat);
  const categorized = [
    ...encodeQueryResponse(fakeQueryResponse({ kind: "streams", streams }), { categorize: true }),
  ].join("");
  const categories = '{"structuredMetadata":{"m":"<&>"},"parsed":{"p":"<&>"}}';
  assert.ok(
    categorized.includes(`{"stream":${unescapedLabels},"values":[["1","\\u003c",${categories}]]}`),
    categorized,
  );
  const frame = encodeTailFrame({
    entries: [{ ...entry, labels }],
    dropped: [{ time: 2n, labels }],
  });
  assert.equal(
    frame,
    `{"streams":[{"stream":${unescapedLabels},"values":[["1","\\u003c"]]}],"dropped_entries":[{"timestamp":"2","labels":${unescapedLabels}}]}`,
  );
});

test("HTML characters are escaped in lines and metric labels, but not in stream labels", async () => {
  const text = 'a<b>&"\\\n\u2028';
  assert.equal(quoteJson(text), '"a\\u003cb\\u003e\\u0026\\"\\\\\\n\\u2028"');
  assert.equal(jsonStreamLabels([["k", 'a<b>&"\n']]), '{"k":"a<b>&\\"\\n"}');
  assert.equal(jsonLabels([["k", "<"]]), '{"k":"\\u003c"}');
  await fc.assert(
    fc.property(fc.string({ unit: "binary" }), (input) => {
      const json = quoteJson(input);
      assert.equal(JSON.parse(json), input);
      assert.doesNotMatch(json, /[<>&\u2028\u2029]/);
    }),
    { seed: 5 },
  );
});

test("a long response is encoded in pieces that join to the same JSON", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(400), fc.nat(3000)), { maxLength: 4 }), (sizes) => {
      const streams = sizes.map(([count, size], index) =>
        stream(
          { i: String(index) },
          ...Array.from({ length: count }, (_, row): [bigint, string] => [
            BigInt(row),
            `<${"x".repeat(size)}`,
          ]),
        ),
      );
      const pieces = [...encodeQueryResponse(fakeQueryResponse({ kind: "streams", streams }))];
      const parsed = JSON.parse(pieces.join(""));
      assert.deepEqual(
        parsed.data.result,
        streams.map(({ labels, entries }) => ({
          stream: Object.fromEntries(labels),
          values: entries.map(({ time, line }) => [String(time), line]),
        })),
      );
      // A piece ends with the batch that takes it past 256 Ki characters, so it stays below twice
      // that.
      for (const piece of pieces) assert.ok(piece.length < 512 * 1024);
    }),
    { seed: 6, numRuns: 30 },
  );
});

test("warnings come before the data", () => {
  assert.equal(
    encode({ kind: "streams", streams: [] }, {}, ["chunk <x> is damaged"]),
    '{"status":"success","warnings":["chunk \\u003cx\\u003e is damaged"],"data":{"resultType":"streams","result":[]}\n',
  );
});

test("categorize-labels lists structured metadata and parsed labels per entry, and regroups entries by stream", () => {
  const app = { app: "x" };
  const entry = {
    time: 1n,
    line: "l",
    metadata: createLabels({ trace: "t" }),
    parsed: createLabels({ a: "1" }),
  };
  const streams = [
    { labels: createLabels({ ...app, trace: "t", a: "1" }), entries: [entry] },
    { labels: createLabels(app), entries: [{ time: 2n, line: "l2" }] },
  ];
  assert.equal(
    encode({ kind: "streams", streams }, { categorize: true, direction: "forward" }),
    '{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":[{"stream":{"app":"x"},"values":[["1","l",{"structuredMetadata":{"trace":"t"},"parsed":{"a":"1"}}],["2","l2",{}]]}]}\n',
  );
});

test("encoded query statistics have every key in Loki's order", () => {
  const scan = {
    ...newScanStats(),
    headBytes: 100,
    headLines: 4,
    decompressedBytes: 900,
    decompressedLines: 6,
    chunksDownloadMs: 1.5,
  };
  // The last argument is the number of entries returned.
  const text = encodeQueryStats(
    { scan, execMs: 500, queueMs: 2, subqueries: 0, splits: 3, shards: 0 },
    7,
  );
  const storeJson = ({
    headBytes = 0,
    headLines = 0,
    chunkBytes = 0,
    chunkLines = 0,
    downloadNs = 0,
  }) =>
    `{"totalChunksRef":0,"totalChunksDownloaded":0,"chunksDownloadTime":${downloadNs},"chunk":{"headChunkBytes":${headBytes},"headChunkLines":${headLines},"decompressedBytes":${chunkBytes},"decompressedLines":${chunkLines},"compressedBytes":0,"totalDuplicates":0,"postFilterLines":0,"headChunkStructuredMetadataBytes":0,"decompressedStructuredMetadataBytes":0}}`;
  const cacheJson =
    '{"entriesFound":0,"entriesRequested":0,"entriesStored":0,"bytesReceived":0,"bytesSent":0,"requests":0,"downloadTime":0}';
  assert.equal(
    text,
    '{"summary":{"bytesProcessedPerSecond":2000,"linesProcessedPerSecond":20,"totalBytesProcessed":1000,"totalLinesProcessed":10,"execTime":0.5,"queueTime":0.002,"subqueries":0,"totalEntriesReturned":7,"splits":3,"shards":0,"totalPostFilterLines":0,"totalStructuredMetadataBytesProcessed":0},' +
      `"querier":{"store":${storeJson({ chunkBytes: 900, chunkLines: 6, downloadNs: 1_500_000 })}},` +
      `"ingester":{"totalReached":0,"totalChunksMatched":0,"totalBatches":0,"totalLinesSent":0,"store":${storeJson({ headBytes: 100, headLines: 4 })}},` +
      `"cache":{"chunk":${cacheJson},"index":${cacheJson},"result":${cacheJson},"statsResult":${cacheJson}}}`,
  );
});

test("the old endpoints print labels as text and times as RFC 3339", () => {
  const { stats } = fakeQueryResponse({ kind: "streams", streams: [] });
  const text = [
    ...encodeLegacyResponse(
      { kind: "streams", streams: [stream({ g: "x" }, [1795416244525792471n, "l"])] },
      { stats, warnings: [] },
    ),
  ].join("");
  assert.ok(
    text.startsWith(
      '{"streams":[{"labels":"{g=\\"x\\"}","entries":[{"ts":"2026-11-23T06:44:04.525792471Z","line":"l"}]}],"stats":{"summary"',
    ),
    text,
  );
});
