/**
 * Tests compatibility with logcli's commands, flags and output formats. Some expected outputs were
 * recorded from logcli 2.9.1.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { GOLDEN } from "../../../fixtures/golden/recordings.ts";
import { inFolder, lokits } from "../../testing/process.ts";

const LINE_TIME_NS = 1_795_416_945_000_000_000n; // 2026-11-23T06:55:45Z
const TIME_RANGE_FLAGS = ["--from", "2026-11-23T06:50:00Z", "--to", "2026-11-23T07:00:00Z"];

interface RecordedRequest {
  readonly method: string;
  readonly path: string;
  readonly params: URLSearchParams;
  readonly headers: Headers;
}

/**
 * Runs a server that records its requests and returns `response` as JSON, or status 204 if it is
 * undefined.
 */
async function withStubServer<T>(
  response: unknown,
  run: (addrFlags: string[], requests: RecordedRequest[]) => Promise<T>,
): Promise<T> {
  const requests: RecordedRequest[] = [];
  const server = Bun.serve({
    port: 0,
    fetch: (request) => {
      const { pathname: path, searchParams: params } = new URL(request.url);
      requests.push({ method: request.method, path, params, headers: request.headers });
      return response === undefined ? new Response(null, { status: 204 }) : Response.json(response);
    },
  });
  try {
    return await run(["--addr", server.url.href.replace(/\/$/, "")], requests);
  } finally {
    await server.stop(true);
  }
}

/**
 * Builds a log query response. Each argument is one stream: its labels, then its [timestamp, line]
 * entries.
 */
function streamsResponse(...list: [Record<string, string>, ...[bigint, string][]][]) {
  const result = list.map(([stream, ...values]) => {
    return { stream, values: values.map(([time, line]) => [String(time), line]) };
  });
  return { status: "success", data: { resultType: "streams", result } };
}

test("query prints common labels once and pads the rest; raw omits labels and jsonl keeps all", async () => {
  const response = streamsResponse(
    [{ a: "b", c: "d" }, [LINE_TIME_NS + 1n, "hello x=2 "]],
    [{ a: "b", c: "longer" }, [LINE_TIME_NS, "other"]],
  );
  await withStubServer(response, async (addrFlags, requests) => {
    const query = ["query", '{a="b"}', ...addrFlags, ...TIME_RANGE_FLAGS];
    const plain = await lokits([...query, "-z", "UTC", "--limit", "2"]);
    assert.equal(
      plain.stdout,
      '2026-11-23T06:55:45Z {c="d"}      hello x=2\n2026-11-23T06:55:45Z {c="longer"} other\n',
    );
    assert.match(plain.stderr, /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d http:\/\/\S+query_range\?\S+$/m);
    assert.match(plain.stderr, /Common labels: \{a="b"\}$/m);
    const { params } = requests[0]!;
    assert.deepEqual(
      ["query", "direction", "limit", "start", "end"].map((name) => params.get(name)),
      ['{a="b"}', "BACKWARD", "2", "1795416600000000000", "1795417200000000000"],
    );
    assert.equal((await lokits([...query, "-q", "--limit", "2"])).stderr, "");
    const raw = await lokits([...query, "-o", "raw", "--limit", "2"]);
    assert.equal(raw.stdout, "hello x=2 \nother\n");
    const json = await lokits([...query, "-ojsonl", "--limit", "1"]);
    assert.equal(
      json.stdout,
      '{"labels":{"a":"b","c":"d"},"line":"hello x=2 ","timestamp":"2026-11-23T06:55:45.000000001Z"}\n',
    );
    const withoutLabels = await lokits([
      ...query,
      "-q",
      "--no-labels",
      "--limit",
      "2",
      "-z",
      "UTC",
    ]);
    assert.equal(
      withoutLabels.stdout,
      "2026-11-23T06:55:45Z hello x=2\n2026-11-23T06:55:45Z other\n",
    );
    const some = await lokits([
      ...query,
      "-q",
      "--include-label",
      "a",
      "--limit",
      "2",
      "-z",
      "UTC",
    ]);
    assert.match(some.stdout, /^2026-11-23T06:55:45Z \{a="b"\} hello x=2\n/);
    const withExcludedLabel = await lokits([
      ...query,
      "-q",
      "--exclude-label=c",
      "--labels-length=4",
      "--limit=2",
    ]);
    // With `c` excluded and `a` common to all lines, `{}` remains and is padded to four characters.
    assert.match(withExcludedLabel.stdout, / \{\} {3}hello x=2\n/);
    const nanosecondFlags = [
      "--output-timestamp-format",
      "rfc3339nano",
      "-z",
      "UTC",
      "--limit",
      "1",
    ];
    assert.match(
      (await lokits([...query, ...nanosecondFlags])).stdout,
      /^2026-11-23T06:55:45.000000001Z /,
    );
  });
});

