/** Tests the simulated network against the RPC contract, and its link states. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rpcContract } from "../ports/rpc.contract.ts";
import { RPC_CODES } from "../ports/rpc.ts";
import { SimClock } from "./clock.ts";
import { type LinkState, SimRpc } from "./rpc.ts";

rpcContract("sim rpc", async () => {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  let listeners = 0;
  return {
    ...net.dialer("caller"),
    listen: async (handlers) => net.listen(`member-${listeners++}:9095`, handlers),
    advanceTime: (ms) => clock.advance(ms),
    close: async () => {},
  };
});

const EMPTY = new Uint8Array(0);

test("a silent link holds a call until its deadline, and a healed one lets it through", async () => {
  const clock = new SimClock();
  let state: LinkState = "silent";
  const net = new SimRpc({ clock, link: () => state, delayMs: () => 10 });
  net.listen("b:1", { "/x.Y/Z": { unary: async () => EMPTY } });
  const peer = net.dialer("a:1").connect("b:1");
  const late = assert.rejects(peer.unary("/x.Y/Z", EMPTY, { timeoutMs: 5000 }), {
    code: RPC_CODES.deadlineExceeded,
  });
  await clock.advance(5000);
  await late;
  const healed = peer.unary("/x.Y/Z", EMPTY, { timeoutMs: 5000 });
  await clock.advance(1000);
  state = "open";
  await clock.advance(1000);
  assert.equal((await healed).length, 0);
  state = "refused";
  const refused = assert.rejects(peer.unary("/x.Y/Z", EMPTY), { code: RPC_CODES.unavailable });
  await clock.advance(100);
  await refused;
});

test("a killed process opens no connection, and its successor does", async () => {
  const net = new SimRpc({ clock: new SimClock() });
  net.listen("b:1", { "/x.Y/Z": { unary: async () => EMPTY } });
  const killed = net.dialer("a:1");
  net.crash("a:1");
  const successor = net.dialer("a:1");
  await assert.rejects(killed.connect("b:1").unary("/x.Y/Z", EMPTY), {
    code: RPC_CODES.unavailable,
  });
  assert.equal((await successor.connect("b:1").unary("/x.Y/Z", EMPTY)).length, 0);
});
