/**
 * Compares log query order, pagination and context with naive implementations, on random entries
 * with many equal timestamps and random block sizes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels, labelValue } from "../../../lib/labels/labels.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { BadRequest } from "../../../model/errors.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { LineEntry } from "../../../ports/query-service.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { type Position, parseCursor, printCursor } from "../cursor.ts";
import type { QueryParams } from "../plan/params.ts";
import { logPlan } from "../plan/plan.ts";
import { MemoryScanner, type TestEntry } from "../scan/memory-scanner.ts";
import type { QueryContext } from "../scan/query-context.ts";
import { LogQuery } from "./log-query.ts";

const BASE_TIME = 1_700_000_000_000_000_000n;
const RUNS = 150;

interface Case {
  readonly entries: readonly TestEntry[];
  readonly params: QueryParams;
  readonly context: () => QueryContext;
  readonly random: Random;
}

/**
 * Generates entries in arrival order over `timestampCount` timestamps. With 0, all timestamps
 * differ.
 */
function generateCase(seed: number, { timestampCount }: { timestampCount: number }): Case {
  const random = new Random(seed);
  const streams = Array.from({ length: random.int(1, 5) }, (_, app) =>
    createLabels({ app: `${app}` }),
  );
  const times = Array.from({ length: random.int(0, 120) }, (_, index) =>
    timestampCount === 0 ? index : random.int(0, timestampCount),
  );
  const entries = times.map((time, index) => ({
    labels: random.pick(streams),
    time: BASE_TIME + BigInt(time) * 1_000_000n,
    line: `${index} ${random.chance(0.15) ? "hit" : "miss"}`,
    metadata: [],
  }));
  const params: QueryParams = {
    start: BASE_TIME + BigInt(random.int(-5, 20)) * 1_000_000n,
    end: BASE_TIME + BigInt(random.int(20, 130)) * 1_000_000n,
    step: 1n,
    interval: 0n,
    limit: Number.POSITIVE_INFINITY,
    instant: false,
    direction: random.pick(["forward", "backward"] as const),
    limits: DEFAULT_LIMITS,
  };
  const clock = new SimClock();
  const context = () => ({
    // Each block has a random number of rows.
    scanner: new MemoryScanner(entries, { blockRows: () => random.int(1, 12) }),
    clock,
    stats: newScanStats(),
    memory: unlimitedMemory(),
  });
  return { entries, params, context, random };
}

/** Returns the entries in the query's range, in result order. */
function getExpectedEntries({ entries, params }: Case): TestEntry[] {
  const { start, end, direction } = params;
  const expected = entries.filter(({ time }) => time >= start && time < end);
  const sign = direction === "forward" ? 1 : -1;
  // Within a stream, a backward query returns equal timestamps in reverse arrival order.
  const arrived = direction === "forward" ? expected : expected.toReversed();
  const hash = ({ labels }: TestEntry) => fingerprint(labels);
  return arrived.toSorted((a, b) => {
    if (a.time !== b.time) return a.time < b.time ? -sign : sign;
    return compareBigInts(hash(a), hash(b));
  });
}

async function collect<T>(batches: AsyncIterable<readonly T[]>): Promise<T[]> {
  const items: T[] = [];
  for await (const batch of batches) items.push(...batch);
  return items;
}

function createLogQuery(log: LogExpr, params: QueryParams, context: QueryContext, options = {}) {
  return new LogQuery(logPlan(log, params), params.limits, context, options);
}

const getTexts = (lines: readonly { readonly line: string }[]) => lines.map(({ line }) => line);
const ALL_LINES_QUERY = parseLogQuery('{app=~".+"}');
const HIT_LINES_QUERY = parseLogQuery('{app=~".+"} |= "hit"');

test("lines are ordered by timestamp, fingerprint and arrival, up to the limit", async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const testCase = generateCase(seed, { timestampCount: 15 });
    const expected = getExpectedEntries(testCase);
    const run = createLogQuery(ALL_LINES_QUERY, testCase.params, testCase.context());
    assert.deepEqual(getTexts(await collect(run.lines())), getTexts(expected), `seed ${seed}`);
    assert.equal(run.hasMore, false);
    const limit = testCase.random.int(1, 40);
    const hits = expected.filter(({ line }) => line.endsWith("hit"));
    const limited = createLogQuery(
      HIT_LINES_QUERY,
      { ...testCase.params, limit },
      testCase.context(),
    );
    assert.deepEqual(
      getTexts(await collect(limited.lines())),
      getTexts(hits.slice(0, limit)),
      `seed ${seed}, limit ${limit}`,
    );
    assert.equal(limited.hasMore, hits.length > limit, `seed ${seed}`);
  }
});