test("--stdin output matches logcli 2.9.1", async () => {
  const run = await lokits(["query", '|= "x"', "--stdin"], { stdin: "l1\nl2 x=2\n" });
  assert.match(run.stdout, /^\S+Z \{\} l2 x=2\n$/);
  assert.match(run.stderr, /Common labels: \{source="logcli"\}$/m);
  const other = await lokits(["--stdin", "-q", "query", '{app="any"} |= "x"'], {
    stdin: "l2 x=2\n",
  });
  assert.match(other.stdout, /^\S+Z \{\} l2 x=2\n$/);
});

test("--stdin prints all lines by default and the common labels once", async () => {
  const stdin = Array.from({ length: 2500 }, (_, index) => `line ${index}\n`).join("");
  const [all, some] = await Promise.all([
    lokits(["query", '|= "line"', "--stdin", "--forward"], { stdin }),
    lokits(["query", '|= "line"', "--stdin", "--limit", "7", "-o", "raw"], { stdin }),
  ]);
  assert.equal(all.stdout.replaceAll(/^\S+ \{\} /gm, ""), stdin);
  assert.equal(all.stderr.match(/Common labels: \{source="logcli"\}\n/g)?.length, 1);
  // Seven lines are followed by an empty string after the last newline.
  assert.equal(some.stdout.split("\n").length, 8);
});

test("metric results are indented JSON without a trailing newline", async () => {
  const result = [{ metric: { a: "b" }, values: [[1795416960, "1"]] }];
  await withStubServer(
    { status: "success", data: { resultType: "matrix", result } },
    async (addrFlags) => {
      const { stdout } = await lokits([
        "query",
        'rate({a="b"}[1m])',
        ...addrFlags,
        ...TIME_RANGE_FLAGS,
        "-q",
      ]);
      assert.equal(stdout, JSON.stringify(result, null, 2));
    },
  );
  const vector = [{ metric: {}, value: [1795416960.5, "+Inf"] }];
  await withStubServer(
    { status: "success", data: { resultType: "vector", result: vector } },
    async (addrFlags, requests) => {
      const now = ["--now", "2026-11-23T06:55:45Z"];
      const { stdout } = await lokits([
        "instant-query",
        'rate({a="b"}[1m])',
        ...addrFlags,
        ...now,
        "-q",
      ]);
      assert.equal(stdout, JSON.stringify(vector, null, 2));
      assert.equal(requests[0]!.path, "/loki/api/v1/query");
      assert.equal(requests[0]!.params.get("time"), String(LINE_TIME_NS));
    },
  );
});

