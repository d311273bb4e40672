/** Tests batch sizes, timestamps and limits in the entry processor. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LineBounds } from "../analysis/logfile/line-splitter.ts";
import { decodeProto } from "../ingest/codec/decode-proto.ts";
import { rawBytes, rawText } from "../lib/bytes/raw-text.ts";
import { snappyDecodeBlock } from "../lib/compress/snappy.ts";
import { Metrics } from "../server/telemetry/metrics.ts";
import { Random } from "../sim/random.ts";
import { readAgentConfig } from "./config/config.ts";
import { Entry } from "./entry.ts";
import { LabelSet } from "./label-set.ts";
import { Pipeline } from "./pipeline.ts";
import { parsePositions, printPositions } from "./positions.ts";
import { EntryProcessor } from "./processor.ts";
import type { StageDeps } from "./stage.ts";
import { MultilineStage } from "./stages/multiline.ts";

const SECOND = 1_000_000_000n;

/**
 * Creates a processor with an empty pipeline. `client` and `limits` are YAML for the client block
 * and for `limits_config`.
 */
function createProcessor(client = "", limits = "") {
  const config = readAgentConfig(
    `clients: [{url: "http://server/push", ${client}}]\nlimits_config: {${limits}}`,
  );
  // The clock is 2 ns before a full second, so the third line falls into the next second.
  const wallClock = { ns: 1000n * SECOND - 2n };
  const meter = new Metrics();
  const clock = {
    now: () => wallClock.ns,
    nowMs: () => 0,
    ticksMs: () => 0,
    sleep: async () => {},
  };
  const job = { name: "t", pipeline: new Pipeline([]), pausedUntilMs: 0 };
  const bodies: Uint8Array[] = [];
  const processor = new EntryProcessor([job], {
    config,
    clock,
    meter,
    random: new Random(1),
    put: async (batches) => {
      bodies.push(...batches.map(({ body }) => body));
      return true;
    },
  });
  const processText = (lines: string, name = "t") => {
    const text = rawBytes(lines);
    const bounds = new LineBounds();
    bounds.split(text);
    return processor.processLines([{ job, labels: LabelSet.from([["job", name]]) }], {
      text,
      ...bounds,
    });
  };
  const flushAndDecode = async () => {
    await processor.end();
    return bodies.map((body) =>
      decodeProto(snappyDecodeBlock(body, 1 << 24)).flatMap(
        ({ rows: { times, text, starts, ends } }) =>
          Array.from(times, (time, row) => ({
            time,
            line: rawText(text.subarray(starts[row], ends[row])),
          })),
      ),
    );
  };
  return { wallClock, meter, processText, flushAndDecode };
}

// A limit forces the per-entry path; without one, lines take the fast path.
for (const limits of ["", "max_streams: 9"]) {
  test(`a batch is at most batchsize, as in promtail (${limits})`, async () => {
    const { processText, flushAndDecode } = createProcessor("batchsize: 100", limits);
    // Three of these ten 30-byte lines fit into a batch of 100 bytes.
    processText(`${"x".repeat(30)}\n`.repeat(10));
    assert.deepEqual(
      (await flushAndDecode()).map(({ length }) => length),
      [3, 3, 3, 1],
    );
  });

  test(`lines keep their bytes and stay a nanosecond apart across a second boundary (${limits})`, async () => {
    const { wallClock, processText, flushAndDecode } = createProcessor("", limits);
    const lines = [
      "",
      "ä💥",
      "broken \udcff",
      // These sizes put the entry or line length near 128 or 16,384, where a varint grows by a
      // byte.
      ...[113, 127, 128, 16_384].map((size) => "x".repeat(size)),
    ];
    processText(lines.join("\n"));
    assert.deepEqual(await flushAndDecode(), [
      lines.map((line, row) => ({ time: wallClock.ns + BigInt(row), line })),
    ]);
  });
}

test("timestamps keep increasing after a small backward clock step, but follow a large one", async () => {
  const { wallClock, processText, flushAndDecode } = createProcessor();
  for (const second of [1000n, 995n, 90_000n, 1001n]) {
    wallClock.ns = second * SECOND;
    processText("same\n");
  }
  const times = (await flushAndDecode()).flat().map(({ time }) => time);
  assert.deepEqual(times, [1000n * SECOND, 1000n * SECOND + 1n, 90_000n * SECOND, 1001n * SECOND]);
});

