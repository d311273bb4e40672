/**
 * The scheduler: frontends put queries in, queriers take them out, and answers go straight back to the frontend that
 * asked.
 */
import { utf8 } from "../../bytes/text.ts";
import { printGoDuration } from "../../golang/duration.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Meter } from "../../ports/meter.ts";
import { RPC_CODES, RpcFailure, type RpcHandlers, type ServedCall } from "../../ports/rpc.ts";
import { answering, ask, conversing } from "../../rpc/call.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { FRONTEND, SCHEDULER } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import {
  FRONTEND_SAYS,
  type FRONTEND_TO_SCHEDULER,
  type QUERIER_TO_SCHEDULER,
  SCHEDULER_SAYS,
  type SCHEDULER_TO_FRONTEND,
  type SCHEDULER_TO_QUERIER,
} from "../../rpc/queue.ts";
import { asTenant } from "../caller.ts";
import { FairQueue, type QueueLimits } from "./fair-queue.ts";

export interface SchedulerParts {
  readonly limits: QueueLimits;
  readonly clock: Clock;
  readonly journal: Journal;
  /** For telling frontends of queriers that are gone. */
  readonly frontends: PeerPool;
  readonly meter?: Meter;
}

/** How long a frontend may take to hear of a querier that is gone. */
const TELL_MS = 5000;

export class Scheduler {
  readonly #parts: SchedulerParts;
  readonly #queue: FairQueue<Queued>;
  /** By frontend and number: all that wait or are worked on. */
  readonly #requests = new Map<string, Queued>();
  /** Streams that a frontend has open. */
  readonly #frontends = new Map<string, number>();
  readonly #ending = new AbortController();

  constructor(parts: SchedulerParts) {
    this.#parts = parts;
    this.#queue = new FairQueue(parts.limits);
  }