test("--stats prints the response's statistics under logcli's names", async () => {
  const chunk = { headChunkBytes: 0, decompressedBytes: 1234, postFilterLines: 7 };
  const store = {
    totalChunksRef: 3,
    totalChunksDownloaded: 2,
    chunksDownloadTime: 1_500_000,
    chunk,
  };
  const stats = {
    summary: { bytesProcessedPerSecond: 2_000_000, totalLinesProcessed: 9, execTime: 0.0025 },
    querier: { store },
    ingester: { totalReached: 1, store },
    cache: { chunk: { requests: 4 } },
  };
  const response = { status: "success", data: { resultType: "streams", result: [], stats } };
  await withStubServer(response, async (addrFlags) => {
    const { stderr } = await lokits(["query", '{a="b"}', ...addrFlags, "-q", "--stats"]);
    const printed = new Map(
      stderr.split("\n").map((line) => line.split(/\s*\t\s*/) as [string, string]),
    );
    const expected = {
      "Ingester.TotalReached": "1",
      "Querier.TotalChunksRef": "3",
      "Querier.ChunksDownloadTime": "1.5ms",
      "Querier.DecompressedBytes": "1.2 kB",
      // The capital I reproduces a typo in logcli's output.
      "Querier.PostFilterLInes": "7",
      "Cache.Chunk.Requests": "4",
      "Summary.BytesProcessedPerSecond": "2.0 MB",
      "Summary.TotalLinesProcessed": "9",
      "Summary.ExecTime": "2.5ms",
    };
    for (const [key, value] of Object.entries(expected)) assert.equal(printed.get(key), value, key);
  });
  const local = await lokits(["query", '|= "x"', "--stdin", "-q", "--stats"], { stdin: "x\ny\n" });
  assert.match(local.stderr, /^Summary.TotalLinesProcessed\s+2$/m);
});

test("labels, series, stats, volume and detected-fields match logcli's requests and output", async () => {
  await withStubServer({ status: "success", data: ["a", "c"] }, async (addrFlags, requests) => {
    assert.equal(
      (await lokits([...addrFlags, "-q", "labels", ...TIME_RANGE_FLAGS])).stdout,
      "a\nc\n",
    );
    assert.equal(
      (await lokits(["labels", "c", ...addrFlags, "-o", "jsonl"])).stdout.split("\n")[0],
      '{"label":"c","value":"a"}',
    );
    assert.deepEqual(
      requests.map(({ path }) => path),
      ["/loki/api/v1/labels", "/loki/api/v1/label/c/values"],
    );
    assert.equal(requests[0]!.params.get("start"), "1795416600000000000");
  });
  await withStubServer({ status: "success" }, async (addrFlags) => {
    assert.equal((await lokits(["labels", ...addrFlags])).stdout, "");
  });
  const sets = [{ a: "b", c: "d" }, { c: "e" }, { c: "e", b: 'q"' }];
  await withStubServer({ status: "success", data: sets }, async (addrFlags, requests) => {
    const { stdout } = await lokits(["series", '{c=~".+"}', ...addrFlags]);
    assert.equal(stdout, '{a="b", c="d"}\n{c="e"}\n{b="q\\"", c="e"}\n');
    assert.equal(requests[0]!.params.get("match"), '{c=~".+"}');
    const analyzed = await lokits(["series", "{}", "--analyze-labels", ...addrFlags]);
    assert.equal(
      analyzed.stdout,
      `Total Streams:  3
Unique Labels:  3

Label Name  Unique Values  Found In Streams
c           2              3
a           1              1
b           1              1
`,
    );
  });
  await withStubServer(
    { streams: 2, chunks: 3, bytes: 1_234_567, entries: 40 },
    async (addrFlags) => {
      const { stdout } = await lokits(["stats", '{a="b"}', ...addrFlags]);
      assert.equal(stdout, "{\n  bytes: 1.2MB\n  chunks: 3\n  streams: 2\n  entries: 40\n}\n");
    },
  );
  const result = [{ metric: { a: "b" }, value: [1795416960, "77"] }];
  await withStubServer(
    { status: "success", data: { resultType: "vector", result } },
    async (addrFlags, requests) => {
      const flags = ["--targetLabels", "a", "--targetLabels", "c", "--aggregateByLabels"];
      const { stdout } = await lokits(["volume", '{a="b"}', ...flags, ...addrFlags]);
      assert.equal(stdout, JSON.stringify(result, null, 2));
      const { params } = requests[0]!;
      // All series are requested, and the default step of volume_range is one hour.
      assert.deepEqual(
        ["targetLabels", "aggregateBy", "limit"].map((name) => params.get(name)),
        ["a,c", "labels", "2147483647"],
      );
      await lokits(["volume_range", '{a="b"}', ...addrFlags]);
      assert.equal(requests[1]!.params.get("step"), "3600");
    },
  );
  const fields = [
    { label: "status", type: "int", cardinality: 3 },
    { label: "level", type: "string", cardinality: 2 },
  ];
  await withStubServer({ fields, limit: 100 }, async (addrFlags) => {
    const { stdout } = await lokits(["detected-fields", '{a="b"}', ...addrFlags]);
    assert.equal(
      stdout,
      "label: level\t\ttype: string\t\tcardinality: 2\nlabel: status\t\ttype: int\t\tcardinality: 3\n",
    );
  });
});

