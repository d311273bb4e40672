/**
 * Tests that the pooled buffer of a head block (a chunk's open, uncompressed block) is reused only
 * after the queries that read it have ended.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { BufferLease, takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { portableSearch as search } from "../../lib/bytes/search.ts";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { ReadHints, Select } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Querier } from "../../query/engine/querier.ts";
import {
  createCloningWorkers,
  EPOCH,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { HeadBlock } from "../../storage/chunk/head.ts";
import { SymbolTable } from "../../storage/chunk/symbol-table.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const LINE_SIZE = 10_000;
const makeLine = (number: number) => `line ${number} `.padEnd(LINE_SIZE, "x");

/** Zeroes the free buffers of the pool, so that reading a returned buffer gives wrong lines. */
function overwritePool(): void {
  for (let size = 32 << 10; size < 400_000; size = Math.ceil(1.1 * size))
    for (let count = 0; count < 8; count++) takeBuffer(size).fill(0);
}

/**
 * Runs a query that sees six lines in the head, after which the block is cut and the pool is
 * overwritten.
 */
async function queryDuringCut(query: string) {
  const clock = new SimClock(EPOCH + 600n * SECOND);
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const ingester = new Ingester({
    schema: SIM_SCHEMA,
    limits,
    codecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "snappy", chunkBlockSize: 7 * LINE_SIZE },
  });
  ingester.acceptPushes();
  const labels = createLabels({ app: "a" });
  const push = (numbers: number[]) => {
    const rows = rowsToBlock(
      numbers.map((second) => [EPOCH + BigInt(second) * SECOND, makeLine(second)]),
    );
    return ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  };
  await push([1, 2, 3, 4, 5, 6]);
  let headBuffer: Uint8Array | undefined;
  class RacingSource extends IngesterSource {
    override async streams(select: Select, hints?: ReadHints) {
      const found = await super.streams(select, hints);
      const [head] = await found[0]!.spans[0]!.open();
      headBuffer = (await head!.read()).text;
      await push([7, 8]);
      overwritePool();
      return found;
    }
  }
  const sources = [new RacingSource(ingester)];
  const querier = new Querier({
    sources,
    limits,
    clock,
    search,
    workers: createCloningWorkers(clock),
  });
  const start = EPOCH;
  const end = EPOCH + 60n * SECOND;
  const request = { kind: "range", query, start, end, stepMs: 60_000, interval: 0n } as const;
  const { result } = await querier
    .prepare([SINGLE_TENANT], { ...request, limit: 100, direction: "forward" })
    .run(new AbortController().signal);
  overwritePool();
  return { result, wasBufferReused: headBuffer!.every((byte) => byte === 0) };
}

for (const query of ['{app="a"}', '{app="a"} |= "line"']) {
  test(`${query} returns the lines of a head that is cut during the query`, async () => {
    const { result, wasBufferReused } = await queryDuringCut(query);
    const lines = result.kind === "streams" && result.streams[0]!.entries.map(({ line }) => line);
    assert.deepEqual(lines, [1, 2, 3, 4, 5, 6].map(makeLine));
    assert.ok(wasBufferReused);
  });
}

test("count_over_time counts the lines of a head that is cut during the query", async () => {
  const { result, wasBufferReused } = await queryDuringCut(
    'count_over_time({app="a"} |= "line" [1m])',
  );
  assert.deepEqual(result.kind === "matrix" && result.series[0]!.values, [6]);
  assert.ok(wasBufferReused);
});

test("a head that grows for a duplicate line stops using its old buffer", () => {
  // The argument 4 is the chunk format version.
  const head = new HeadBlock(4, new SymbolTable());
  const rows = rowsToBlock([[1n, "x".repeat(60_000)]]);
  head.append(rows, 0);
  const lease = new BufferLease();
  head.block(lease);
  assert.equal(head.append(rows, 0), "duplicate");
  lease.end();
  overwritePool();
  assert.deepEqual(blockToRows(head.block()), blockToRows(rows));
});
