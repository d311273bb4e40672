/**
 * Tests that queries hide the lines of pending delete requests, both in ingesters and in the
 * bucket.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Ingester } from "../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource, Span } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Querier } from "../../query/engine/querier.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../store/bucket.ts";
import { DeleteFilter } from "./filter.ts";
import { hideDeletedLines } from "./filtered-source.ts";

const EPOCH_MS = 1_700_002_800_000;
const LIMITS = { forTenant: () => ({ ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0 }) };
const NEVER_ABORTED = new AbortController().signal;

interface Line {
  readonly stream: string;
  readonly ms: number;
  readonly line: string;
}

/**
 * A simplified delete request. An undefined `stream` or `word` matches everything.
 * Times are inclusive offsets from `EPOCH_MS`.
 */
interface DeleteRule {
  readonly stream: string | undefined;
  readonly word: string | undefined;
  readonly startMs: number;
  readonly endMs: number;
}

/** Timestamps are unique, because ties between streams have no defined order. */
const lines: fc.Arbitrary<Line[]> = fc
  .uniqueArray(
    fc.record({
      stream: fc.constantFrom("a", "b"),
      ms: fc.nat(100),
      word: fc.constantFrom("red", "green", "blue"),
    }),
    { maxLength: 40, selector: ({ ms }) => ms },
  )
  .map((all) =>
    all
      .map(({ stream, ms, word }, index) => ({ stream, ms, line: `n=${index} word=${word}` }))
      .sort((a, b) => a.ms - b.ms),
  );

const rules: fc.Arbitrary<DeleteRule[]> = fc.array(
  fc
    .record({
      stream: fc.constantFrom("a", "b", undefined),
      word: fc.constantFrom("red", "blue", undefined),
      startMs: fc.nat(100),
      span: fc.nat(60),
    })
    .map(({ span, ...rule }) => ({ ...rule, endMs: rule.startMs + span })),
  { maxLength: 4 },
);

function toRequest({ stream, word, startMs, endMs }: DeleteRule, part: number): DeleteRequest {
  const selector = stream === undefined ? '{app="x"}' : `{app="x", stream="${stream}"}`;
  const query = word === undefined ? selector : `${selector} | logfmt | word="${word}"`;
  const bounds = { startMs: EPOCH_MS + startMs, endMs: EPOCH_MS + endMs };
  const identity = { tenant: SINGLE_TENANT, id: "a", part, createdMs: 0 };
  return { ...identity, ...bounds, query, status: "received" };
}

function matches({ stream, word, startMs, endMs }: DeleteRule, line: Line): boolean {
  const isSelected = stream === undefined || stream === line.stream;
  const isInTime = line.ms >= startMs && line.ms <= endMs;
  return isSelected && isInTime && (word === undefined || line.line.endsWith(`=${word}`));
}

/**
 * Stores half the lines in a bucket and half in an ingester, in small blocks, and filters both by
 * the rules.
 */
async function createQuerier(
  all: readonly Line[],
  deleteRules: readonly DeleteRule[],
): Promise<Querier> {
  const clock = new SimClock(BigInt(EPOCH_MS + 1000) * 1_000_000n);
  const deps = {
    schema: SIM_SCHEMA,
    limits: LIMITS,
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
  };
  const layout = { form: "plain", indexPrefix: "index/", uploader: "m-1" } as const;
  const bucket = new Bucket({ ...deps, ...layout, objects: new MemoryObjectStore() });
  const settings = { ...DEFAULT_INGESTER, chunkBlockSize: 200, chunkTargetSize: 500 };
  const ingester = new Ingester({ ...deps, settings, meter: NOOP_METER });
  const half = all.length >> 1;
  await push(ingester, all.slice(0, half));
  await ingester.createFlusher(bucket).sweep({ force: true });
  await push(ingester, all.slice(half));
  const filter = new DeleteFilter(deleteRules.map(toRequest));
  const withFilter = (source: LogSource) =>
    hideDeletedLines(source, { getFilter: async () => filter, listProblems: async () => [] });
  const sources = [new IngesterSource(ingester), bucket.source];
  return new Querier({
    sources: deleteRules.length === 0 ? sources : sources.map(withFilter),
    limits: LIMITS,
    clock,
  });
}

