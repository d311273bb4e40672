/**
 * Seeded durability tests: every acknowledged record is replayed once and in order, and nothing
 * else appears that was not logged. Torn writes, failed syncs, full disks and power loss occur at
 * random, followed by a replay and more writes.
 *
 * Each record holds a number, and checkpoints hold the list of all numbers. A number whose write
 * failed may or may not survive.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { Unavailable } from "../../model/errors.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { type Fault, Faults } from "../../sim/faults.ts";
import { Random } from "../../sim/random.ts";
import { writeCheckpoint } from "./checkpoint.ts";
import { PAGE_SIZE } from "./layout.ts";
import { replay } from "./replay.ts";
import { encodeLokiRecord } from "./testing/loki-records.ts";
import { WalWriter } from "./writer.ts";

/**
 * Builds a series record that carries `number` as its tenant, padded with a label of `size` bytes.
 */
function createRecord(number: number, size: number): Uint8Array {
  const labels = [["pad", "x".repeat(size)]] as const;
  return encodeLokiRecord({
    kind: "series",
    tenant: String(number),
    series: [{ ref: 1n, labels }],
  });
}

/** Writes a checkpoint that carries the numbers as JSON in its `lastLine` field. */
async function checkpointNumbers(disk: SimDisk, index: number, numbers: readonly number[]) {
  const zeros = { fingerprint: 0n, to: 0n, entryCount: 0n, highestTime: 0n };
  const lastLine = utf8(JSON.stringify(numbers));
  const record = {
    kind: "checkpoint",
    tenant: "",
    labels: [],
    chunks: [],
    ...zeros,
    lastLine,
  } as const;
  await writeCheckpoint(disk, index, [encodeLokiRecord(record)]);
}

/** Replays the numbers and checks that they ascend, as they were logged. */
async function replayNumbers(disk: SimDisk): Promise<number[]> {
  const numbers: number[] = [];
  const seen = new Set<number>();
  let last = -1;
  await replay(disk, (record) => {
    if (record.kind === "checkpoint") {
      for (const number of JSON.parse(fromUtf8(record.lastLine)) as number[]) {
        numbers.push(number);
        seen.add(number);
      }
      return;
    }
    assert.ok(record.kind === "series");
    const number = Number(record.tenant);
    assert.ok(number > last, `${number} after ${last}`);
    last = number;
    // The checkpoint may already include a number that was logged after the roll.
    if (!seen.has(number)) numbers.push(number);
    seen.add(number);
  });
  return numbers;
}

/** Fails the nth call of a random operation. With `stop`, all later calls fail too. */
function randomFault(random: Random, { stop }: { stop: boolean }): Fault {
  const op = random.pick(["write", "write", "sync", "sync", "append", "rename", "remove"]);
  const part = random.fraction();
  return {
    op,
    nth: random.int(1, 20),
    writtenFraction: part,
    stop,
    error: random.pick(["EIO", "ENOSPC"]),
  };
}

/** Runs a server through several crashes on one disk. */
async function runCrashCycles(seed: number, kind: "process" | "power"): Promise<void> {
  const random = new Random(seed);
  const disk = new SimDisk({ seed, faults: new Faults() });
  const acknowledged = new Set<number>();
  let nextNumber = 0;
  for (let restart = 0; restart < 4; restart++) {
    const numbers = await replayNumbers(disk);
    const recovered = new Set(numbers);
    for (const number of acknowledged) assert.ok(recovered.has(number), `${number} is lost`);
    for (const number of numbers) assert.ok(number < nextNumber, `${number} was never logged`);

    disk.faults.add(randomFault(random, { stop: true }));
    for (let count = random.int(0, 3); count > 0; count--)
      disk.faults.add(randomFault(random, { stop: false }));
    await runServer(disk, random, numbers).catch((error: unknown) => {
      if (!(error instanceof Unavailable)) throw error;
    });
    disk.faults.clear();
    disk.crash(kind);
  }

  // Logs bursts of records, with occasional checkpoints. `numbers` is the server's in-memory state.
  async function runServer(serverDisk: SimDisk, rng: Random, numbers: number[]): Promise<void> {
    const segmentSize = rng.pick([PAGE_SIZE, 3 * PAGE_SIZE]);
    const wal = await WalWriter.open(serverDisk, {
      sync: "commit",
      clock: new SimClock(),
      segmentSize,
    });
    for (let round = 0; round < 8; round++) {
      const calls = Array.from({ length: rng.int(1, 6) }, async () => {
        const number = nextNumber++;
        numbers.push(number);
        const size = rng.chance(0.1) ? rng.int(0, 50_000) : rng.int(0, 400);
        await wal.log(createRecord(number, size));
        acknowledged.add(number);
      });
      const settled = Promise.allSettled(calls);
      // In half of the rounds, the writes are left in flight so that they can overlap a checkpoint.
      if (rng.chance(0.5)) await settled;
      try {
        if (rng.chance(0.3)) {
          const through = await wal.roll();
          await checkpointNumbers(serverDisk, through, numbers);
          await wal.truncate(through);
        }
      } finally {
        await settled;
      }
    }
    if (rng.chance(0.3)) await wal.close();
  }
}

for (const kind of ["process", "power"] as const) {
  test(`acknowledged records survive a ${kind} failure, and none are invented`, async () => {
    for (let seed = 1; seed <= rounds(250); seed++) {
      await runCrashCycles(seed, kind).catch((cause: unknown) => {
        throw new Error(`seed ${seed}`, { cause });
      });
    }
  });
}

test("a disk that is full at any one write loses nothing that was acknowledged", async () => {
  for (const op of ["append", "write", "sync"]) {
    for (let nth = 1; nth <= 12; nth++) {
      const disk = new SimDisk({
        faults: new Faults([{ op, nth, writtenFraction: 0.4, error: "ENOSPC" }]),
      });
      const open = () =>
        WalWriter.open(disk, { sync: "commit", clock: new SimClock(), segmentSize: PAGE_SIZE });
      let wal = await open();
      const acknowledged: number[] = [];
      for (let number = 0; number < 12; number++) {
        await wal.log(createRecord(number, 8000)).then(
          () => acknowledged.push(number),
          (error: unknown) => assert.ok(error instanceof Unavailable),
        );
        // Restart halfway, without closing the writer.
        if (number === 6) wal = await open();
      }
      // The single fault fails at most one of the 12 records.
      assert.ok(acknowledged.length >= 11, `${op} ${nth}`);
      const numbers = await replayNumbers(disk);
      assert.deepEqual(
        acknowledged.filter((number) => !numbers.includes(number)),
        [],
        `${op} ${nth}`,
      );
    }
  }
});