test("limits drop, truncate or delay lines, and count them", async () => {
  // Processes "a" and "longer" in one stream and "b" in another. `lines` lists what must be sent.
  const assertSentAndCounted = async (limits: string, lines: string, metric: RegExp) => {
    const { processText, flushAndDecode, meter } = createProcessor("", limits);
    processText("a\nlonger\n");
    processText("b\n", "other");
    assert.equal(
      (await flushAndDecode())
        .flat()
        .map(({ line }) => line)
        .join(" "),
      lines,
    );
    assert.match(meter.print(), metric);
  };
  await assertSentAndCounted(
    "max_line_size: 4",
    "a b",
    /dropped_bytes_total\{host="server",reason="line_too_long",tenant=""\} 6/,
  );
  await assertSentAndCounted(
    "max_line_size: 4, max_line_size_truncate: true",
    "a long b",
    /mutated_bytes_total.* 2/,
  );
  await assertSentAndCounted(
    "max_streams: 1",
    "a longer",
    /dropped_entries_total.*stream_limited.* 1/,
  );
  const rate = "readline_rate_enabled: true, readline_rate: 1, readline_burst: 1";
  await assertSentAndCounted(rate, "a", /global_rate_limiter_drop"\} 2/);
  // The first line uses up the burst and the second starts a pause, so only two lines are consumed.
  assert.equal(
    createProcessor("", `${rate}, readline_rate_drop: false`).processText("a\nb\nc\nd\n"),
    2,
  );
});

for (const cause of ["a backlog", "a blocked sink"]) {
  test(`a multiline block does not time out during ${cause}`, async () => {
    let nowMs = 0;
    const clock = { now: () => 0n, nowMs: () => 0, ticksMs: () => nowMs, sleep: async () => {} };
    const stage = new MultilineStage({ firstline: "^boom" }, { clock } as unknown as StageDeps);
    const job = {
      name: "t",
      pipeline: new Pipeline([{ name: "multiline", stage }]),
      pausedUntilMs: 0,
    };
    const sink = Promise.withResolvers<boolean>();
    const shown: string[] = [];
    const processor = new EntryProcessor([job], {
      config: readAgentConfig('clients: [{url: "http://server/push"}]'),
      clock,
      meter: new Metrics(),
      random: new Random(1),
      put: () => sink.promise,
      printEntry: ({ line }) => shown.push(line),
    });
    const reader = { source: "a", positionAt: () => undefined, hasMore: cause === "a backlog" };
    const read = (line: string) =>
      processor.process(
        job,
        new Entry(LabelSet.from([["job", "t"]]), 0n, line, { reader, start: 0 }),
      );
    read("boom");
    // To block the sink, four flushes take all put slots and a fifth has to wait.
    const flushes = Array.from({ length: reader.hasMore ? 0 : 5 }, () => {
      processor.recordPosition("b", { offset: "1", mark: "" });
      return processor.flush();
    });
    // This is far beyond the stage's default timeout of 3 seconds.
    nowMs += 15_000;
    flushes.push(processor.tick());
    sink.resolve(true);
    await Promise.all(flushes);
    await processor.tick();
    read(" at a");
    // With nothing left to read, the block times out as usual.
    reader.hasMore = false;
    nowMs += 3000;
    await processor.tick();
    assert.deepEqual(shown, ["boom\n at a"]);
  });
}

test("positions round-trip for any source name", () => {
  const names = ["/var/log/a.log", "/a b: #c", '/ä\n"', "journal-x", `/${"long ".repeat(40)}`];
  const positions = new Map(names.map((name, index) => [name, `${index}`]));
  assert.deepEqual(parsePositions(printPositions(positions)), positions);
});

test("a multiline block that reached max_lines is continued only until max_wait_time", () => {
  let nowMs = 0;
  const deps = { clock: { ticksMs: () => nowMs } } as unknown as StageDeps;
  const stage = new MultilineStage({ firstline: "^boom", max_lines: 2 }, deps);
  const emitted: string[] = [];
  const next = ({ line }: Entry) => void emitted.push(line);
  const read = (line: string) => {
    stage.tick(next);
    stage.run(new Entry(LabelSet.from([["job", "t"]]), 0n, line), next);
  };
  for (const line of ["boom", "a", "b", "c"]) read(line);
  nowMs = 3000;
  read("unrelated");
  assert.deepEqual(emitted, ["boom\na", "b\nc", "unrelated"]);
});
