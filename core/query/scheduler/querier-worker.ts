/**
 * The querier's worker loop. It pulls requests from query schedulers, or directly from frontends,
 * and executes them against the querier's own HTTP API.
 */

import { callBidiStream, callUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { FRONTEND, SCHEDULER } from "../../cluster/rpc/methods.ts";
import type { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import {
  FRONTEND_TO_QUERIER_TYPE,
  type QUERIER_TO_FRONTEND,
  type QUERY_RESULT,
} from "../../cluster/rpc/scheduler.ts";
import type { MessageInit } from "../../lib/bytes/proto-message.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { AsyncQueue } from "../../lib/concurrency/async-queue.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { msToNs } from "../../model/time.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import {
  type Fetch,
  type HttpRequestMessage,
  type HttpResponseMessage,
  toFetchRequest,
  toResponseMessage,
} from "../frontend/http-messages.ts";
import { toHttpRequest, toProtobufResponse } from "../frontend/protobuf.ts";
import type { DiscoveryOptions } from "./connections.ts";
import { keepConnected } from "./connections.ts";

export interface WorkerOptions extends DiscoveryOptions {
  /** The kind of component that `addresses` resolves to. */
  readonly queue: "scheduler" | "frontend";
  /** Concurrent requests over all queues. Each queue gets at least one stream. */
  readonly concurrency: number;
  /** Identifies this querier. A queue treats all connections with the same ID as one querier. */
  readonly id: string;
  readonly fetch: Fetch;
  /** Connections to the schedulers or frontends from which requests are pulled. */
  readonly queues: PeerPool;
  /** Connections for delivering responses to frontends when requests come from a scheduler. */
  readonly frontends: PeerPool;
  /** The largest response body to send. A larger one is replaced by a 413 error. */
  readonly maxSendBytes: number;
}

const SHUTDOWN_NOTICE_TIMEOUT_MS = 5000;
const RESULT_TIMEOUT_MS = 30_000;

/** Works until the signal aborts, then finishes the running requests. */
export function runWorker(options: WorkerOptions, signal: AbortSignal): Promise<void> {
  const { queue, queues, concurrency, id } = options;
  const serve = queue === "scheduler" ? serveScheduler : serveFrontend;
  const { querierLeaves } = queue === "scheduler" ? SCHEDULER : FRONTEND;
  return keepConnected(
    {
      peerName: "queue",
      // Spread `concurrency` evenly over the queues. The first queues get the remainder.
      streamCount: (index, total) => Math.max(1, Math.ceil((concurrency - index) / total)),
      connect: async (address, closing) => serve(queues.getPeer(address), closing, options),
      beforeClose: (address) =>
        callUnary(
          queues.getPeer(address),
          querierLeaves,
          { id },
          { timeoutMs: SHUTDOWN_NOTICE_TIMEOUT_MS },
        ),
    },
    options,
    signal,
  );
}

function serveScheduler(peer: RpcPeer, closing: AbortSignal, options: WorkerOptions) {
  const { id, frontends, logger } = options;
  const replies = new AsyncQueue<{ readonly querierID?: string }>();
  replies.put({ querierID: id });
  const messages = callBidiStream(peer, SCHEDULER.querierLoop, replies);
  return handleEach(messages, closing, async (message, cancelled) => {
    const { queryRequest, queryID, frontendAddress, userID } = message;
    const httpRequest = queryRequest ? toHttpRequest(queryRequest) : message.httpRequest;
    const { httpResponse, stats } = await execute({ ...message, httpRequest }, cancelled, options);
    if (cancelled.aborted) return;
    const call = asTenant(userID, { timeoutMs: RESULT_TIMEOUT_MS });
    const deliver = (result: MessageInit<typeof QUERY_RESULT>) =>
      callUnary(
        frontends.getPeer(frontendAddress),
        FRONTEND.result,
        { queryID, stats, ...result },
        call,
      );
    const queryResponse = queryRequest && toProtobufResponse(queryRequest, httpResponse);
    // If delivery fails, for example because the response is too large, send an error so that the
    // frontend stops waiting.
    await deliver(queryResponse ? { queryResponse } : { httpResponse })
      .catch((error: Error) => deliver({ httpResponse: errorResponse(500, error.message) }))
      .catch((err) =>
        logger.log("warn", "failed to deliver the query response", { frontendAddress, err }),
      );
    // An empty message tells the scheduler that this querier is ready for the next request.
    replies.put({});
  }).finally(() => replies.end());
}

function serveFrontend(peer: RpcPeer, closing: AbortSignal, options: WorkerOptions) {
  const replies = new AsyncQueue<MessageInit<typeof QUERIER_TO_FRONTEND>>();
  const messages = callBidiStream(peer, FRONTEND.process, replies);
  return handleEach(messages, closing, async (message, cancelled) => {
    if (message.type === FRONTEND_TO_QUERIER_TYPE.id) return replies.put({ clientID: options.id });
    const reply = await execute(message, cancelled, options);
    if (!cancelled.aborted) replies.put(reply);
  }).finally(() => replies.end());
}

/**
 * Handles messages one at a time. A queue cancels a request by ending the stream, so the stream is
 * also read while a request runs.
 */
async function handleEach<Message>(
  messages: AsyncGenerator<Message>,
  closing: AbortSignal,
  handle: (message: Message, cancelled: AbortSignal) => Promise<void>,
): Promise<void> {
  try {
    for (let next = messages.next(); ;) {
      const current = await unlessAborted(closing, next);
      if (current === undefined || current.done) return;
      const cancelled = new AbortController();
      const cancel = () => cancelled.abort();
      next = messages.next();
      void next.then(({ done }) => done && cancel(), cancel);
      await handle(current.value, cancelled.signal);
    }
  } finally {
    void messages.return(undefined).catch(() => {});
  }
}

async function execute(
  message: { readonly httpRequest: HttpRequestMessage | undefined; readonly statsEnabled: boolean },
  signal: AbortSignal,
  { fetch, clock, maxSendBytes }: WorkerOptions,
) {
  const respond = async () => {
    if (!message.httpRequest)
      return errorResponse(400, "this querier does not support the request encoding");
    const response = await toResponseMessage(
      await fetch(toFetchRequest(message.httpRequest, signal)),
    );
    const size = response.body.length;
    if (size <= maxSendBytes) return response;
    return errorResponse(
      413,
      `response larger than the max message size (${size} vs ${maxSendBytes})`,
    );
  };
  const startMs = clock.ticksMs();
  const httpResponse = await respond().catch((error) =>
    errorResponse(500, error?.message ?? `${error}`),
  );
  const wallTime = msToNs(Math.round(clock.ticksMs() - startMs));
  return { httpResponse, stats: message.statsEnabled ? { wallTime } : undefined };
}

function errorResponse(code: number, text: string): HttpResponseMessage {
  return { code, headers: [], body: utf8(text) };
}
