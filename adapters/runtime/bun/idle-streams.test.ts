/** Bun's engine keeps the variables of a finished generator, and stale ones of a suspended generator. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { singleMessage } from "../../../core/cluster/rpc/call.ts";
import { withLastingStreams } from "../../../core/cluster/rpc/lasting/peer.ts";
import { serveLastingStreams } from "../../../core/cluster/rpc/lasting/server.ts";
import { portableCodecs as codecs } from "../../../core/lib/compress/codecs.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { SimClock, settle } from "../../../core/sim/clock.ts";
import { SimRpc } from "../../../core/sim/rpc.ts";
import { collectGarbage } from "./gc.ts";

const CALLS = 16;

test("idle streams do not keep the state of their last calls", async () => {
  const states: WeakRef<object>[] = [];
  const handlers: RpcHandlers = {
    "/a.B/Read": {
      async *stream() {
        const state = { bytes: new Uint8Array(1) };
        states.push(new WeakRef(state));
        yield state.bytes;
        yield state.bytes;
      },
    },
  };
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  const deps = { clock, codecs, maxRequestBytes: 1024, stopping: new AbortController().signal };
  net.listen("member", { ...handlers, ...serveLastingStreams(handlers, deps) });
  const peer = withLastingStreams(net.dialer("caller"), { ...deps, compresses: false }).connect(
    "member",
  );
  const read = () => Array.fromAsync(peer.stream("/a.B/Read", singleMessage(new Uint8Array(1))));
  // The first call probes for lasting streams.
  await read();
  await settle();
  await Promise.all(Array.from({ length: CALLS }, read));
  await setTimeout(0);
  collectGarbage(true);
  // The collector may take a stale word on the stack for a reference.
  const kept = states.filter((state) => state.deref() !== undefined).length;
  assert.ok(kept < CALLS / 2, `${kept} of ${CALLS} calls are kept`);
  peer.close();
});
