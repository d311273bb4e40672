/**
 * Tests how a live tail sends new log entries over a WebSocket: its messages (frames), its pings,
 * the entries that it drops for a slow client, and how it ends.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget, type MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { BadRequest } from "../../model/errors.ts";
import type { TailBatch, TailEntry } from "../../ports/tail.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { encodeLegacyTailFrame, encodeTailFrame } from "../routes/tail-routes.ts";
import { runTailSession } from "./tail-session.ts";

const SERVER_ERROR_CLOSE_CODE = 1011;
const LABELS = createLabels({ g: "x" });

function createEntries(first: number, count: number): TailEntry[] {
  return Array.from({ length: count }, (_, index) => ({
    labels: LABELS,
    time: BigInt(first + index),
    line: `l${first + index}`,
  }));
}

/**
 * Starts a session with a fake socket and source. `emit` makes the source yield a batch, throw an
 * error or end. With `slow`, each send blocks until the test calls `takeFrame`.
 */
function startSession(
  options: { slow?: boolean; maxDurationMs?: number; memory?: MemoryHolder } = {},
) {
  const clock = new SimClock();
  const connection = new AbortController();
  const sent: string[] = [];
  const closed: [number, string][] = [];
  let pings = 0;
  let finishSend = () => {};
  const batches: (TailBatch | Error | "end")[] = [];
  let wake = () => {};
  let sourceAborted = false;
  const done = runTailSession({
    clock,
    maxDurationMs: options.maxDurationMs ?? 3_600_000,
    memory: options.memory ?? new MemoryBudget().holder("queries"),
    encode: encodeTailFrame,
    socket: {
      gone: connection.signal,
      ping: () => void pings++,
      close: (code, reason) => void closed.push([code, reason]),
      send: (text) => {
        sent.push(text);
        return options.slow ? new Promise((resolve) => (finishSend = resolve)) : Promise.resolve();
      },
    },
    batches: async function* (signal) {
      signal.addEventListener("abort", () => {
        sourceAborted = true;
        wake();
      });
      for (;;) {
        while (batches.length === 0 && !signal.aborted)
          await new Promise<void>((next) => (wake = next));
        const batch = batches.shift();
        if (batch === undefined || batch === "end") return;
        if (batch instanceof Error) throw batch;
        yield batch;
      }
    },
  });
  return {
    clock,
    disconnectClient: () => connection.abort(),
    sent,
    closed,
    done,
    pings: () => pings,
    isSourceAborted: () => sourceAborted,
    async emit(batch: TailBatch | Error | "end") {
      batches.push(batch);
      wake();
      await settle();
    },
    async takeFrame() {
      finishSend();
      await settle();
    },
  };
}

test("each entry is sent as a separate stream, with at most 100 entries per frame", async () => {
  const tail = startSession();
  await tail.emit({ entries: createEntries(1, 2) });
  assert.deepEqual(tail.sent, [
    '{"streams":[{"stream":{"g":"x"},"values":[["1","l1"]]},{"stream":{"g":"x"},"values":[["2","l2"]]}]}',
  ]);
  await tail.emit({ entries: createEntries(10, 250) });
  assert.deepEqual(
    tail.sent.slice(1).map((text) => JSON.parse(text).streams.length),
    [100, 100, 50],
  );
  tail.disconnectClient();
  await tail.done;
  // After a disconnect the source is aborted, and no close frame is sent.
  assert.deepEqual([tail.closed, tail.isSourceAborted()], [[], true]);
});

test("a slow client gets entries in order and a report of the dropped ones", async () => {
  const tail = startSession({ slow: true });
  for (let batch = 0; batch < 15; batch++)
    await tail.emit({ entries: createEntries(batch * 10, 2) });
  // One frame is being sent, ten are queued, and four batches were dropped.
  for (let frame = 0; frame < 20; frame++) await tail.takeFrame();
  const frames = tail.sent.map((text) => JSON.parse(text));
  assert.deepEqual(
    frames.map(({ streams }) => streams?.[0].values[0][0]),
    ["0", "10", "20", "30", "40", "50", "60", "70", "80", "90", "100"],
  );
  // Drops are reported in the next frame that is sent, which is the second one.
  assert.deepEqual(
    frames[1].dropped_entries.map((dropped: { timestamp: string }) => dropped.timestamp),
    ["110", "111", "120", "121", "130", "131", "140", "141"],
  );
  assert.deepEqual(frames[1].dropped_entries[0].labels, { g: "x" });
  assert.ok(frames.slice(2).every((frame) => frame.dropped_entries === undefined));
  tail.disconnectClient();
  await tail.done;
});