  handlers(): RpcHandlers {
    return {
      ...conversing(SCHEDULER.frontendLoop, (messages) => this.#hearFrontend(messages)),
      ...conversing(SCHEDULER.querierLoop, (messages, call) => this.#serveQuerier(messages, call)),
      ...answering(SCHEDULER.querierLeaves, async ({ id }) => {
        this.#queue.dismiss(id);
        return {};
      }),
    };
  }

  /** Queries that wait for a querier. */
  get waiting(): number {
    return this.#queue.size;
  }

  /** What dashboards show, and what queriers are scaled by. */
  gauge(meter: Meter): void {
    meter.gauge("cortex_query_scheduler_running", 1);
    meter.gauge("cortex_query_scheduler_connected_frontend_clients", this.#frontends.size);
    meter.gauge("cortex_query_scheduler_connected_querier_clients", this.#queue.connections);
    meter.gauge("cortex_query_scheduler_queue_length", this.#queue.size);
  }

  /** From now on frontends hear that it leaves, each when it asks next; queriers have what they work on. */
  stop(): void {
    this.#ending.abort(new RpcFailure(RPC_CODES.unknown, "queue is stopped"));
  }

  async *#hearFrontend(
    messages: AsyncIterable<FromFrontend>,
  ): AsyncGenerator<DraftOf<typeof SCHEDULER_TO_FRONTEND>> {
    let frontend: string | undefined;
    try {
      for await (const message of messages) {
        if (frontend === undefined) {
          if (message.type !== FRONTEND_SAYS.init) {
            yield { status: SCHEDULER_SAYS.error, error: "the first message of a stream is INIT" };
            return;
          }
          frontend = message.frontendAddress;
          this.#frontends.set(frontend, (this.#frontends.get(frontend) ?? 0) + 1);
          yield { status: SCHEDULER_SAYS.ok };
        } else if (message.type === FRONTEND_SAYS.cancel) {
          this.#cancel(frontend, message.queryID);
          yield { status: SCHEDULER_SAYS.ok };
        } else if (this.#ending.signal.aborted) {
          yield { status: SCHEDULER_SAYS.shuttingDown };
          return;
        } else yield { status: this.#enqueue(frontend, message) };
      }
    } finally {
      if (frontend !== undefined) this.#lose(frontend);
    }
  }

  #enqueue(frontend: string, message: FromFrontend): number {
    const queuedMs = this.#parts.clock.ticksMs();
    const queued = { message, frontend, queuedMs, cancelled: new AbortController() };
    const { userID, queuePath, queryID } = message;
    // Known first: a querier may wait for it already.
    this.#requests.set(keyOf(frontend, queryID), queued);
    if (this.#queue.add(userID, queued, queuePath)) return SCHEDULER_SAYS.ok;
    this.#requests.delete(keyOf(frontend, queryID));
    return SCHEDULER_SAYS.tooManyRequests;
  }

  #cancel(frontend: string, queryID: bigint): void {
    const queued = this.#requests.get(keyOf(frontend, queryID));
    if (queued === undefined) return;
    this.#queue.remove(queued.message.userID, queued);
    this.#requests.delete(keyOf(frontend, queryID));
    queued.cancelled.abort(new RpcFailure(RPC_CODES.cancelled, "context canceled"));
  }

  /** Without its last stream a frontend is gone, and nobody waits for what it asked. */
  #lose(frontend: string): void {
    const left = this.#frontends.get(frontend)! - 1;
    this.#frontends.set(frontend, left);
    if (left > 0) return;
    this.#frontends.delete(frontend);
    for (const queued of [...this.#requests.values()]) {
      if (queued.frontend === frontend) this.#cancel(frontend, queued.message.queryID);
    }
  }

  async *#serveQuerier(
    messages: AsyncGenerator<MessageOf<typeof QUERIER_TO_SCHEDULER>>,
    { signal }: ServedCall,
  ): AsyncGenerator<DraftOf<typeof SCHEDULER_TO_QUERIER>> {
    const first = await messages.next();
    if (first.done) return;
    const querier = first.value.querierID;
    const leave = this.#queue.join(querier);
    // While nothing is sent the querier says nothing either: what comes then is the end of the stream.
    const over = AbortSignal.any([signal, this.#ending.signal]);
    let unsent: Queued | undefined;
    try {
      for (;;) {
        const queued = await this.#queue.take(querier, over);
        if (queued === undefined) return;
        unsent = queued;
        yield this.#messageOf(queued);
        unsent = undefined;
        if (!(await this.#worked(queued, messages, signal))) return;
      }
    } finally {
      if (unsent !== undefined) void this.#tellFrontend(unsent);
      leave();
    }
  }

  #messageOf(queued: Queued): DraftOf<typeof SCHEDULER_TO_QUERIER> {
    const waitedMs = this.#parts.clock.ticksMs() - queued.queuedMs;
    this.#parts.meter?.observe("cortex_query_scheduler_queue_duration_seconds", waitedMs / 1000);
    return forQuerier(queued, waitedMs);
  }

  /** Waits until the querier is ready for the next. False when it is gone. Throws when the query was cancelled. */
  async #worked(
    queued: Queued,
    messages: AsyncGenerator<unknown>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { cancelled, frontend, message } = queued;
    const { signal: end } = cancelled;
    const done = new AbortController();
    const ended = new Promise<never>((_, reject) => {
      const heard = { once: true, signal: done.signal };
      if (end.aborted) reject(end.reason);
      // Ending the stream is how a querier is told to stop.
      end.addEventListener("abort", () => reject(end.reason), heard);
    });
    const ready = messages.next().then(
      ({ done: isOver }) => !isOver && !signal.aborted,
      () => false,
    );
    try {
      const isReady = await Promise.race([ready, ended]);
      if (!isReady) void this.#tellFrontend(queued);
      return isReady;
    } finally {
      done.abort();
      this.#requests.delete(keyOf(frontend, message.queryID));
    }
  }

  /** The querier is gone in the middle of it: the frontend need not wait, and may try again. */
  async #tellFrontend({ message, frontend }: Queued): Promise<void> {
    const { frontends, journal } = this.#parts;
    const { queryID, userID } = message;
    this.#requests.delete(keyOf(frontend, queryID));
    const body = utf8("rpc error: code = Canceled desc = context canceled");
    const result = { queryID, httpResponse: { code: 500, body } };
    const options = asTenant(userID, { timeoutMs: TELL_MS });
    await ask(frontends.at(frontend), FRONTEND.result, result, options).catch((err) =>
      journal.log("warn", "frontend not told of a lost querier", { frontend, err }),
    );
  }
}

function keyOf(frontend: string, queryID: bigint): string {
  return `${queryID} ${frontend}`;
}

// A query while it waits in a scheduler, and as a querier is sent it.

type FromFrontend = MessageOf<typeof FRONTEND_TO_SCHEDULER>;

interface Queued {
  readonly message: FromFrontend;
  readonly frontend: string;
  readonly queuedMs: number;
  /** Aborted when the frontend does not want it any more. */
  readonly cancelled: AbortController;
}

const QUEUE_TIME = "X-Query-Queue-Time";

/** What the frontend sent, with how long it has waited. */
function forQuerier(
  { message, frontend }: Queued,
  waitedMs: number,
): DraftOf<typeof SCHEDULER_TO_QUERIER> {
  const time = printGoDuration(BigInt(Math.round(Math.max(0, waitedMs) * 1e6)));
  const { queryID, userID, statsEnabled, httpRequest, queryRequest } = message;
  return {
    ...{ queryID, userID, statsEnabled, frontendAddress: frontend },
    ...(httpRequest !== undefined && {
      httpRequest: {
        ...httpRequest,
        headers: [...httpRequest.headers, { key: QUEUE_TIME, values: [time] }],
      },
    }),
    ...(queryRequest !== undefined && {
      queryRequest: {
        ...queryRequest,
        metadata: { ...queryRequest.metadata, [QUEUE_TIME]: time },
      },
    }),
  };
}
