/**
 * Tests retries, throttling, timeouts and the circuit breaker for object store requests.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt, StoreUnreachable, Unavailable } from "../../model/errors.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { Attempt } from "./driver.ts";
import { CHECKSUM_MISMATCH, NO_RESPONSE, RemoteFailure } from "./failure.ts";
import { Retrier, toStoreError } from "./retry.ts";

const LOCATION = { bucket: "logs", key: "fake/a" };
const POLICY = {
  maxConcurrentRequests: 4,
  minDelayMs: 100,
  maxDelayMs: 3000,
  maxAttempts: 5,
  timeouts: { stallTimeoutMs: 10_000, totalMs: 60_000 },
};

/** Creates a Retrier on a simulated clock, and records its attempts. */
function setup(policy: Partial<typeof POLICY> = {}) {
  const clock = new SimClock();
  const attempts: { timeMs: number; status: number }[] = [];
  const retrier = new Retrier({
    clock,
    random: new Random(1),
    policy: { ...POLICY, ...policy },
    observe: (_, status) => attempts.push({ timeMs: Math.round(clock.ticksMs()), status }),
  });
  const advanceUntilDone = async <T>(work: Promise<T>, stepMs = 10): Promise<T> => {
    let done = false;
    const end = work.finally(() => {
      done = true;
    });
    // This prevents an unhandled rejection while the clock advances.
    end.catch(() => undefined);
    while (!done) await clock.advance(stepMs);
    return end;
  };
  const call = <T>(request: (attempt: Attempt) => Promise<T>, signal?: AbortSignal) =>
    retrier.call("get", LOCATION, request, { signal });
  return { clock, retrier, call, advanceUntilDone, attempts };
}

const slowDown = () => new RemoteFailure("SlowDown", 503, "Please reduce your request rate.");

test("call() retries with exponential backoff and jitter", async () => {
  const { call, advanceUntilDone, attempts } = setup();
  const result = await advanceUntilDone(
    call(async ({ number }) => {
      if (number < 5) throw new RemoteFailure("InternalError", 500);
      return number;
    }),
  );
  assert.equal(result, 5);
  assert.deepEqual(
    attempts.map(({ status }) => status),
    [500, 500, 500, 500, 200],
  );
  const pauses = attempts.slice(1).map(({ timeMs }, index) => timeMs - attempts[index]!.timeMs);
  for (const [index, pause] of pauses.entries()) {
    const fullMs = 100 * 2 ** index;
    // Jitter removes up to half of the delay. The extra 10 ms allow for one clock step.
    assert.ok(pause >= fullMs / 2 && pause <= fullMs + 10, `pause ${index} of ${pause} ms`);
  }
});

test("call() stops after maxAttempts attempts, and does not retry permanent errors", async () => {
  const countAttempts = async (code: string, status: number) => {
    const { call, advanceUntilDone, attempts } = setup();
    const failure = new RemoteFailure(code, status);
    await assert.rejects(advanceUntilDone(call(async () => Promise.reject(failure))), failure);
    return attempts.length;
  };
  assert.equal(await countAttempts("InternalError", 500), 5);
  assert.equal(await countAttempts("ECONNRESET", NO_RESPONSE), 5);
  assert.equal(await countAttempts("RequestTimeTooSkewed", 403), 5);
  assert.equal(await countAttempts("ExpiredToken", 400), 5);
  assert.equal(await countAttempts("AccessDenied", 403), 1);
  assert.equal(await countAttempts("NoSuchKey", 404), 1);
  assert.equal(await countAttempts("PreconditionFailed", 412), 1);
});

test("call() retries SlowDown responses and lowers the rate of the prefix", async () => {
  const { retrier, clock, advanceUntilDone } = setup({ maxConcurrentRequests: 100 });
  const random = new Random(7);
  const times: number[] = [];
  const request = async () => {
    times.push(clock.ticksMs());
    if (random.int(0, 10) < 3) throw slowDown();
  };
  // The offered load is 1,000 requests per second.
  const work = Array.from({ length: 800 }, async (_, index) => {
    await clock.sleep(index);
    await retrier.call("get", LOCATION, request);
  });
  await advanceUntilDone(Promise.all(work));
  const inSecond = (second: number) =>
    times.filter((ms) => ms >= 1000 * second && ms < 1000 * (second + 1)).length;
  assert.ok(inSecond(0) > 150, `${inSecond(0)} requests in the first second`);
  assert.ok(inSecond(5) < inSecond(0) / 2, `${inSecond(5)} requests in the sixth second`);
  assert.ok(retrier.rateLimiter.getRate("logs/fake") < 150);
  assert.equal(retrier.rateLimiter.getRate("logs/other"), Number.POSITIVE_INFINITY);
});

test("the rate limit of a prefix is lifted after a time without SlowDown", async () => {
  const { retrier, clock, call, advanceUntilDone } = setup();
  await advanceUntilDone(
    call(async ({ number }) => (number === 1 ? Promise.reject(slowDown()) : number)),
  );
  assert.ok(Number.isFinite(retrier.rateLimiter.getRate("logs/fake")));
  await clock.advance(600_000);
  await advanceUntilDone(call(async () => undefined));
  assert.equal(retrier.rateLimiter.getRate("logs/fake"), Number.POSITIVE_INFINITY);
});

test("call() times out on a silent server but not on a slow one", async () => {
  const { clock, call, advanceUntilDone, attempts } = setup({ maxAttempts: 2 });
  await assert.rejects(
    advanceUntilDone(
      call(() => new Promise(() => {})),
      1000,
    ),
    { code: "Timeout" },
  );
  assert.deepEqual(
    attempts.map(({ status }) => status),
    [NO_RESPONSE, NO_RESPONSE],
  );
  const slow = async ({ progress }: Attempt) => {
    for (let second = 0; second < 30; second++) {
      await clock.sleep(1000);
      progress();
    }
    return "whole";
  };
  assert.equal(await advanceUntilDone(call(slow), 1000), "whole");
});

