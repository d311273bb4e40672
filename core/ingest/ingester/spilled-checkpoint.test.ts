/** Tests the checkpoint of many streams whose lines are in spill files that are slow to read. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const STREAMS = 400;
const READ_MS = 10;

class SlowSpillDisk extends SimDisk {
  readonly clock = new SimClock();
  reads = 0;
  maxOpenReads = 0;
  failingRead = Number.POSITIVE_INFINITY;
  #openReads = 0;

  override async read(path: string, offset: number, size: number): Promise<Uint8Array> {
    if (!path.startsWith("spill/")) return await super.read(path, offset, size);
    if (++this.reads === this.failingRead) throw new Error("EIO");
    this.maxOpenReads = Math.max(this.maxOpenReads, ++this.#openReads);
    await this.clock.sleep(READ_MS);
    this.#openReads--;
    return await super.read(path, offset, size);
  }
}

async function start(disk: SlowSpillDisk): Promise<Ingester> {
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none" },
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock: disk.clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  await new IngesterLifecycle(ingester, sink, disk).start();
  return ingester;
}

async function pushToAllStreams(ingester: Ingester): Promise<void> {
  const text = utf8("a line");
  const bounds = { starts: Uint32Array.of(0), ends: Uint32Array.of(text.length) };
  const rows = { rows: 1, times: BigInt64Array.of(ingester.deps.clock.now()), text, ...bounds };
  const streams = Array.from({ length: STREAMS }, (_, number) => {
    const labels = createLabels({ number: String(number) });
    return { labels, labelText: printLabels(labels), rows };
  });
  await ingester.push(SINGLE_TENANT, streams);
}

/** Spills a line of each stream, and pushes another while the periodic checkpoint reads them. */
async function pushDuringCheckpoint(disk: SlowSpillDisk, checkpointMs: number): Promise<void> {
  const ingester = await start(disk);
  await pushToAllStreams(ingester);
  await ingester.memory.relieve(1);
  await disk.clock.advance(DEFAULT_INGESTER.wal.checkpointDurationMs + 1);
  assert.ok(disk.reads > 0 && disk.reads < STREAMS, `${disk.reads} reads`);
  await pushToAllStreams(ingester);
  await disk.clock.advance(checkpointMs);
}

async function countRowsAfterCrash(disk: SlowSpillDisk): Promise<number[]> {
  disk.crash("power");
  const streams = (await start(disk)).instance(SINGLE_TENANT).streams();
  return Array.from(streams, ({ chunks }) =>
    chunks.reduce((rows, { builder }) => rows + builder.rows, 0),
  );
}

test("a checkpoint does not wait for the disk once for each stream", async () => {
  const disk = new SlowSpillDisk();
  await pushDuringCheckpoint(disk, (STREAMS * READ_MS) / 20);
  assert.ok((await disk.list("")).includes("checkpoint.000000"));
  assert.equal(disk.reads, STREAMS);
  assert.ok(disk.maxOpenReads <= 128, `${disk.maxOpenReads} reads at once`);
  assert.deepEqual(await countRowsAfterCrash(disk), Array(STREAMS).fill(2));
});

test("a read that fails ahead of its turn ends the checkpoint, and the WAL keeps all lines", async () => {
  const disk = new SlowSpillDisk();
  disk.failingRead = STREAMS / 2;
  await pushDuringCheckpoint(disk, STREAMS * READ_MS);
  assert.ok(!(await disk.list("")).some((name) => name.startsWith("checkpoint")));
  assert.deepEqual(await countRowsAfterCrash(disk), Array(STREAMS).fill(2));
});
