/** Queriers that come to the frontend itself for their queries, where there is no scheduler. */

import type { HttpRequestDraft, HttpResponseMessage } from "../../frontend/http-messages.ts";
import { type Queriers, queueIsFull, queuePathOf } from "../../frontend/queriers.ts";
import { Unavailable } from "../../model/errors.ts";
import { RPC_CODES, RpcFailure, type RpcHandlers, type ServedCall } from "../../ports/rpc.ts";
import { answering, conversing } from "../../rpc/call.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { FRONTEND } from "../../rpc/methods.ts";
import {
  FRONTEND_ASKS,
  type FRONTEND_TO_QUERIER,
  type QUERIER_TO_FRONTEND,
} from "../../rpc/queue.ts";
import { FairQueue, type QueueLimits } from "./fair-queue.ts";

interface Queued {
  readonly httpRequest: HttpRequestDraft;
  readonly signal: AbortSignal;
  readonly answered: (answer: HttpResponseMessage) => void;
  readonly lost: (error: unknown) => void;
}

type FromQuerier = MessageOf<typeof QUERIER_TO_FRONTEND>;

/** Asks for the name of a querier; those that know no such question answer it as a request. */
const WHO = {
  type: FRONTEND_ASKS.id,
  httpRequest: { method: "GET", url: "/invalid_request_sent_by_frontend" },
};

export class QueuedQueriers implements Queriers {
  readonly #queue: FairQueue<Queued>;
  #streams = 0;

  constructor(limits: QueueLimits) {
    this.#queue = new FairQueue(limits);
  }

  /** Whether a querier is there. */
  get isReady(): boolean {
    return this.#streams > 0;
  }

  handlers(): RpcHandlers {
    return {
      ...conversing(FRONTEND.process, (messages, call) => this.#serve(messages, call)),
      ...answering(FRONTEND.querierLeaves, async ({ id }) => {
        this.#queue.dismiss(id);
        return {};
      }),
    };
  }

  async ask(
    tenant: string,
    httpRequest: HttpRequestDraft,
    signal: AbortSignal,
  ): Promise<HttpResponseMessage> {
    signal.throwIfAborted();
    return await new Promise((answered, lost) => {
      const queued = { httpRequest, signal, answered, lost };
      if (!this.#queue.add(tenant, queued, queuePathOf(httpRequest))) {
        lost(queueIsFull("max_outstanding_per_tenant"));
        return;
      }
      const stop = () => {
        this.#queue.remove(tenant, queued);
        lost(signal.reason);
      };
      signal.addEventListener("abort", stop, { once: true });
    });
  }

  /** Request and answer take turns. A query that nobody wants any more ends the stream. */
  async *#serve(
    messages: AsyncGenerator<FromQuerier>,
    { signal }: ServedCall,
  ): AsyncGenerator<DraftOf<typeof FRONTEND_TO_QUERIER>> {
    yield WHO;
    const first = await messages.next();
    if (first.done) return;
    const querier = first.value.clientID;
    const leave = this.#queue.join(querier);
    this.#streams++;
    let queued: Queued | undefined;
    try {
      for (;;) {
        queued = await this.#queue.take(querier, signal);
        if (queued === undefined) return;
        if (queued.signal.aborted) continue;
        yield { httpRequest: queued.httpRequest };
        const answer = await answerOf(queued, messages);
        if (answer === undefined) return;
        queued.answered(answer);
        queued = undefined;
      }
    } finally {
      queued?.lost(new Unavailable("the querier has gone while it worked on the query"));
      this.#streams--;
      leave();
    }
  }
}

/** Undefined when the querier is gone; its query may be tried again. */
async function answerOf(
  { signal }: Queued,
  messages: AsyncGenerator<FromQuerier>,
): Promise<HttpResponseMessage | undefined> {
  const over = new AbortController();
  const cancelled = new Promise<never>((_, reject) => {
    const stop = () => reject(new RpcFailure(RPC_CODES.cancelled, "context canceled"));
    if (signal.aborted) stop();
    signal.addEventListener("abort", stop, { once: true, signal: over.signal });
  });
  try {
    const next = messages.next().catch(() => GONE);
    const { value, done } = await Promise.race([next, cancelled]);
    return done ? undefined : value.httpResponse;
  } finally {
    over.abort();
  }
}

const GONE = { done: true, value: undefined } as const;
