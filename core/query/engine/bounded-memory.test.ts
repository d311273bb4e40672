/**
 * Tests that log queries and counts give the same results when their input is far larger than the
 * memory available to them. The lines are few, but each chunk claims to take a megabyte.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget, unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Entry } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { CountKind, FieldCounts, TopValues } from "../../ports/counts.ts";
import type { BlockHandle, LogSource, Span } from "../../ports/log-source.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { Direction } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { runCount } from "./counts.ts";
import { Querier } from "./querier.ts";
import { QueryMemory } from "./runtime/query-memory.ts";
import { blockOf } from "./scan/memory-scanner.ts";
import { createStoredSpan } from "./testing/stored-span.ts";

const MB = 1 << 20;
const MS = 1_000_000n;
const STREAMS = 40;
const STREAM_LINES = 30;
const BLOCK_LINES = 4;
const RANGE = { start: 5n * MS, end: 40n * MS };
const signal = new AbortController().signal;

/** Each stream's entries. Many share a timestamp or a value of `n`, so that ties matter. */
function generateStreams(random: Random): Entry[][] {
  return Array.from({ length: STREAMS }, (_, stream) => {
    let time = 0n;
    return Array.from({ length: STREAM_LINES }, (_, row) => {
      time += BigInt(random.int(0, 3)) * MS;
      const id = row % 3 === 0 ? "frequent" : `${stream}-${row}`;
      return { time, line: `n=${random.int(0, 4)} id=${id} at=${stream}-${row}`, metadata: [] };
    });
  });
}

/** Returns the entries of two chunks, and of a replica's chunk that overlaps both. */
function cutIntoChunks(entries: Entry[], hasReplica: boolean): Entry[][] {
  const chunks = [entries.slice(0, 13), entries.slice(13)];
  return hasReplica ? [entries, ...chunks] : chunks;
}

/** A querier with 32 MB for queries. Every second stream has a replica. */
class SmallQuerier {
  readonly fetches = new Map<Span, number>();
  readonly pool = new MemoryBudget(32 * MB).holder("queries");
  readonly #clock = new SimClock(RANGE.end);
  readonly #limits;
  readonly #querier: Querier;
  readonly #blockBytes: number;

  constructor(streams: readonly Entry[][], { maxQueryMemoryBytes = 0, blockBytes = 256 } = {}) {
    this.#blockBytes = blockBytes;
    this.#limits = { ...DEFAULT_LIMITS, maxQueryMemoryBytes };
    const found = streams.map((entries, index) => ({
      stream: { labels: createLabels({ app: "x", pod: `${index}` }), fingerprint: BigInt(index) },
      spans: cutIntoChunks(entries, index % 2 === 0).map((part) => this.#chunk(part)),
    }));
    const source: LogSource = {
      streams: async () => found,
      labelNames: async () => [],
      labelValues: async () => [],
      series: async () => [],
      volume: async () => [],
    };
    const clock = this.#clock;
    const process = { limit: Infinity, used: () => 0, collect: () => {} };
    this.#querier = new Querier({
      sources: [source],
      limits: { forTenant: () => this.#limits },
      clock,
      memory: new QueryMemory({ pool: this.pool, process, clock, meter: NOOP_METER, waitMs: 0 }),
    });
  }

  async lines(stages: string, direction: Direction, limit: number): Promise<string[]> {
    const query = `{app="x"} | logfmt ${stages}`;
    const request = { kind: "range", query, direction, limit, stepMs: 1, interval: 0n } as const;
    const { batches } = this.#querier.lines([SINGLE_TENANT], { ...request, ...RANGE }, signal);
    const lines: string[] = [];
    for await (const batch of batches) lines.push(...batch.map(({ line }) => line));
    return lines;
  }

