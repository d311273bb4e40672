/**
 * Replays messages recorded from Loki's frontends, and checks that the scheduler sends queriers the
 * same messages as Loki's did.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_VERSIONS, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import { callBidiStream } from "../../cluster/rpc/call.ts";
import { SCHEDULER } from "../../cluster/rpc/methods.ts";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { FRONTEND_TO_SCHEDULER_TYPE } from "../../cluster/rpc/scheduler.ts";
import { AsyncQueue } from "../../lib/concurrency/async-queue.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimRpc } from "../../sim/rpc.ts";
import { Scheduler } from "./scheduler.ts";

const { frontendLoop, querierLoop } = SCHEDULER;
type Dispatched = ReturnType<typeof querierLoop.response.decode>;

/** Removes the queue time, which varies. */
function withoutQueueTime({ httpRequest, queryRequest, ...rest }: Dispatched): unknown {
  const isTime = (name: string) => name === "X-Query-Queue-Time";
  return {
    ...rest,
    http: httpRequest && {
      ...httpRequest,
      headers: httpRequest.headers.filter((header) => !isTime(header!.key)),
    },
    typed: queryRequest && {
      ...queryRequest,
      metadata: Object.fromEntries(
        Object.entries(queryRequest.metadata).filter(([name]) => !isTime(name)),
      ),
    },
  };
}

for (const version of RECORDED_VERSIONS) {
  test(`the scheduler forwards the same messages as Loki ${version}`, async () => {
    const clock = new SimClock();
    const net = new SimRpc({ clock });
    const dialer = net.dialer("test");
    const frontends = new PeerPool({ dialer, clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
    const limits = { maxQueuedRequests: 1000, getMaxQueriers: () => 0 };
    net.listen(
      "scheduler",
      new Scheduler({ limits, clock, logger: NOOP_LOGGER, frontends }).handlers(),
    );
    const peer = dialer.connect("scheduler");

    const ready = new AsyncQueue<{ querierID?: string }>();
    ready.put({ querierID: "querier" });
    const requests = callBidiStream(peer, querierLoop, ready);
    const calls = recordedCalls(version);
    const recordedById = new Map<bigint, unknown>();
    for (const { path, messages } of calls) {
      if (path !== querierLoop.path) continue;
      for (const { bytes } of messages.filter(({ by }) => by === "server")) {
        const dispatched = querierLoop.response.decode(bytes);
        recordedById.set(dispatched.queryID, withoutQueueTime(dispatched));
      }
    }
    let compared = 0;
    for (const { path, messages } of calls) {
      if (path !== frontendLoop.path) continue;
      const outgoing = new AsyncQueue<ReturnType<typeof frontendLoop.request.decode>>();
      const responses = callBidiStream(peer, frontendLoop, outgoing);
      for (const { by, bytes } of messages) {
        if (by === "server") continue;
        const message = frontendLoop.request.decode(bytes);
        outgoing.put(message);
        assert.equal((await responses.next()).value?.status, 0);
        if (message.type !== FRONTEND_TO_SCHEDULER_TYPE.enqueue) continue;
        const { value } = await requests.next();
        const recorded = recordedById.get(message.queryID);
        if (recorded !== undefined) {
          assert.deepEqual(withoutQueueTime(value!), recorded);
          compared++;
        }
        // An empty message asks the scheduler for the next request.
        ready.put({});
      }
      outgoing.end();
    }
    assert.ok(compared > 100, `${compared} queries compared`);
  });
}
