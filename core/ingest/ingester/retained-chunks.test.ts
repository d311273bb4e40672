/**
 * Tests that the pooled buffers of a flushed chunk are not reused while a query still reads them.
 * The tests flush during a query and then overwrite every free buffer, so a buffer that was freed
 * too early corrupts the result.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { releaseIdleBuffers, takeSharedCopy } from "../../lib/bytes/buffer-pool.ts";
import { portableSearch as search } from "../../lib/bytes/search.ts";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT as tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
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
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const random = new Random(14);
/** Twelve poorly compressible lines, which fill four blocks. */
const LINES = Array.from({ length: 12 }, (_, index) =>
  Array.from({ length: 1000 }, () => random.int(1e9, 2e9)).reduce(
    (a, b) => a + b,
    `line ${index} `,
  ),
);
const COUNT_QUERY = 'sum(count_over_time({app="a"}[1m]))';
const START = EPOCH;
const END = EPOCH + 60n * SECOND;
const IDLE_MS = 1000;

async function setup() {
  // Drop the pooled buffers of earlier tests. This takes two calls.
  releaseIdleBuffers();
  releaseIdleBuffers();
  const clock = new SimClock(EPOCH + 600n * SECOND);
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const deps = { schema: SIM_SCHEMA, limits, codecs, clock, logger: NOOP_LOGGER };
  const compressed: Uint8Array[] = [];
  const compress: Codecs["compress"] = async (encoding, bytes) => {
    const copy = takeSharedCopy(await codecs.compress(encoding, bytes));
    // Only buffers large enough to hold a block of lines are tracked.
    if (copy.length > 10_000) compressed.push(copy);
    return copy;
  };
  const settings = {
    ...DEFAULT_INGESTER,
    chunkEncoding: "snappy" as const,
    chunkBlockSize: 25_000,
    chunkIdlePeriodMs: IDLE_MS,
    indexUploadBytes: 1,
  };
  const meter = NOOP_METER;
  const ingester = new Ingester({ ...deps, codecs: { ...codecs, compress }, settings, meter });
  const bucket = new Bucket({
    ...deps,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "a",
  });
  const labels = createLabels({ app: "a" });
  const rows = rowsToBlock(LINES.map((line, index) => [EPOCH + BigInt(index + 1) * SECOND, line]));
  await ingester.push(tenant, [{ labels, labelText: printLabels(labels), rows }]);
  const chunks = () => [...ingester.find(tenant)!.streams()].flatMap((stream) => stream.chunks);
  await chunks()[0]!.builder.settle();
  const flusher = ingester.createFlusher(bucket);
  /** Reuses the pooled buffers and returns how many of this chunk's blocks were overwritten. */
  const overwritePool = () => {
    for (const { length } of [...compressed, ...compressed]) takeSharedCopy(new Uint8Array(length));
    return compressed.filter((bytes) => bytes.subarray(0, 10_000).every((byte) => byte === 0))
      .length;
  };
  const runQuery = async (
    query: string,
    sources = [new IngesterSource(ingester), bucket.source],
  ) => {
    const querier = new Querier({
      sources,
      limits,
      clock,
      search,
      workers: createCloningWorkers(clock),
    });
    const request = { kind: "range", query, start: START, end: END, stepMs: 60_000 } as const;
    const { result } = await querier
      .prepare([tenant], { ...request, interval: 0n, limit: 100, direction: "forward" })
      .run(new AbortController().signal);
    if (result.kind === "matrix") return result.series[0]!.values;
    return result.kind === "streams" && result.streams[0]!.entries.map(({ line }) => line);
  };
  /** Returns the number of chunks left in memory. */
  const sweep = async ({ force }: { force: boolean }) => {
    await clock.advance(2 * IDLE_MS);
    await flusher.sweep({ force });
    return chunks().length;
  };
  return { ingester, overwritePool, runQuery, sweep };
}

for (const [query, expected] of [
  ['{app="a"}', LINES],
  ['{app="a"} |= "line"', LINES],
  [COUNT_QUERY, [LINES.length]],
] as const) {
  test(`${query} returns the lines of a chunk that is released during the query`, async () => {
    const { ingester, overwritePool, runQuery, sweep } = await setup();
    class RacingSource extends IngesterSource {
      override async streams(select: Select, hints?: ReadHints) {
        const found = await super.streams(select, hints);
        assert.equal(await sweep({ force: true }), 0);
        // The query reads the last block in uncompressed form, so only that block's compressed
        // buffer is reused.
        assert.equal(overwritePool(), 1);
        return found;
      }
    }
    assert.deepEqual(await runQuery(query, [new RacingSource(ingester)]), expected);
    assert.equal(overwritePool(), 4);
  });
}

test("blocks read without a lease are never reused", async () => {
  const { ingester, overwritePool, sweep } = await setup();
  const select = { tenant, matchers: [], from: START, through: END };
  const [found] = await new IngesterSource(ingester).streams(select);
  await sweep({ force: true });
  // As above, only the last block's compressed buffer is free, because the query has that block
  // uncompressed.
  assert.equal(overwritePool(), 1);
  const lines = [];
  for (const handle of await found!.spans[0]!.open())
    lines.push(...blockToRows(await handle.read()));
  assert.deepEqual(
    lines.map(([, line]) => line),
    LINES,
  );
});
