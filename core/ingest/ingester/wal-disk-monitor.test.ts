/** Tests automatic recovery from a full WAL disk, including crashes during it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createNumberedLines, getSortedLines, Machine } from "../../../fixtures/machine.ts";
import { Unavailable } from "../../model/errors.ts";
import { measureWalSize } from "../../storage/wal/disk-usage.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { DISK_CHECK_MS } from "./wal-disk-monitor.ts";

const DISK_CAPACITY_BYTES = 120_000;
const LINES_PER_PUSH = 50;
const TIME_STEPS = 8;

/**
 * Starts a simulated server with a small disk. With a threshold of 0, only a failed push triggers
 * the recovery.
 */
function boot(diskFullThreshold: number): Promise<Machine> {
  const wal = { ...DEFAULT_INGESTER.wal, diskFullThreshold };
  return new Machine({}, 1, { wal, chunkTargetSize: 1 << 20 }, DISK_CAPACITY_BYTES).boot();
}

/** Advances simulated time in steps, and yields to the event loop after each. */
async function advance({ clock }: Machine, ms: number): Promise<void> {
  for (let part = 0; part < TIME_STEPS; part++) {
    await clock.advance(ms / TIME_STEPS);
    await sleep(1);
  }
}

type Lines = ReturnType<typeof createNumberedLines>;

/** Pushes until a push fails, and returns the acknowledged lines. */
async function fillDisk(machine: Machine, from = 0): Promise<{ lines: Lines; next: number }> {
  const lines: Lines = [];
  for (let next = from; ; next += LINES_PER_PUSH) {
    const batch = createNumberedLines(next, next + LINES_PER_PUSH);
    try {
      await machine.push({ app: "a" }, batch);
    } catch (error) {
      assert.ok(error instanceof Unavailable);
      return { lines, next };
    }
    lines.push(...batch);
    assert.ok(lines.length < 20_000, "the disk never became full");
  }
}

test("a full disk triggers a flush that empties the WAL, and pushes succeed again", async () => {
  const machine = await boot(0);
  const { lines, next } = await fillDisk(machine);
  // The recovery needs no further push.
  await advance(machine, 1000);
  assert.ok(
    (await measureWalSize(machine.disk)) < DISK_CAPACITY_BYTES / 4,
    "the WAL was not emptied",
  );
  const retried = createNumberedLines(next, next + LINES_PER_PUSH);
  await machine.push({ app: "a" }, retried);
  const all = getSortedLines([...lines, ...retried]);
  assert.deepEqual(await machine.lines('{app="a"}'), all);
  await machine.crash("power");
  assert.deepEqual(await machine.lines('{app="a"}'), all);
});

test("space is freed at the threshold before any push fails", async () => {
  const machine = await boot(0.5);
  const lines = createNumberedLines(0, 8000);
  for (let first = 0; first < lines.length; first += 200) {
    await machine.push({ app: "a" }, lines.slice(first, first + 200));
    await advance(machine, DISK_CHECK_MS);
  }
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
});

test("a disk filled by other files does not trigger a flush of a small WAL", async () => {
  const machine = await boot(0.5);
  const other = await machine.disk.append("other");
  await other.write(new Uint8Array(DISK_CAPACITY_BYTES * 0.6));
  await machine.push({ app: "a" }, createNumberedLines(0, 10));
  await advance(machine, DISK_CHECK_MS);
  // A flush would have removed the stream from "fake", the default tenant.
  assert.equal(machine.process.ingester.instance("fake" as never).streamCount, 1);
});

test("a crash while freeing space loses and duplicates no acknowledged line", async () => {
  for (const kind of ["process", "power"] as const) {
    for (const op of ["remove", "append", "write", "sync", "rename", "list"]) {
      for (let nth = 1; nth <= 4; nth++) {
        const machine = await boot(0);
        const { lines, next } = await fillDisk(machine);
        machine.disk.faults.add({ op, nth, stop: true });
        await advance(machine, 1000);
        machine.disk.faults.clear();
        await machine.crash(kind);
        await advance(machine, 1000);
        const retried = createNumberedLines(next, next + LINES_PER_PUSH);
        // If the disk is still full, this push triggers the recovery.
        await machine.push({ app: "a" }, retried).catch(() => {});
        await advance(machine, 1000);
        await machine.push({ app: "a" }, retried);
        const all = getSortedLines([...lines, ...retried]);
        assert.deepEqual(await machine.lines('{app="a"}'), all, `${kind}, ${op} ${nth}`);
      }
    }
  }
});
