/** Time stands still in these tests but for `run`, which moves it until the work is done. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt, StoreUnreachable, Unavailable } from "../../model/errors.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { Caller, explain } from "./caller.ts";
import { DAMAGED, NO_ANSWER, RemoteFailure } from "./failure.ts";
import type { Attempt } from "./wire.ts";

const PLACE = { bucket: "logs", key: "fake/a" };
const POLICY = {
  requestsMax: 4,
  delayMinMs: 100,
  delayMaxMs: 3000,
  triesMax: 5,
  patience: { silenceMs: 10_000, totalMs: 60_000 },
};

function given(policy: Partial<typeof POLICY> = {}) {
  const clock = new SimClock();
  const seen: [number, number][] = [];
  const caller = new Caller({
    clock,
    random: new Random(1),
    policy: { ...POLICY, ...policy },
    observe: (_, status) => seen.push([Math.round(clock.ticksMs()), status]),
  });
  const run = async <T>(work: Promise<T>, stepMs = 10): Promise<T> => {
    let done = false;
    const end = work.finally(() => {
      done = true;
    });
    end.catch(() => undefined);
    while (!done) await clock.advance(stepMs);
    return end;
  };
  const call = <T>(request: (attempt: Attempt) => Promise<T>, signal?: AbortSignal) =>
    caller.call("get", PLACE, request, { signal });
  return { clock, caller, call, run, seen };
}

const slowDown = () => new RemoteFailure("SlowDown", 503, "Please reduce your request rate.");

test("call() tries again after pauses that double, with jitter", async () => {
  const { call, run, seen } = given();
  const result = await run(
    call(async ({ number }) => {
      if (number < 5) throw new RemoteFailure("InternalError", 500);
      return number;
    }),
  );
  assert.equal(result, 5);
  assert.deepEqual(
    seen.map(([, status]) => status),
    [500, 500, 500, 500, 200],
  );
  const pauses = seen.slice(1).map(([ms], index) => ms - seen[index]![0]);
  for (const [index, pause] of pauses.entries()) {
    const fullMs = 100 * 2 ** index;
    assert.ok(pause >= fullMs / 2 && pause <= fullMs + 10, `pause ${index} of ${pause} ms`);
  }
});

test("call() gives up after so many tries, and at once where no try helps", async () => {
  const tries = async (code: string, status: number) => {
    const { call, run, seen } = given();
    const failure = new RemoteFailure(code, status);
    await assert.rejects(run(call(async () => Promise.reject(failure))), failure);
    return seen.length;
  };
  assert.equal(await tries("InternalError", 500), 5);
  assert.equal(await tries("ECONNRESET", NO_ANSWER), 5);
  assert.equal(await tries("RequestTimeTooSkewed", 403), 5);
  assert.equal(await tries("ExpiredToken", 400), 5);
  assert.equal(await tries("AccessDenied", 403), 1);
  assert.equal(await tries("NoSuchKey", 404), 1);
  assert.equal(await tries("PreconditionFailed", 412), 1);
});

test("call() bears many a SlowDown, and the rate of the prefix falls", async () => {
  const { caller, clock, run } = given({ requestsMax: 100 });
  const random = new Random(7);
  const times: number[] = [];
  const request = async () => {
    times.push(clock.ticksMs());
    if (random.int(0, 10) < 3) throw slowDown();
  };
  // They would like to go at a thousand a second.
  const work = Array.from({ length: 800 }, async (_, index) => {
    await clock.sleep(index);
    await caller.call("get", PLACE, request);
  });
  await run(Promise.all(work));
  const inSecond = (second: number) =>
    times.filter((ms) => ms >= 1000 * second && ms < 1000 * (second + 1)).length;
  assert.ok(inSecond(0) > 150, `${inSecond(0)} requests in the first second`);
  assert.ok(inSecond(5) < inSecond(0) / 2, `${inSecond(5)} requests in the sixth second`);
  assert.ok(caller.pace.rateOf("logs/fake") < 150);
  assert.equal(caller.pace.rateOf("logs/other"), Number.POSITIVE_INFINITY);
});

test("a prefix without SlowDown is free again in time", async () => {
  const { caller, clock, call, run } = given();
  await run(call(async ({ number }) => (number === 1 ? Promise.reject(slowDown()) : number)));
  assert.ok(Number.isFinite(caller.pace.rateOf("logs/fake")));
  await clock.advance(600_000);
  await run(call(async () => undefined));
  assert.equal(caller.pace.rateOf("logs/fake"), Number.POSITIVE_INFINITY);
});

test("call() leaves a silent server, and stays with one that sends slowly", async () => {
  const { clock, call, run, seen } = given({ triesMax: 2 });
  await assert.rejects(
    run(
      call(() => new Promise(() => {})),
      1000,
    ),
    { code: "Timeout" },
  );
  assert.deepEqual(
    seen.map(([, status]) => status),
    [NO_ANSWER, NO_ANSWER],
  );
  const slow = async ({ progress }: Attempt) => {
    for (let second = 0; second < 30; second++) {
      await clock.sleep(1000);
      progress();
    }
    return "whole";
  };
  assert.equal(await run(call(slow), 1000), "whole");
});

test("call() ends with its signal, waiting or not", async () => {
  const { clock, call, run } = given();
  const stop = new AbortController();
  const work = call(() => new Promise(() => {}), stop.signal);
  const pausing = call(async () => Promise.reject(new RemoteFailure("x", 500)), stop.signal);
  const reason = new Error("enough");
  void clock.sleep(120).then(() => stop.abort(reason));
  await Promise.all([assert.rejects(run(work), reason), assert.rejects(run(pausing), reason)]);
});

test("call() lets so many through at once", async () => {
  const { clock, caller, run } = given();
  let inside = 0;
  let most = 0;
  const request = async () => {
    most = Math.max(most, ++inside);
    await clock.sleep(10);
    inside--;
  };
  const calls = Array.from({ length: 40 }, () => caller.call("list", PLACE, request));
  await run(Promise.all(calls));
  assert.equal(most, 4);
});

/** Calls that answer a query: how they end, and how long they take. */
function impatient(given: ReturnType<typeof givenPatient>) {
  return async (request: (attempt: Attempt) => Promise<string>, stepMs?: number) => {
    const startMs = given.clock.ticksMs();
    const how = { impatient: true };
    const call = given.caller.call("get", PLACE, request, how);
    const result = await given.run(call, stepMs).catch((error: unknown) => {
      assert.ok(error instanceof StoreUnreachable, String(error));
      return "away";
    });
    return [result, given.clock.ticksMs() - startMs] as const;
  };
}
const givenPatient = () => given({ triesMax: 20 });