test("delete creates, lists and cancels", async () => {
  await withStubServer(undefined, async (addrFlags, requests) => {
    const created = await lokits([
      "delete",
      "create",
      '{a="b"}',
      ...TIME_RANGE_FLAGS,
      ...addrFlags,
    ]);
    assert.equal(created.stdout, "Delete request created successfully\n");
    assert.match(created.stderr, /^Deleting from 2026-11-23T06:50:00Z to 2026-11-23T07:00:00Z$/m);
    const { method, params } = requests[0]!;
    assert.deepEqual(
      [method, params.get("start"), params.get("end")],
      ["POST", "1795416600", "1795417200"],
    );
    const cancelled = await lokits(["delete", "cancel", "--request-id", "79eefd34", ...addrFlags]);
    assert.equal(cancelled.stdout, "Delete request 79eefd34 cancelled successfully\n");
    assert.equal(requests[1]!.method, "DELETE");
    assert.equal((await lokits(["delete", "cancel", ...addrFlags])).code, 2);
    assert.equal((await lokits(["delete", "drop", ...addrFlags])).code, 2);
  });
  const request = {
    request_id: "79eefd34",
    start_time: 1700000000,
    end_time: 1700003600,
    query: '{a="b"}',
    status: "received",
  };
  await withStubServer([request], async (addrFlags) => {
    assert.equal(
      (await lokits(["delete", "list", ...addrFlags])).stdout,
      `Found 1 delete requests:
Request ID: 79eefd34
Query: {a="b"}
Start Time: 2023-11-14T22:13:20Z
End Time: 2023-11-14T23:13:20Z
Status: received
---
`,
    );
  });
});

test("errors use logcli's wording, and commands accept the global flags", async () => {
  const server = Bun.serve({ port: 0, fetch: () => new Response("parse error", { status: 400 }) });
  try {
    const addrFlags = ["--addr", server.url.href.replace(/\/$/, "")];
    const run = await lokits(["query", "{a", ...addrFlags, "-q"]);
    assert.equal(run.code, 1);
    assert.match(
      run.stderr,
      /Error response from server: parse error \(400\) attempts remaining: 0\n/,
    );
    assert.match(run.stderr, /run out of attempts while querying the server\n$/);
  } finally {
    await server.stop(true);
  }
  await withStubServer({ status: "success", data: ["a"] }, async (addrFlags) => {
    const flags = ["--stats", "-z", "UTC", "--compress", "--cpuprofile", "x", "--log.level=error"];
    assert.equal((await lokits([...flags, ...addrFlags, "labels"])).stdout, "a\n");
    assert.equal((await lokits(["labels", ...flags, ...addrFlags])).stdout, "a\n");
    assert.equal((await lokits(["labels", "--stdin", ...addrFlags])).code, 2);
  });
  // Aggregating by label name yields labels with empty values, which must be kept.
  const empty = [{ metric: { pod: "" }, value: [1795416960, "77"] }];
  await withStubServer(
    { status: "success", data: { resultType: "vector", result: empty } },
    async (addrFlags) => {
      const flags = ["--targetLabels", "pod", "--aggregateByLabels", "-q"];
      const { stdout } = await lokits(["volume", '{a="b"}', ...flags, ...addrFlags]);
      assert.equal(stdout, JSON.stringify(empty, null, 2));
    },
  );
});

