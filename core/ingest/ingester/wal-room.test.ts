/** A full disk under the WAL heals by itself, and a kill at any moment of that loses nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Machine, numbered, textOf } from "../../../fixtures/machine.ts";
import { Unavailable } from "../../model/errors.ts";
import { measureWalSize } from "../../storage/wal/disk-usage.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { LOOK_MS } from "./wal-room.ts";

const CAPACITY = 120_000;
const LINES_A_PUSH = 50;
const PARTS = 8;

/** A threshold of 0 leaves it to the first refusal. */
function given(diskFullThreshold: number): Promise<Machine> {
  const wal = { ...DEFAULT_INGESTER.wal, diskFullThreshold };
  return new Machine({}, 1, { wal, chunkTargetSize: 1 << 20 }, CAPACITY).boot();
}

/** Advances simulated time in steps, and yields to the event loop after each. */
async function pass({ clock }: Machine, ms: number): Promise<void> {
  for (let part = 0; part < PARTS; part++) {
    await clock.advance(ms / PARTS);
    await sleep(1);
  }
}

type Lines = ReturnType<typeof numbered>;

/** Pushes until one is refused; gives what was acknowledged. */
async function fill(machine: Machine, from = 0): Promise<{ lines: Lines; next: number }> {
  const lines: Lines = [];
  for (let next = from; ; next += LINES_A_PUSH) {
    const more = numbered(next, next + LINES_A_PUSH);
    try {
      await machine.push({ app: "a" }, more);
    } catch (error) {
      assert.ok(error instanceof Unavailable);
      return { lines, next };
    }
    lines.push(...more);
    assert.ok(lines.length < 20_000, "the disk does not fill");
  }
}

test("after the first refusal memory goes to the store, the segments go, and pushes are taken", async () => {
  const machine = await given(0);
  const { lines, next } = await fill(machine);
  // Nobody pushes meanwhile.
  await pass(machine, 1000);
  assert.ok((await measureWalSize(machine.disk)) < CAPACITY / 4, "the log is still there");
  const again = numbered(next, next + LINES_A_PUSH);
  await machine.push({ app: "a" }, again);
  const all = textOf([...lines, ...again]);
  assert.deepEqual(await machine.lines('{app="a"}'), all);
  await machine.crash("power");
  assert.deepEqual(await machine.lines('{app="a"}'), all);
});

test("at the threshold room is made before anybody is refused", async () => {
  const machine = await given(0.5);
  const lines = numbered(0, 8000);
  for (let at = 0; at < lines.length; at += 200) {
    await machine.push({ app: "a" }, lines.slice(at, at + 200));
    await pass(machine, LOOK_MS);
  }
  assert.deepEqual(await machine.lines('{app="a"}'), textOf(lines));
});

test("a disk that others have filled is no reason to store what little the log has", async () => {
  const machine = await given(0.5);
  const other = await machine.disk.append("other");
  await other.write(new Uint8Array(CAPACITY * 0.6));
  await machine.push({ app: "a" }, numbered(0, 10));
  await pass(machine, LOOK_MS);
  assert.equal(machine.process.ingester.instance("fake" as never).streamCount, 1);
});

test("a kill in the midst of making room loses nothing that was acknowledged, and doubles nothing", async () => {
  for (const kind of ["process", "power"] as const) {
    for (const op of ["remove", "append", "write", "sync", "rename", "list"]) {
      for (let nth = 1; nth <= 4; nth++) {
        const machine = await given(0);
        const { lines, next } = await fill(machine);
        machine.disk.faults.add({ op, nth, stop: true });
        await pass(machine, 1000);
        machine.disk.faults.clear();
        await machine.crash(kind);
        await pass(machine, 1000);
        const again = numbered(next, next + LINES_A_PUSH);
        // Still full, it makes room now.
        await machine.push({ app: "a" }, again).catch(() => {});
        await pass(machine, 1000);
        await machine.push({ app: "a" }, again);
        const all = textOf([...lines, ...again]);
        assert.deepEqual(await machine.lines('{app="a"}'), all, `${kind}, ${op} ${nth}`);
      }
    }
  }
});