test("the initial history is complete, and every dropped entry is listed or counted", async () => {
  const tail = startSession({ slow: true });
  // The first batch overfills the queue with 50 frames, so the whole second batch is dropped.
  await tail.emit({ entries: createEntries(0, 5000) });
  await tail.emit({ entries: createEntries(5000, 70_000), unlistedDropCount: 7 });
  for (let frame = 0; frame < 60; frame++) await tail.takeFrame();
  const frames = tail.sent.map((text) => JSON.parse(text));
  const sum = (count: (frame: (typeof frames)[0]) => number) =>
    frames.reduce((total, frame) => total + count(frame), 0);
  assert.equal(
    sum(({ streams = [] }) => streams.length),
    5000,
  );
  const listedCount = sum(({ dropped_entries = [] }) => dropped_entries.length);
  const unlistedCount = sum(({ dropped_more = 0 }) => dropped_more);
  // At most 50,000 drops are listed. The other 20,000 and the source's 7 are only counted.
  assert.deepEqual([listedCount, unlistedCount], [50_000, 20_007]);
  assert.ok(frames.every(({ dropped_entries = [] }) => dropped_entries.length <= 1000));
  tail.disconnectClient();
  await tail.done;
});

test("the client is pinged every second and disconnected after the maximum duration", async () => {
  const tail = startSession({ maxDurationMs: 5500 });
  await tail.clock.advance(4000);
  assert.equal(tail.pings(), 4);
  await tail.clock.advance(2000);
  await tail.done;
  assert.deepEqual(
    [tail.closed, tail.isSourceAborted()],
    [[[SERVER_ERROR_CLOSE_CODE, "reached tail max duration limit"]], true],
  );
  assert.equal(tail.clock.sleepers, 0);
});

test("a failing query sends its pending entries, then closes with the error", async () => {
  const tail = startSession();
  await tail.emit({ entries: createEntries(1, 1) });
  await tail.emit(new BadRequest("only log selector is supported"));
  await tail.done;
  assert.equal(tail.sent.length, 1);
  assert.deepEqual(tail.closed, [[SERVER_ERROR_CLOSE_CODE, "only log selector is supported"]]);
});

test("a source that ends by itself closes the tail", async () => {
  const tail = startSession();
  await tail.emit("end");
  await tail.done;
  assert.deepEqual(tail.closed, [[SERVER_ERROR_CLOSE_CODE, "all ingesters closed the connection"]]);
});

test("a long close reason is truncated to fit a close frame", async () => {
  const tail = startSession();
  await tail.emit(new BadRequest("é".repeat(100)));
  await tail.done;
  // A close reason has at most 123 bytes, and each "é" takes two.
  assert.deepEqual(tail.closed, [[SERVER_ERROR_CLOSE_CODE, "é".repeat(61)]]);
});

test("entries that the source dropped are reported in the next frame", async () => {
  const tail = startSession();
  await tail.emit({ entries: [], dropped: [{ time: 7n, labels: LABELS }] });
  assert.deepEqual(tail.sent, ['{"dropped_entries":[{"timestamp":"7","labels":{"g":"x"}}]}']);
  tail.disconnectClient();
  await tail.done;
});

test("frames are encoded in the legacy and categorized formats", () => {
  const [entry] = createEntries(1, 1) as [TailEntry];
  const exact = { ...entry, time: 1795416244525792471n, line: "<l>" };
  assert.equal(
    encodeLegacyTailFrame({ entries: [exact], dropped: [] }),
    '{"streams":[{"labels":"{g=\\"x\\"}","entries":[{"ts":"2026-11-23T06:44:04.525792471Z","line":"\\u003cl\\u003e"}]}],"dropped_entries":null}\n',
  );
  const labels = createLabels({ g: "x", trace: "t" });
  const frame = {
    entries: [{ ...exact, labels, metadata: createLabels({ trace: "t" }) }],
    dropped: [],
  };
  assert.equal(
    encodeTailFrame(frame, { categorize: true }),
    '{"streams":[{"stream":{"g":"x"},"values":[["1795416244525792471","\\u003cl\\u003e",{"structuredMetadata":{"trace":"t"}}]]}],"encodingFlags":["categorize-labels"]}',
  );
});

test("long lines are sent in small frames, and queued only within the memory budget", async () => {
  const memory = new MemoryBudget(16 << 20).holder("queries");
  const tail = startSession({ slow: true, memory });
  const entries = createEntries(0, 10).map((entry) => ({ ...entry, line: "x".repeat(200_000) }));
  for (let batch = 0; batch < 8; batch++) await tail.emit({ entries });
  assert.ok(memory.usedBytes > 0 && memory.usedBytes < memory.limitBytes / 2);
  await tail.takeFrame();
  const { streams, dropped_entries } = JSON.parse(tail.sent[1]!);
  assert.equal(streams.length, 3);
  assert.equal(dropped_entries.length, 60);
  tail.disconnectClient();
  await tail.done;
  assert.equal(memory.usedBytes, 0);
});
