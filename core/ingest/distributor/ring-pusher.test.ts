/** Replicas of a push: who gets which streams, when it is answered, and with what. */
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

type Answer = (streams: readonly PushStream[], attempt: number) => Promise<void>;

const STREAMS = Array.from({ length: 20 }, (_, at) => pushStream({ n: `${at}` }, [[1n, "x"]]));

async function given(answers: Readonly<Record<string, Answer>>) {
  const clock = new SimClock();
  const store = new MemoryRingStore();
  const random = new Random(1);
  const heartbeatSeconds = Math.floor(clock.nowMs() / 1000);
  const instances = Object.keys(answers).map((id): [string, RingInstance] => [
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
  const got = new Map<string, PushStream[]>();
  const attempts = new Map<string, number>();
  const pusher = new RingPusher({
    ring,
    clock,
    meter: NOOP_METER,
    retryMs: 5000,
    pusherAt: ({ id }) => ({
      push: async (_, streams) => {
        attempts.set(id, (attempts.get(id) ?? 0) + 1);
        await answers[id]!(streams, attempts.get(id)!);
        got.set(id, [...(got.get(id) ?? []), ...streams]);
      },
    }),
  });
  let outcome: string | undefined;
  const push = pusher.push(SINGLE_TENANT, STREAMS).then(
    () => (outcome = "stored"),
    (error) => (outcome = `${error.name} ${error.status ?? ""} ${error.message}`),
  );
  await clock.advance(0);
  return { clock, got, push, pusher, attempts, outcome: () => outcome };
}

const takes: Answer = async () => {};
const hangs: Answer = () => new Promise(() => {});
const refuses: Answer = async () => {
  throw new BadRequest("too old", { status: 400, entries: 3 });
};
const isGone: Answer = async () => {
  throw new Unavailable("connection refused");
};

test("each stream goes to three ingesters", async () => {
  const { got, outcome } = await given({ a: takes, b: takes, c: takes, d: takes, e: takes });
  assert.equal(outcome(), "stored");
  const counts = new Map<string, number>();
  for (const streams of got.values())
    for (const { labelText } of streams) counts.set(labelText, (counts.get(labelText) ?? 0) + 1);
  assert.deepEqual([...new Set(counts.values())], [3]);
  assert.equal(counts.size, STREAMS.length);
  assert.equal(got.size, 5);
});

test("two of three are enough, whatever the third does", async () => {
  for (const third of [hangs, refuses, isGone])
    assert.equal((await given({ a: takes, b: third, c: takes })).outcome(), "stored");
});

test("a refusal of two is the answer; one of them does not matter", async () => {
  const { outcome } = await given({ a: refuses, b: takes, c: refuses });
  assert.equal(outcome(), "BadRequest 400 too old");
});

test("who cannot be reached is tried again for as long as a push may take", async () => {
  const isBack: Answer = async (_, attempt) => {
    if (attempt < 4) throw new Unavailable("connection refused");
  };
  const { clock, outcome, got } = await given({ a: takes, b: isGone, c: isBack });
  assert.equal(outcome(), undefined);
  await clock.advance(1000);
  assert.equal(outcome(), "stored");
  assert.deepEqual([got.get("c")!.length, got.has("b")], [STREAMS.length, false]);
  const gone = await given({ a: takes, b: isGone, c: isGone });
  await gone.clock.advance(5000);
  assert.equal(gone.outcome(), "Unavailable  connection refused");
});

test("an ingester that hangs is not sent more than may wait, and gets lines again when it is back", async () => {
  let goOn = () => {};
  const back = new Promise<void>((resolve) => (goOn = resolve));
  const { pusher, attempts, clock } = await given({ a: takes, b: takes, c: () => back });
  const large = [pushStream({ n: "large" }, [[1n, "x".repeat(1 << 20)]])];
  for (let count = 0; count < 100; count++) await pusher.push(SINGLE_TENANT, large);
  assert.deepEqual([attempts.get("a"), attempts.get("c")], [101, 17]);
  goOn();
  await clock.advance(0);
  await pusher.push(SINGLE_TENANT, large);
  assert.equal(attempts.get("c"), 18);
});
