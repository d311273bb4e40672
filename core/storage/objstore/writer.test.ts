/**
 * Several processes create one object on a service without conditional writes, each with delays and lost answers of
 * its own. Whatever happens, no two of them are told that the name is theirs.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { Caller } from "./caller.ts";
import { NO_ANSWER, RemoteFailure } from "./failure.ts";
import { RemoteStore } from "./remote-store.ts";
import type { Wire } from "./wire.ts";

interface World {
  readonly clock: SimClock;
  readonly random: Random;
  readonly objects: Map<string, Readonly<Record<string, string>>>;
  /** Longest ways of a request, and of its answer; each process has one of them. */
  readonly delaysMs: readonly number[];
  /** Answers in a hundred that are lost. */
  readonly lost: number;
  readonly conditions: "refused" | "ignored";
}

/** What claims need of a service: PUT and HEAD. */
function wireOf({ clock, random, objects, delaysMs, lost, conditions }: World): Wire {
  const delayMaxMs = delaysMs[random.int(0, delaysMs.length)]!;
  const request = async <T>(effect: () => T): Promise<T> => {
    await clock.sleep(random.int(0, delayMaxMs));
    const answer = effect();
    await clock.sleep(random.int(0, delayMaxMs));
    if (random.int(0, 100) < lost) throw new RemoteFailure("ECONNRESET", NO_ANSWER);
    return answer;
  };
  const wire: Pick<Wire, "head" | "put"> = {
    head: ({ key }) =>
      request(() => {
        const metadata = objects.get(key);
        if (metadata === undefined) throw new RemoteFailure("NoSuchKey", 404);
        return { metadata, opaqueEtag: true };
      }),
    put: ({ key }, _part, { ifAbsent, metadata }) =>
      request(() => {
        if (ifAbsent && conditions === "refused") throw new RemoteFailure("NotImplemented", 501);
        objects.set(key, metadata);
        return { opaqueEtag: true };
      }),
  };
  return wire as Wire;
}

/** What each writer was told: true, false, or undefined when nobody could say. */
async function race(world: World, writers: number): Promise<(boolean | undefined)[]> {
  const { clock, random } = world;
  const policy = {
    requestsMax: 4,
    delayMinMs: 100,
    delayMaxMs: 3000,
    triesMax: 10,
    patience: { silenceMs: 30_000, totalMs: Number.POSITIVE_INFINITY },
  };
  const works = Array.from({ length: writers }, async () => {
    const caller = new Caller({ clock, random, policy });
    const parts = { wire: wireOf(world), caller, clock, random, journal: NOOP_LOGGER };
    const store = new RemoteStore({ ...parts, buckets: ["b"] });
    await clock.sleep(random.int(0, 4000));
    return await store.put("lease", new Uint8Array(10), { ifAbsent: true }).catch(() => undefined);
  });
  let done = false;
  const all = Promise.all(works).finally(() => {
    done = true;
  });
  while (!done) await clock.advance(5000);
  return await all;
}

for (const conditions of ["refused", "ignored"] as const) {
  test(`of those who create an object where If-None-Match is ${conditions} one is told that it is his`, async () => {
    for (let seed = 1; seed <= 40; seed++) {
      const parts = { clock: new SimClock(), random: new Random(seed), objects: new Map() };
      const told = await race({ ...parts, delaysMs: [200], lost: 0, conditions }, 4);
      assert.equal(told.filter(Boolean).length, 1, `seed ${seed}: ${told}`);
      assert.ok(!told.includes(undefined), `seed ${seed}: ${told}`);
    }
  });

  test(`where it is ${conditions}, no two have it, be requests slow and answers lost`, async () => {
    let won = 0;
    for (let seed = 1; seed <= 150; seed++) {
      const parts = { clock: new SimClock(), random: new Random(seed), objects: new Map() };
      const told = await race({ ...parts, delaysMs: [200, 8000], lost: 10, conditions }, 4);
      const count = told.filter(Boolean).length;
      assert.ok(count <= 1, `seed ${seed}: ${told}`);
      won += count;
    }
    assert.ok(won > 0);
  });
}
