/** The queue of a frontend without a scheduler: queriers connect to the frontend itself. */

import { handleBidiStream } from "../../cluster/rpc/call.ts";
import { FRONTEND } from "../../cluster/rpc/methods.ts";
import { FRONTEND_TO_QUERIER_TYPE, type QUERIER_TO_FRONTEND } from "../../cluster/rpc/scheduler.ts";
import type { MessageOf } from "../../lib/bytes/proto-message.ts";
import { Unavailable } from "../../model/errors.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { HttpRequestInit } from "../frontend/http-messages.ts";
import { createQueueFullError, parseQueuePath, type Queriers } from "../frontend/queriers.ts";
import { type QueueLimits, RequestQueue } from "./request-queue.ts";

/**
 * Asks a querier for its ID. The dummy HTTP request is for queriers that do not know this message
 * type and run it as a query.
 */
const GET_ID = {
  type: FRONTEND_TO_QUERIER_TYPE.id,
  httpRequest: { method: "GET", url: "/invalid_request_sent_by_frontend" },
};

export class LocalQueue implements Queriers {
  readonly #queue: RequestQueue<
    { httpRequest: HttpRequestInit },
    MessageOf<typeof QUERIER_TO_FRONTEND>
  >;

  constructor(limits: QueueLimits) {
    this.#queue = new RequestQueue(limits);
  }

  get isReady(): boolean {
    return this.#queue.connections > 0;
  }

  handlers(): RpcHandlers {
    const queue = this.#queue;
    return {
      ...handleBidiStream(FRONTEND.process, async function* (messages, { signal }) {
        yield GET_ID;
        const first = await messages.next();
        if (!first.done) yield* queue.serve(first.value.clientID, messages, signal);
      }),
      ...queue.shutdownHandler(FRONTEND.querierLeaves),
    };
  }

  async sendRequest(tenant: string, httpRequest: HttpRequestInit, signal: AbortSignal) {
    signal.throwIfAborted();
    if (this.#queue.isFull(tenant)) throw createQueueFullError("max_outstanding_per_tenant");
    const path = [tenant, ...parseQueuePath(httpRequest)] as const;
    const reply = await this.#queue.send(path, () => ({ httpRequest }), signal);
    if (reply?.httpResponse !== undefined) return reply.httpResponse;
    signal.throwIfAborted();
    throw new Unavailable("the querier disconnected while running the query");
  }
}