async function push(ingester: Ingester, all: readonly Line[]): Promise<void> {
  for (const name of ["a", "b"]) {
    const rows = all
      .filter(({ stream }) => stream === name)
      .map(({ ms, line }) => ({ time: BigInt(EPOCH_MS + ms) * 1_000_000n, line }));
    if (rows.length === 0) continue;
    const labels = createLabels({ app: "x", stream: name });
    const labelText = printLabels(labels);
    await ingester.push(SINGLE_TENANT, [{ labels, labelText, rows: blockOf(rows) }]);
  }
}

const FULL_RANGE_QUERY = {
  kind: "range",
  start: BigInt(EPOCH_MS) * 1_000_000n,
  end: BigInt(EPOCH_MS + 101) * 1_000_000n,
  stepMs: 10,
  interval: 0n,
  limit: 1000,
} as const;

/** Runs every kind of query and serializes the results. */
async function runQueries(querier: Querier): Promise<string[]> {
  const tenants = [SINGLE_TENANT];
  const texts: string[] = [];
  for (const query of ['{app="x"}', '{app="x"} |= "green"']) {
    for (const direction of ["forward", "backward"] as const) {
      const request = { ...FULL_RANGE_QUERY, query, direction };
      texts.push(serialize((await querier.prepare(tenants, request).run(NEVER_ABORTED)).result));
      const around = { ...request, limit: 7, around: { before: 1, after: 2 } };
      for await (const batch of querier.lines(tenants, around, NEVER_ABORTED).batches) {
        texts.push(serialize(batch.map(({ time, line }) => [time, line])));
      }
    }
  }
  const metric = 'sum by (stream) (count_over_time({app="x"}[20ms]))';
  const request = { ...FULL_RANGE_QUERY, query: metric, direction: "forward" } as const;
  texts.push(serialize((await querier.prepare(tenants, request).run(NEVER_ABORTED)).result));
  const { start: time } = FULL_RANGE_QUERY;
  const matchers = [{ name: "app", op: "=", value: "x" }] as const;
  const context = { matchers, time: time + 50_000_000n, before: 5, after: 5 };
  const contextQuery = querier.context(tenants, context, NEVER_ABORTED);
  // The context query may fail, in which case the error texts are compared.
  texts.push(await contextQuery.then(({ result }) => serialize(result), String));
  return texts;
}

function serialize(value: unknown): string {
  return JSON.stringify(value, (_, item) => (typeof item === "bigint" ? `${item}` : item));
}

test("every kind of query behaves as if the deleted lines had never been pushed", () =>
  fc.assert(
    fc.property(lines, rules, async (all, deleteRules) => {
      const survivors = all.filter((line) => !deleteRules.some((rule) => matches(rule, line)));
      const filtering = await createQuerier(all, deleteRules);
      const reference = await createQuerier(survivors, []);
      assert.deepEqual(await runQueries(filtering), await runQueries(reference));
    }),
    { seed: 5, numRuns: 30 },
  ));

test("fully deleted spans are not opened, and unaffected spans pass through unchanged", async () => {
  const opened: number[] = [];
  const span = (ms: number): Span => ({
    kind: "memory",
    minTime: BigInt(EPOCH_MS + ms) * 1_000_000n,
    maxTime: BigInt(EPOCH_MS + ms + 9) * 1_000_000n,
    bytes: 0,
    open: async () => {
      opened.push(ms);
      return [];
    },
  });
  const stream = { labels: createLabels({ app: "x" }), fingerprint: 1n };
  const spans = [span(0), span(10), span(20), span(30)];
  const source = { streams: async () => [{ stream, spans }] } as unknown as LogSource;
  // Each span lasts 10 ms, so the rule covers all of the second span and part of the third.
  const rule = { stream: undefined, word: undefined, startMs: 10, endMs: 25 };
  const filter = new DeleteFilter([toRequest(rule, 0)]);
  const filtered = hideDeletedLines(source, {
    getFilter: async () => filter,
    listProblems: async () => [],
  });
  const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 2n ** 62n };
  const [found] = await filtered.streams(select);
  assert.deepEqual(
    found?.spans.map(({ minTime }) => minTime),
    [0, 2, 3].map((index) => spans[index]!.minTime),
  );
  assert.equal(found?.spans[0], spans[0]);
  assert.equal(found?.spans[2], spans[3]);
  for (const one of found!.spans) await one.open();
  assert.deepEqual(opened, [0, 20, 30]);
  // Within this narrower query range, the third span is fully deleted.
  const [narrow] = await filtered.streams({
    ...select,
    through: BigInt(EPOCH_MS + 25) * 1_000_000n,
  });
  assert.equal(narrow?.spans.length, 2);
});
