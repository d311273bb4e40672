import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../../model/errors.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { objectStoreContract } from "../../../ports/object-store.contract.ts";
import type { CallOptions } from "../../../ports/object-store.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { StoreCalls } from "./calls.ts";

objectStoreContract("among calls", async () =>
  new StoreCalls({ clock: new SimClock(), journal: NOOP_LOGGER }).through(new MemoryObjectStore()),
);

const BOUNDS = { silenceMs: 3000, totalMs: 20_000 };

/** A store that answers a get after as many seconds as its key says, and heeds the signal. */
function given() {
  const clock = new SimClock();
  const said: string[] = [];
  const calls = new StoreCalls({
    clock,
    journal: { log: (level, _, fields) => said.push(`${level} ${JSON.stringify(fields)}`) },
  });
  const memory = new MemoryObjectStore();
  const store = calls.through(
    Object.assign(memory, {
      get: async (key: string, { signal }: CallOptions = {}) => {
        await clock.sleep(1000 * Number(key), signal);
        signal?.throwIfAborted();
        return new Uint8Array();
      },
    }),
  );
  const done = new AbortController();
  return { clock, said, calls, store, done };
}

test("calls that no store answers end together, and later ones at once", async () => {
  const { clock, said, calls, store, done } = given();
  const early = assert.rejects(store.get("1000"), Unavailable);
  await clock.advance(60_000);
  const over = calls.bound(BOUNDS, done.signal);
  const late = assert.rejects(store.get("2000", { signal: done.signal }), Unavailable);
  await clock.advance(2999);
  assert.deepEqual(said, []);
  await clock.advance(1);
  await Promise.all([early, late, over]);
  assert.deepEqual(said, ['warn {"calls":2,"after_ms":3000}']);
  await assert.rejects(store.put("a", new Uint8Array()), Unavailable);
});

test("while the store answers calls go on, up to the bound for all", async () => {
  const { clock, said, calls, store, done } = given();
  void calls.bound(BOUNDS, done.signal);
  // Where nobody asks there is no silence.
  await clock.advance(5000);
  const answers = Array.from({ length: 30 }, (_, second) => store.get(`${second + 1}`));
  const ends = Promise.allSettled(answers);
  await clock.advance(30_000);
  const got = (await ends).filter(({ status }) => status === "fulfilled").length;
  assert.equal(got, 15);
  assert.deepEqual(said, ['warn {"calls":15,"after_ms":20000}']);
});

test("a stop that is done in time ends nothing", async () => {
  const { clock, said, calls, store, done } = given();
  const watching = calls.bound(BOUNDS, done.signal);
  await clock.advance(1000);
  done.abort();
  await watching;
  await clock.advance(60_000);
  assert.equal(await store.put("a", new Uint8Array()), true);
  assert.deepEqual(said, []);
});
