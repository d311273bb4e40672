/** Tests the replication, quorum and retries of pushes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream } from "../../../fixtures/push/rows.ts";
import { MemoryRingStore } from "../../cluster/ring/memory-store.ts";
import { DEFAULT_RING, StoredRing } from "../../cluster/ring/ring.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { RingInstance } from "../../ports/ring.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { RingPusher } from "./ring-pusher.ts";

type Behaviour = (streams: readonly PushStream[], attempt: number) => Promise<void>;

const STREAMS = Array.from({ length: 20 }, (_, at) => pushStream({ n: `${at}` }, [[1n, "x"]]));

/**
 * Starts pushing STREAMS with three replicas each. `behaviours` maps each ingester's ID to how it
 * responds. The returned `outcome()` is "stored", an error text, or undefined while pending.
 */
async function startPush(behaviours: Readonly<Record<string, Behaviour>>) {
  const clock = new SimClock();
  const store = new MemoryRingStore();
  const random = new Random(1);
  const heartbeatSeconds = Math.floor(clock.nowMs() / 1000);
  const instances = Object.keys(behaviours).map((id): [string, RingInstance] => [
    id,
    {
      id,
      address: id,
      zone: "",
      state: "ACTIVE",
      heartbeatSeconds,
      registeredSeconds: 0,
      tokens: Array.from({ length: 32 }, () => random.int(0, 2 ** 32)).sort((a, b) => a - b),
    },
  ]);
  await store.update("ring", () => new Map(instances));
  const ring = new StoredRing({ store, key: "ring", clock, settings: DEFAULT_RING });
  const acceptedByIngester = new Map<string, PushStream[]>();
  const attempts = new Map<string, number>();
  const pusher = new RingPusher({
    ring,
    clock,
    meter: NOOP_METER,
    retryMs: 5000,
    getPusher: ({ id }) => ({
      push: async (_, streams) => {
        attempts.set(id, (attempts.get(id) ?? 0) + 1);
        await behaviours[id]!(streams, attempts.get(id)!);
        acceptedByIngester.set(id, [...(acceptedByIngester.get(id) ?? []), ...streams]);
      },
    }),
  });
  let outcome: string | undefined;
  const push = pusher.push(SINGLE_TENANT, STREAMS).then(
    () => (outcome = "stored"),
    (error) => (outcome = `${error.name} ${error.status ?? ""} ${error.message}`),
  );
  await clock.advance(0);
  return { clock, acceptedByIngester, push, pusher, attempts, outcome: () => outcome };
}

const accepts: Behaviour = async () => {};
const hangs: Behaviour = () => new Promise(() => {});
const rejects: Behaviour = async () => {
  throw new BadRequest("too old", { status: 400, entries: 3 });
};
const isDown: Behaviour = async () => {
  throw new Unavailable("connection refused");
};

test("each stream goes to three ingesters", async () => {
  const { acceptedByIngester, outcome } = await startPush({
    a: accepts,
    b: accepts,
    c: accepts,
    d: accepts,
    e: accepts,
  });
  assert.equal(outcome(), "stored");
  const counts = new Map<string, number>();
  for (const streams of acceptedByIngester.values())
    for (const { labelText } of streams) counts.set(labelText, (counts.get(labelText) ?? 0) + 1);
  assert.deepEqual([...new Set(counts.values())], [3]);
  assert.equal(counts.size, STREAMS.length);
  assert.equal(acceptedByIngester.size, 5);
});

test("a push succeeds when two of three replicas accept it", async () => {
  for (const third of [hangs, rejects, isDown])
    assert.equal((await startPush({ a: accepts, b: third, c: accepts })).outcome(), "stored");
});

test("a push fails when two of three replicas reject it", async () => {
  const { outcome } = await startPush({ a: rejects, b: accepts, c: rejects });
  assert.equal(outcome(), "BadRequest 400 too old");
});

test("an unreachable ingester is retried until the timeout", async () => {
  const recovers: Behaviour = async (_, attempt) => {
    if (attempt < 4) throw new Unavailable("connection refused");
  };
  const { clock, outcome, acceptedByIngester } = await startPush({
    a: accepts,
    b: isDown,
    c: recovers,
  });
  assert.equal(outcome(), undefined);
  await clock.advance(1000);
  assert.equal(outcome(), "stored");
  assert.deepEqual(
    [acceptedByIngester.get("c")!.length, acceptedByIngester.has("b")],
    [STREAMS.length, false],
  );
  const outage = await startPush({ a: accepts, b: isDown, c: isDown });
  await outage.clock.advance(5000);
  assert.equal(outage.outcome(), "Unavailable  connection refused");
});

test("a hung ingester is skipped once its backlog is full, until it recovers", async () => {
  let resume = () => {};
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const { pusher, attempts, clock } = await startPush({ a: accepts, b: accepts, c: () => resumed });
  const large = [pushStream({ n: "large" }, [[1n, "x".repeat(1 << 20)]])];
  for (let count = 0; count < 100; count++) await pusher.push(SINGLE_TENANT, large);
  // Both counts include the push of `startPush`. Ingester c gets 16 more, whose copies fill its
  // backlog.
  assert.deepEqual([attempts.get("a"), attempts.get("c")], [101, 17]);
  resume();
  await clock.advance(0);
  await pusher.push(SINGLE_TENANT, large);
  assert.equal(attempts.get("c"), 18);
});

test("a backlog of short lines counts their labels, streams and calls", async () => {
  const countSent = async (streams: readonly PushStream[]) => {
    const { pusher, attempts } = await startPush({ a: accepts, b: accepts, c: hangs });
    for (let count = 0; count < 2500; count++) await pusher.push(SINGLE_TENANT, streams);
    return attempts.get("c")!;
  };
  const ofOneLine = await countSent(STREAMS.slice(0, 1));
  assert.ok(ofOneLine > 1000 && ofOneLine < 2100, `${ofOneLine}`);
  assert.ok((await countSent(STREAMS)) < 0.75 * ofOneLine);
  assert.ok(
    (await countSent([pushStream({ n: "x".repeat(10_000) }, [[1n, "x"]])])) < ofOneLine / 2,
  );
});