test("pagination returns every line once, however many share a timestamp", async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const testCase = generateCase(seed, { timestampCount: 6 });
    const limit = testCase.random.int(1, 9);
    const found: LineEntry[] = [];
    let after: Position | undefined;
    do {
      const run = createLogQuery(
        HIT_LINES_QUERY,
        { ...testCase.params, limit },
        testCase.context(),
        after === undefined ? {} : { after },
      );
      found.push(...(await collect(run.lines())));
      after = run.hasMore ? run.position : undefined;
    } while (after !== undefined);
    const expected = getExpectedEntries(testCase).filter(({ line }) => line.endsWith("hit"));
    assert.deepEqual(getTexts(found), getTexts(expected), `seed ${seed}, ${limit} a page`);
  }
});

test("the context lines of each stream match the output of `grep -C`", async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const testCase = generateCase(seed, { timestampCount: 15 });
    const contextSize = { before: testCase.random.int(0, 4), after: testCase.random.int(0, 4) };
    const found = await collect(
      createLogQuery(HIT_LINES_QUERY, testCase.params, testCase.context()).withContext(contextSize),
    );
    const forward = testCase.params.direction === "forward";
    for (const app of ["0", "1", "2", "3", "4"]) {
      const streamEntries = getExpectedEntries(testCase).filter(
        ({ labels }) => labelValue(labels, "app") === app,
      );
      // A backward query lists the lines newest first, which swaps the two sides of a match.
      const expected = grep(
        getTexts(streamEntries),
        forward ? contextSize : { before: contextSize.after, after: contextSize.before },
      );
      const got = formatGroups(
        found.filter(({ labels }) => labelValue(labels.labels, "app") === app),
      );
      assert.deepEqual(got, expected, `seed ${seed}, stream ${app}`);
    }
  }
});

test("with a limit, context is returned for the first matches in query order", async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const testCase = generateCase(seed, { timestampCount: 0 });
    const hits = getExpectedEntries(testCase).filter(({ line }) => line.endsWith("hit"));
    const limit = testCase.random.int(1, 8);
    const query = createLogQuery(
      HIT_LINES_QUERY,
      { ...testCase.params, limit },
      testCase.context(),
    );
    const found = await collect(query.withContext({ before: 2, after: 2 }));
    assert.deepEqual(
      getTexts(found.filter(({ match }) => match)).toSorted(),
      getTexts(hits.slice(0, limit)).toSorted(),
      `seed ${seed}, limit ${limit}`,
    );
  }
});

/**
 * Emulates `grep -C`: returns groups of adjacent lines, with matches prefixed by `:` and context
 * lines by `-`.
 */
function grep(lines: readonly string[], { before, after }: { before: number; after: number }) {
  // A line is shown if it is a hit, or is up to `after` lines after one or `before` lines before
  // one.
  const shown = lines.map((_, index) =>
    lines
      .slice(Math.max(0, index - after), index + before + 1)
      .some((line) => line.endsWith("hit")),
  );
  const groups: string[][] = [];
  for (const [index, line] of lines.entries()) {
    if (!shown[index]) continue;
    if (!shown[index - 1]) groups.push([]);
    groups.at(-1)!.push(`${line.endsWith("hit") ? ":" : "-"}${line}`);
  }
  return groups;
}

function formatGroups(lines: readonly LineEntry[]): string[][] {
  const groups = new Map<number, string[]>();
  for (const { group, match, line } of lines) {
    groups.set(group!, [...(groups.get(group!) ?? []), `${match ? ":" : "-"}${line}`]);
  }
  return [...groups.values()];
}

test("a cursor round-trips, and a corrupted one throws nothing but BadRequest", () => {
  const random = new Random(1);
  const scope = { query: '{a="b"}', direction: "forward" } as const;
  for (let run = 0; run < 500; run++) {
    const time = BigInt(random.int(-(2 ** 31), 2 ** 31)) * 1_000_000_007n;
    const position = { time, count: random.int(0, 2 ** 31) };
    const token = printCursor(position, scope);
    assert.match(token, /^[A-Za-z0-9_-]{1,128}$/);
    assert.deepEqual(parseCursor(token, scope), position);
    const offset = random.int(0, token.length);
    const corrupted =
      token.slice(0, offset) + String.fromCharCode(random.int(32, 127)) + token.slice(offset + 1);
    try {
      parseCursor(corrupted, scope);
    } catch (error) {
      assert.ok(error instanceof BadRequest, String(error));
    }
  }
});
