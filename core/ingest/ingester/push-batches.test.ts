/**
 * Tests that a push split into batches yields, but is stored and acknowledged like a single batch.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { splitPush } from "./push-batches.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { readChunks } from "./testing/testbed.ts";

const ROWS = 40_000;
const START = new SimClock().now();
const HOUR = 3_600_000_000_000n;

/** Runs a callback at the push's first yield. */
class YieldHookClock extends SimClock {
  onYield: (() => unknown) | undefined;

  override async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (ms > 0) return await super.sleep(ms, signal);
    const work = this.onYield;
    this.onYield = undefined;
    await work?.();
  }
}

async function startIngester(disk: SimDisk, limits: Partial<Limits> = {}) {
  const clock = new YieldHookClock();
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none", maxReturnedStreamErrors: 3 },
    schema: SIM_SCHEMA,
    limits: { forTenant: () => ({ ...DEFAULT_LIMITS, ...limits }) },
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const lifecycle = new IngesterLifecycle(
    ingester,
    { put: async () => {}, uploadIndex: async () => {} },
    disk,
  );
  await lifecycle.start();
  return {
    clock,
    ingester,
    lifecycle,
    push: (stream: PushStream) => ingester.push(SINGLE_TENANT, [stream]),
  };
}

/**
 * Creates a large stream. The callbacks give each row's timestamp, and the number used in its line
 * and trace ID.
 */
function createStream(
  getTime = (row: number) => START + BigInt(row),
  getLineNumber = (row: number) => row,
) {
  const labels = createLabels({ app: "a" });
  const rows = blockOf(
    Array.from({ length: ROWS }, (_, row) => ({
      time: getTime(row),
      line: `line ${getLineNumber(row)}`,
      metadata: [["trace", `t${getLineNumber(row)}`] as const],
    })),
  );
  return { labels, labelText: printLabels(labels), rows };
}

const formatEntries = (rows: PushStream["rows"]) =>
  toRowTuples({ labels: [], labelText: "", rows });

async function readEntries(ingester: Ingester) {
  return (await readChunks(ingester)).flatMap(({ rows }) => rows);
}

test("batches contain every row once, in order, without excess symbols", () => {
  const pushed = createStream();
  const slices = [...splitPush([pushed])].flat();
  // A row with one metadata pair weighs 2, so the 40,000 rows need three batches of weight 32,768.
  assert.equal(slices.length, 3);
  assert.deepEqual(
    slices.flatMap(({ rows }) => formatEntries(rows)),
    formatEntries(pushed.rows),
  );
  for (const { rows } of slices) assert.ok(rows.metadata!.symbols.length <= 2 * rows.rows);
  assert.deepEqual([...splitPush([])], [[]]);
});

test("a replay has every line once after a checkpoint between batches", async () => {
  const disk = new SimDisk({ seed: 1 });
  const { clock, ingester, push } = await startIngester(disk);
  const pushed = createStream();
  let countAtYield = 0;
  clock.onYield = async () => {
    countAtYield = (await readEntries(ingester)).length;
    await ingester.seal();
  };
  await push(pushed);
  assert.ok(countAtYield > 0 && countAtYield < ROWS, `${countAtYield} lines at the first turn`);
  assert.ok((await disk.list("")).some((name) => name.startsWith("checkpoint.")));
  assert.deepEqual(
    await readEntries((await startIngester(disk)).ingester),
    formatEntries(pushed.rows),
  );
});

test("a stream removed by a flush between batches is recreated for the remaining rows", async () => {
  const disk = new SimDisk({ seed: 1 });
  const { clock, ingester, lifecycle, push } = await startIngester(disk);
  const pushed = createStream();
  let stored = 0;
  clock.onYield = async () => {
    stored = (await readEntries(ingester)).length;
    await lifecycle.flush(1);
  };
  await push(pushed);
  const replayed = await readEntries((await startIngester(disk)).ingester);
  assert.ok(stored > 0 && stored < ROWS);
  assert.deepEqual(replayed, formatEntries(pushed.rows).slice(stored));
});

test("a shutdown between batches fails the push with a retryable error", async () => {
  const { clock, ingester, push } = await startIngester(new SimDisk({ seed: 1 }));
  clock.onYield = () => ingester.rejectPushes("Ingester is shutting down");
  await assert.rejects(push(createStream()), Unavailable);
  assert.ok((await readEntries(ingester)).length < ROWS);
});

test("the rejections of all batches form one error", async () => {
  const { push } = await startIngester(new SimDisk({ seed: 1 }));
  // Four rows are two hours late. The error lists three, as set by `maxReturnedStreamErrors`.
  const pushed = createStream(
    (row) => START + BigInt(row) - (row % 10_000 === 9999 ? 2n * HOUR : 0n),
  );
  await assert.rejects(push(pushed), ({ message }: Error) => {
    assert.equal(message.match(/entry too far behind/g)?.length, 3);
    assert.deepEqual(message.match(/total ignored: \d+ out of \d+/g), [
      `total ignored: 4 out of ${ROWS}`,
    ]);
    return true;
  });
});

test("with sharding on, the rate limit accepts all batches or none", async () => {
  const shardStreams = { ...DEFAULT_LIMITS.shardStreams, enabled: true };
  // The lines total 389 kB, which fits only the second burst limit.
  for (const [burst, lines] of [
    [300_000, 0],
    [400_000, ROWS],
  ] as const) {
    const limits = { shardStreams, perStreamRateLimit: 1, perStreamRateLimitBurst: burst };
    const { ingester, push } = await startIngester(new SimDisk({ seed: 1 }), limits);
    // A full bucket would admit a push of any size.
    await push({
      ...createStream(),
      rows: blockOf([{ time: START - 1n, line: "first", metadata: [] }]),
    });
    const status = await push(createStream()).then(
      () => 204,
      ({ status }) => status,
    );
    assert.deepEqual(
      [status, (await readEntries(ingester)).length],
      [lines > 0 ? 204 : 429, 1 + lines],
    );
  }
});

test("a duplicate at a batch boundary is dropped", async () => {
  const { ingester, push } = await startIngester(new SimDisk({ seed: 1 }));
  // Each entry is repeated three times, so that a batch fills up between two copies.
  const getTripletIndex = (row: number) => Math.floor(row / 3);
  await push(createStream((row) => START + BigInt(getTripletIndex(row)), getTripletIndex));
  assert.equal((await readEntries(ingester)).length, Math.ceil(ROWS / 3));
});
