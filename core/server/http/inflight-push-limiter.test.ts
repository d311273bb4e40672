/** Tests how pushes in flight share their part of the memory budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { InflightPushLimiter } from "./inflight-push-limiter.ts";

const MB = 1 << 20;
const RETRYABLE = { status: 503, retryAfter: 1, message: /memory limit/ };

function setUp() {
  const clock = new SimClock();
  const budget = new MemoryBudget(64 * MB, { pushes: { guaranteedBytes: 8 * MB } });
  const memory = budget.holder("pushes");
  const limiter = new InflightPushLimiter({
    maxPushes: 100,
    maxBytes: 1024 * MB,
    memory,
    meter: NOOP_METER,
  });
  const receive = (bodyBytes: number, tenant?: string) => {
    const permit = limiter.acquire(clock, tenant);
    permit.reserveBody(bodyBytes);
    return permit;
  };
  return { clock, budget, receive };
}

test("queued bodies leave memory for decoding", () => {
  const { receive } = setUp();
  // Pushes are admitted until their bodies exceed half of the 64 MB, which the ninth does.
  for (let count = 0; count < 9; count++) receive(4 * MB);
  assert.throws(() => receive(4 * MB), RETRYABLE);
});

test("a push waits for memory, and is rejected if the pushes before it stall", async () => {
  const { clock, budget, receive } = setUp();
  const first = receive(MB);
  await first.reserveDecoded(60 * MB);
  const second = receive(MB);
  const secondDecoded = second.reserveDecoded(60 * MB);
  const third = receive(MB);
  const thirdRejected = assert.rejects(third.reserveDecoded(8 * MB), RETRYABLE);
  // The second push takes the freed memory and keeps it, so the third exceeds its 5-second wait.
  first.release();
  await clock.advance(6000);
  await secondDecoded;
  await thirdRejected;
  second.release();
  third.release();
  assert.equal(budget.usedBytes, 0);
});

test("a single push proceeds whatever queries hold, unless it could never fit", async () => {
  const { budget, receive } = setUp();
  // Queries take everything except the 8 MB that is guaranteed to pushes.
  budget
    .holder("queries")
    .createReservation()
    .reserve(56 * MB);
  const permit = receive(10 * MB);
  await permit.reserveDecoded(20 * MB);
  // Reservations add up, and 70 MB exceeds the whole budget.
  await assert.rejects(permit.reserveDecoded(50 * MB), { status: 413, message: /memory limit/ });
});

test("a tenant that fills the memory does not lock out the small pushes of others", async () => {
  const { budget, receive } = setUp();
  const flood = Array.from({ length: 33 }, () => receive(MB, "big"));
  await flood[1]!.reserveDecoded(31 * MB);
  assert.throws(() => receive(1, "big"), RETRYABLE);
  const small = receive(MB, "small");
  await small.reserveDecoded(MB);
  const large = receive(0, "large");
  assert.throws(() => large.reserveBody(4 * MB), RETRYABLE);
  for (const permit of [...flood, small, large]) permit.release();
  assert.deepEqual(budget.heldByTasks(), {});
});
