import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { type LinkState, SimRpc } from "../../sim/rpc.ts";
import { handleUnary } from "./call.ts";
import { HEALTH } from "./methods.ts";
import { PeerPool, POOL_CHECKS } from "./peer-pool.ts";

/** Returns whether the pool keeps a connection whose link is in this state from a check's start on. */
async function keepsConnection(state: LinkState, durationMs: number): Promise<boolean> {
  const clock = new SimClock();
  let link = state;
  const net = new SimRpc({ clock, link: () => link });
  net.listen(
    "member",
    handleUnary(HEALTH.check, async () => ({ status: 1 })),
  );
  const pool = new PeerPool({ dialer: net.dialer("caller"), clock, ...POOL_CHECKS });
  const peer = pool.getPeer("member");
  const stop = new AbortController();
  const running = pool.run(stop.signal);
  await clock.advance(POOL_CHECKS.checkIntervalMs + durationMs);
  link = "open";
  await clock.advance(2 * POOL_CHECKS.checkTimeoutMs);
  const isKept = pool.getPeer("member") === peer;
  stop.abort();
  await running;
  return isKept;
}

test("a member that pauses for some seconds keeps its connection and its calls", async () => {
  assert.equal(await keepsConnection("silent", 6000), true);
});

test("a member that stays silent, or refuses the checks, is disconnected", async () => {
  assert.equal(await keepsConnection("silent", 12_000), false);
  assert.equal(await keepsConnection("refused", 100), false);
});
