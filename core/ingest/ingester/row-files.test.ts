/** Tests the life of the files that many quiet streams share, in an ingester with a WAL. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { sumRows } from "../../model/block.ts";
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

const STREAMS = 1100;
const LINE_BYTES = 500;
/** A generation then has about six lines of each stream. */
const BUDGET_BYTES = 48 << 20;

class SpillDisk extends SimDisk {
  writesUntilFailure = Infinity;
  failsReads = false;

  override async append(path: string) {
    if (path.startsWith("spill/") && this.writesUntilFailure-- <= 0) throw new Error("ENOSPC");
    return await super.append(path);
  }

  override async read(path: string, offset: number, size: number): Promise<Uint8Array> {
    if (this.failsReads && path.startsWith("spill/")) throw new Error("EIO");
    return await super.read(path, offset, size);
  }
}

class Testbed {
  readonly clock = new SimClock();
  readonly disk = new SpillDisk();
  ingester!: Ingester;
  lifecycle!: IngesterLifecycle;
  #rounds = 0;

  async start(): Promise<this> {
    this.ingester = new Ingester({
      settings: { ...DEFAULT_INGESTER, chunkEncoding: "none", chunkRetainPeriodMs: 0 },
      schema: SIM_SCHEMA,
      limits: { forTenant: () => DEFAULT_LIMITS },
      codecs: portableCodecs,
      clock: this.clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
      memoryBudget: new MemoryBudget(BUDGET_BYTES),
    });
    const sink = { put: async () => {}, uploadIndex: async () => {} };
    this.lifecycle = new IngesterLifecycle(this.ingester, sink, this.disk);
    await this.lifecycle.start();
    return this;
  }

  /** Pushes a line to every stream once a second. */
  async push(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++, this.#rounds++) {
      const streams = Array.from({ length: STREAMS }, (_, stream) => {
        const labels = createLabels({ stream: `${stream}` });
        const rows = rowsToBlock([[this.clock.now(), formatLine(stream, this.#rounds)]]);
        return { labels, labelText: printLabels(labels), rows };
      });
      await this.ingester.push(SINGLE_TENANT, streams);
      await this.wait(1000);
    }
  }

  /** Lets each spill end before the time goes on. */
  async wait(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 1000) {
      await this.clock.advance(1000);
      await this.ingester.memory.idle;
    }
  }

  get chunks() {
    return [...this.ingester.instances().chunks()];
  }

  async assertHasAllLines(): Promise<void> {
    assert.equal(this.chunks.length, STREAMS);
    for (const [stream, { builder }] of this.chunks.entries()) {
      const lines: string[] = [];
      for (const handle of builder.handles()) {
        const { rows, text, starts, ends } = await handle.read();
        for (let row = 0; row < rows; row++) lines.push(fromUtf8(text, starts[row], ends[row]));
      }
      const expected = Array.from({ length: this.#rounds }, (_, round) =>
        formatLine(stream, round),
      );
      assert.deepEqual(lines, expected);
    }
  }

  async restartAfterCrash(): Promise<void> {
    this.disk.crash("power");
    await this.start();
  }

  async readSpillFiles(): Promise<string> {
    const texts = (await this.disk.list("spill")).map(async (name) => {
      const path = `spill/${name}`;
      return fromUtf8(await this.disk.read(path, 0, await this.disk.size(path)));
    });
    return (await Promise.all(texts)).join("");
  }
}

/** The lines are short enough to be spilled without compression. */
function formatLine(stream: number, round: number): string {
  return `<${stream}> ${round} `.padEnd(LINE_BYTES, ".");
}

test("quiet streams keep their lines in shared files, and get parts for a checkpoint", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(20);
  assert.ok(testbed.chunks.every(({ builder }) => builder.memoryBytes === 0));
  assert.ok(testbed.chunks.every(({ builder }) => builder.encodedParts.length <= 1));
  const { usedBytes } = testbed.ingester.memory.holder;
  assert.ok(usedBytes < (20 * STREAMS * LINE_BYTES) / 2, `${usedBytes} bytes`);
  await testbed.assertHasAllLines();

  await testbed.wait(DEFAULT_INGESTER.wal.checkpointDurationMs);
  assert.ok(testbed.chunks.every(({ builder }) => builder.firstGeneration === Infinity));
  await testbed.push(6);
  await testbed.assertHasAllLines();
  await testbed.restartAfterCrash();
  await testbed.push(2);
  await testbed.assertHasAllLines();
});

test("old shared rows become parts without waiting for a checkpoint", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(210);
  assert.ok(!(await testbed.disk.list("")).some((name) => name.startsWith("checkpoint")));
  assert.ok(testbed.chunks.every(({ builder }) => builder.firstGeneration > 0));
  await testbed.assertHasAllLines();
});

test("the shared files are removed after a flush, but not under a running query", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(10);
  assert.ok((await testbed.readSpillFiles()).includes("<1099> 1 "));
  const handles = testbed.chunks[0]!.builder.handles();
  await testbed.lifecycle.flusher.flush();
  await testbed.wait(110_000);
  assert.equal(testbed.chunks.length, 0);
  assert.equal(sumRows(await Promise.all(handles.map(({ read }) => read()))), 10);
  await testbed.wait(10 * 60_000);
  assert.deepEqual(await testbed.disk.list("spill"), []);
  assert.equal(testbed.ingester.memory.holder.usedBytes, 0);
});

test("a purge removes a stored stream's lines from the files that it shares", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(12);
  assert.ok((await testbed.readSpillFiles()).includes("<1050>"));
  testbed.chunks[1050]!.closed = true;
  await testbed.lifecycle.flusher.sweep({ uploadIndex: true });
  testbed.ingester.purgeStoredLines(SINGLE_TENANT);
  await testbed.wait(7 * 60_000);
  assert.ok(!(await testbed.readSpillFiles()).includes("<1050>"));
});

test("lines stay in memory while the files cannot be written", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(10);
  // A generation has two files, so one of them is written in vain.
  testbed.disk.writesUntilFailure = 1;
  await testbed.push(10);
  await testbed.assertHasAllLines();
  testbed.disk.writesUntilFailure = Infinity;
  await testbed.wait(60_000);
  await testbed.push(5);
  assert.ok(testbed.chunks.every(({ builder }) => builder.memoryBytes === 0));
  await testbed.assertHasAllLines();
  await testbed.lifecycle.flusher.flush();
  await testbed.wait(10 * 60_000);
  assert.deepEqual(await testbed.disk.list("spill"), []);
});

test("a failed read is repeated for the next query", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(10);
  testbed.disk.failsReads = true;
  const reads = testbed.chunks[0]!.builder.handles().map(({ read }) => read());
  await assert.rejects(Promise.all(reads), /cannot be read/);
  testbed.disk.failsReads = false;
  await testbed.assertHasAllLines();
});

test("the WAL keeps the lines of shared files that cannot be read", async () => {
  const testbed = await new Testbed().start();
  await testbed.push(12);
  testbed.disk.failsReads = true;
  await testbed.wait(2 * DEFAULT_INGESTER.wal.checkpointDurationMs);
  assert.ok(!(await testbed.disk.list("")).some((name) => name.startsWith("checkpoint")));
  await assert.rejects(testbed.lifecycle.flusher.flush(), /cannot be read/);
  testbed.disk.failsReads = false;
  await testbed.restartAfterCrash();
  await testbed.assertHasAllLines();
});