test("call() aborts during a request and during backoff", async () => {
  const { clock, call, advanceUntilDone } = setup();
  const stop = new AbortController();
  const work = call(() => new Promise(() => {}), stop.signal);
  const pausing = call(async () => Promise.reject(new RemoteFailure("x", 500)), stop.signal);
  const reason = new Error("enough");
  void clock.sleep(120).then(() => stop.abort(reason));
  await Promise.all([
    assert.rejects(advanceUntilDone(work), reason),
    assert.rejects(advanceUntilDone(pausing), reason),
  ]);
});

test("call() limits concurrent requests", async () => {
  const { clock, retrier, advanceUntilDone } = setup();
  let active = 0;
  let peak = 0;
  const request = async () => {
    peak = Math.max(peak, ++active);
    await clock.sleep(10);
    active--;
  };
  const calls = Array.from({ length: 40 }, () => retrier.call("list", LOCATION, request));
  await advanceUntilDone(Promise.all(calls));
  assert.equal(peak, 4);
});

/**
 * Returns a function that makes a fail-fast call and resolves to `[result, duration in ms]`. The
 * result is "unreachable" if the circuit breaker rejected the call.
 */
function createFailFastCall(setup: ReturnType<typeof setupWithManyRetries>) {
  return async (request: (attempt: Attempt) => Promise<string>, stepMs?: number) => {
    const startMs = setup.clock.ticksMs();
    const options = { failFast: true };
    const call = setup.retrier.call("get", LOCATION, request, options);
    const result = await setup.advanceUntilDone(call, stepMs).catch((error: unknown) => {
      assert.ok(error instanceof StoreUnreachable, String(error));
      return "unreachable";
    });
    return [result, setup.clock.ticksMs() - startMs] as const;
  };
}
const setupWithManyRetries = () => setup({ maxAttempts: 20 });

/**
 * The ways in which a service can be down. `failsWithinMs` is the time within which the first call must
 * fail.
 */
const OUTAGES: Record<string, { failingRequest: () => Promise<never>; failsWithinMs: number }> = {
  refuses: {
    failingRequest: async () => Promise.reject(new RemoteFailure("ECONNREFUSED", NO_RESPONSE)),
    failsWithinMs: 3000,
  },
  hangs: { failingRequest: () => new Promise(() => {}), failsWithinMs: 5100 },
  "says 503": { failingRequest: async () => Promise.reject(slowDown()), failsWithinMs: 5100 },
  "says 500": {
    failingRequest: async () => Promise.reject(new RemoteFailure("InternalError", 500)),
    failsWithinMs: 3000,
  },
};
for (const [behavior, { failingRequest, failsWithinMs }] of Object.entries(OUTAGES)) {
  test(`the circuit breaker opens when the service ${behavior}, fails fast, and closes on recovery`, async () => {
    const fixture = setupWithManyRetries();
    const failFastCall = createFailFastCall(fixture);
    // Even an instant call takes one 10 ms clock step.
    assert.deepEqual(await failFastCall(async () => "healthy"), ["healthy", 10]);
    const [firstResult, firstMs] = await failFastCall(failingRequest);
    assert.ok(
      firstResult === "unreachable" && firstMs <= failsWithinMs,
      `${firstResult} ${firstMs}`,
    );
    const next = await Promise.all([
      failFastCall(failingRequest),
      failFastCall(failingRequest),
      failFastCall(failingRequest),
    ]);
    // The open breaker waits at most 500 ms for its probe. The rest allows for clock steps.
    for (const [result, ms] of next)
      assert.ok(result === "unreachable" && ms <= 520, `${result} ${ms}`);
    // The next probe is allowed after a second.
    await fixture.clock.advance(1000);
    const recovered = await Promise.all([1, 2, 3].map(() => failFastCall(async () => "back")));
    assert.deepEqual(
      recovered.map(([result]) => result),
      ["back", "back", "back"],
    );
  });
}

test("a fail-fast call keeps waiting while any request makes progress", async () => {
  const fixture = setupWithManyRetries();
  const failFastCall = createFailFastCall(fixture);
  const { clock } = fixture;
  const slow = async ({ progress }: Attempt) => {
    for (let second = 0; second < 20; second++) {
      await clock.sleep(1000);
      progress();
    }
    return "whole";
  };
  // Alone, this request would open the breaker after five seconds of silence.
  const late = async () => {
    await clock.sleep(9000);
    return "late";
  };
  const [[whole], [other]] = await Promise.all([
    failFastCall(slow, 1000),
    failFastCall(late, 1000),
  ]);
  assert.deepEqual([whole, other], ["whole", "late"]);
});

test("toStoreError() names the key, bucket, code and status", () => {
  const { message, name } = toStoreError(slowDown(), "get", LOCATION) as Error;
  assert.equal(name, "Unavailable");
  assert.equal(
    message,
    "get fake/a in bucket logs: SlowDown: Please reduce your request rate. (status 503)",
  );
  assert.ok(
    toStoreError(new RemoteFailure("ECONNRESET", NO_RESPONSE), "put", LOCATION) instanceof
      Unavailable,
  );
  assert.ok(
    toStoreError(new RemoteFailure(CHECKSUM_MISMATCH, NO_RESPONSE, "x"), "get", LOCATION) instanceof
      Corrupt,
  );
});