  count(kind: CountKind) {
    const context = { service: this.#querier, tenants: [SINGLE_TENANT], limits: this.#limits };
    const request = { ...kind, ...RANGE, query: '{app="x"} | logfmt' };
    return runCount(request, {
      ...context,
      memory: unlimitedMemory(),
      now: RANGE.end,
      warn: assert.fail,
      signal,
    });
  }

  #chunk(entries: readonly Entry[]): Span {
    const handles: BlockHandle[] = [];
    for (let first = 0; first < entries.length; first += BLOCK_LINES) {
      const block = blockOf(entries.slice(first, first + BLOCK_LINES));
      // A scattered block is charged for its whole buffer.
      const read = () => {
        const text = new Uint8Array(this.#blockBytes);
        text.set(block.text);
        return { ...block, text, scattered: true };
      };
      handles.push({ ...toBlockHandle(block), isDecoded: false, read });
    }
    const span: Span = createStoredSpan({
      minTime: entries[0]!.time,
      maxTime: entries.at(-1)!.time,
      heldBytes: () => MB,
      open: async () => {
        this.fetches.set(span, (this.fetches.get(span) ?? 0) + 1);
        return handles;
      },
      data: async () => {
        const content = blockOf(entries);
        return { kind: "held", blocks: [{ ...toBlockHandle(content), content }] };
      },
    });
    return span;
  }
}

/** The lines in the range, in query order. The stream breaks ties in both directions. */
function expectedLines(streams: readonly Entry[][], direction: Direction): string[] {
  const isForward = direction === "forward";
  return streams
    .flatMap((entries) => (isForward ? entries : entries.toReversed()))
    .filter(({ time }) => time >= RANGE.start && time < RANGE.end)
    .sort((a, b) => Number(isForward ? a.time - b.time : b.time - a.time))
    .map(({ line }) => line);
}

for (const direction of ["forward", "backward"] as const) {
  test(`a ${direction} query with a limit reads more chunks than fit, each at most once`, async () => {
    for (const limit of [1, 10, 100, 500]) {
      const streams = generateStreams(new Random(limit));
      const querier = new SmallQuerier(streams, { blockBytes: MB / 4 });
      const expected = expectedLines(streams, direction).slice(0, limit);
      assert.deepEqual(await querier.lines("", direction, limit), expected);
      assert.equal(Math.max(...querier.fetches.values()), 1);
      assert.equal(querier.pool.usedBytes, 0);
    }
  });

  test(`a ${direction} query without a limit fetches again the chunks that do not fit`, async () => {
    const streams = generateStreams(new Random(1));
    const querier = new SmallQuerier(streams);
    const expected = expectedLines(streams, direction);
    assert.deepEqual(await querier.lines("", direction, Infinity), expected);
    assert.ok(Math.max(...querier.fetches.values()) > 1);
  });

  test(`a ${direction} sort holds only the lines that it returns, and is stable`, async () => {
    const streams = generateStreams(new Random(2));
    const querier = new SmallQuerier(streams, { maxQueryMemoryBytes: 40_000 });
    const valueOfN = (line: string) => Number(line["n=".length]);
    const sorted = expectedLines(streams, direction).sort((a, b) => valueOfN(b) - valueOfN(a));
    const sortThen = (stages: string, limit: number) =>
      querier.lines(`| sort by n desc ${stages}`, direction, limit);
    assert.deepEqual(await sortThen("| first 40", Infinity), sorted.slice(0, 40));
    // The limit keeps the first 30 of the last 40 lines.
    assert.deepEqual(await sortThen("| last 40", 30), sorted.slice(-40, -10));
    assert.deepEqual(await sortThen("| first 9 | last 2", 5), sorted.slice(7, 9));
    // All lines have the same `app`, so the second sort must keep the order of the first.
    assert.deepEqual(await sortThen("| sort by app", 20), sorted.slice(0, 20));
    await assert.rejects(sortThen("", Infinity), /max_query_memory_bytes/);
  });
}

test("top values are exact while they fit, and otherwise say that they are approximate", async () => {
  const streams = generateStreams(new Random(3));
  const lines = expectedLines(streams, "forward");
  const frequent = lines.filter((line) => line.includes("frequent")).length;
  const exact = {
    lines: lines.length,
    // Every ID other than "frequent" is unique.
    distinct: lines.length - frequent + 1,
    values: [{ value: "frequent", lines: frequent }],
  };
  const request = { kind: "top_values", field: "id", limit: 1 } as const;
  const countWithin = (maxQueryMemoryBytes: number) =>
    new SmallQuerier(streams, { maxQueryMemoryBytes }).count(request);
  assert.deepEqual(await countWithin(150_000), exact);
  const { maxError, ...approximate } = (await countWithin(20_000)) as TopValues;
  assert.deepEqual(approximate, { ...exact, approximate: true });
  assert.ok(maxError! > 0 && maxError! < frequent / 10, `maxError is ${maxError}`);
});

test("field counts need no memory for unique values", async () => {
  const streams = generateStreams(new Random(4));
  const lines = expectedLines(streams, "forward").length;
  const querier = new SmallQuerier(streams, { maxQueryMemoryBytes: 10_000 });
  const { fields } = (await querier.count({ kind: "field_counts" })) as FieldCounts;
  assert.deepEqual(fields, [
    { name: "app", sources: ["stream"], lines },
    { name: "at", sources: ["parsed"], lines },
    { name: "id", sources: ["parsed"], lines },
    { name: "n", sources: ["parsed"], lines },
    { name: "pod", sources: ["stream"], lines },
  ]);
});