const TROUBLES: Record<string, { trouble: () => Promise<never>; firstMs: number }> = {
  refuses: {
    trouble: async () => Promise.reject(new RemoteFailure("ECONNREFUSED", NO_ANSWER)),
    firstMs: 3000,
  },
  hangs: { trouble: () => new Promise(() => {}), firstMs: 5100 },
  "says 503": { trouble: async () => Promise.reject(slowDown()), firstMs: 5100 },
  "says 500": {
    trouble: async () => Promise.reject(new RemoteFailure("InternalError", 500)),
    firstMs: 3000,
  },
};
for (const [what, { trouble, firstMs }] of Object.entries(TROUBLES)) {
  test(`who is impatient leaves a service that ${what}, hears the next time at once, and sees it come back`, async () => {
    const parts = givenPatient();
    const ask = impatient(parts);
    assert.deepEqual(await ask(async () => "well"), ["well", 10]);
    const first = await ask(trouble);
    assert.ok(first[0] === "away" && first[1] <= firstMs, `${first}`);
    const next = await Promise.all([ask(trouble), ask(trouble), ask(trouble)]);
    for (const [result, ms] of next) assert.ok(result === "away" && ms <= 520, `${result} ${ms}`);
    await parts.clock.advance(1000);
    const back = await Promise.all([1, 2, 3].map(() => ask(async () => "back")));
    assert.deepEqual(
      back.map(([result]) => result),
      ["back", "back", "back"],
    );
  });
}

test("who is impatient stays with a service that answers others, or sends slowly", async () => {
  const parts = givenPatient();
  const ask = impatient(parts);
  const { clock } = parts;
  const slow = async ({ progress }: Attempt) => {
    for (let second = 0; second < 20; second++) {
      await clock.sleep(1000);
      progress();
    }
    return "whole";
  };
  const late = async () => {
    await clock.sleep(9000);
    return "late";
  };
  const [[whole], [other]] = await Promise.all([ask(slow, 1000), ask(late, 1000)]);
  assert.deepEqual([whole, other], ["whole", "late"]);
});

test("explain() names key, bucket, code and status", () => {
  const { message, name } = explain(slowDown(), "get", PLACE) as Error;
  assert.equal(name, "Unavailable");
  assert.equal(
    message,
    "get fake/a in bucket logs: SlowDown: Please reduce your request rate. (status 503)",
  );
  assert.ok(
    explain(new RemoteFailure("ECONNRESET", NO_ANSWER), "put", PLACE) instanceof Unavailable,
  );
  assert.ok(explain(new RemoteFailure(DAMAGED, NO_ANSWER, "x"), "get", PLACE) instanceof Corrupt);
});