test("flags set the tenant, tags, token and custom headers", async () => {
  await inFolder(async (cwd) => {
    // Windows PowerShell's `>` writes UTF-16.
    await Bun.write(join(cwd, "token"), Buffer.from("\ufeffs3cret\r\n", "utf16le"));
    await withStubServer({ status: "success" }, async (addrFlags, requests) => {
      const flags = ["--org-id", "t1", "--query-tags", "Source=ci", "--header", "X-Own: yes"];
      const auth = ["--bearer-token-file", "token", "--auth-header", "X-Auth"];
      const run = await lokits(["labels", ...flags, ...auth, ...addrFlags], { cwd });
      assert.equal(run.code, 0, run.stderr);
      const { headers } = requests[0]!;
      assert.deepEqual(
        ["x-scope-orgid", "x-query-tags", "x-own", "x-auth", "authorization"].map((name) =>
          headers.get(name),
        ),
        ["t1", "Source=ci", "yes", "Bearer s3cret", null],
      );
      assert.ok(!run.stderr.includes("s3cret"));
    });
    const both = await lokits([
      "labels",
      "--username",
      "a",
      "--password",
      "b",
      "--bearer-token",
      "c",
    ]);
    assert.equal(both.code, 2);
    assert.match(both.stderr, /at most one of HTTP basic auth/);
  });
});

test("stats of a bucket count a stream once, even if it spans several days", async () => {
  await inFolder(async (store) => {
    const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000).toISOString();
    const stdin = [3, 2, 1].map((days) => `${daysAgo(days)} line\n`).join("");
    const ingest = await lokits(["ingest", "--store", store, "--label", "a=b"], { stdin });
    assert.equal(ingest.code, 0, ingest.stderr);
    const { stdout } = await lokits(["stats", '{a="b"}', "--store", store, "--since", "5d"]);
    assert.match(stdout, /entries: 3\n/);
    assert.match(stdout, /streams: 1\n/);
  });
});

test("labels, series, stats and volume read a bucket without a server", async () => {
  const store = ["--store", `file://${join(GOLDEN, "buckets/v13-zstd")}`];
  const names = (await lokits(["labels", ...store])).stdout.trimEnd().split("\n");
  assert.ok(names.includes("app"), names.join());
  const apps = (await lokits(["labels", "app", ...store])).stdout.trimEnd().split("\n");
  const series = (await lokits(["series", "{}", ...store, "-o", "jsonl"])).stdout
    .trimEnd()
    .split("\n");
  assert.deepEqual([...new Set(series.map((line) => JSON.parse(line).app as string))].sort(), apps);
  const { entries } = JSON.parse(
    (await lokits(["stats", '{app=~".+"}', ...store, "-o", "jsonl"])).stdout,
  ) as { entries: number };
  // The fixture bucket holds 900 lines.
  assert.equal(entries, 900);
  const volume = await lokits(["volume", '{app=~".+"}', ...store, "-o", "jsonl", "--limit", "100"]);
  assert.equal(volume.stdout.trimEnd().split("\n").length, apps.length, volume.stderr);
});

test("fmt formats queries; completion and man are generated from the command definitions", async () => {
  const formatted = await lokits(["fmt"], { stdin: '{a="b"}|="c"\n' });
  assert.equal(formatted.stdout, '{a="b"} |= "c"\n');
  const bad = await lokits(["fmt"], { stdin: "{a=" });
  assert.deepEqual([bad.code, /unable to format logql: parse error/.test(bad.stderr)], [1, true]);
  const bash = await lokits(["completion", "bash"]);
  assert.equal(spawnSync("bash", ["-n"], { input: bash.stdout }).status, 0);
  const offered = await lokits(["completion", "words", "query", "--inc"]);
  assert.match(offered.stdout, /^lude-label\t.+\nlude-common-labels\t.+\n$/);
  assert.match((await lokits(["completion", "fish"])).stdout, /complete -c lokits /);
  assert.match((await lokits(["completion", "zsh"])).stdout, /^#compdef lokits/);
  assert.equal((await lokits(["completion", "csh"])).code, 2);
  assert.equal((await lokits(["--completion-script-bash"])).stdout, bash.stdout);
  assert.match((await lokits(["man"])).stdout, /^\.TH LOKITS 1/);
});
