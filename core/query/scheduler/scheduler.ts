/**
 * The query scheduler, a queue between query frontends and queriers. Frontends enqueue requests
 * over gRPC streams, and each querier stream takes one request at a time. A querier sends its
 * response directly to the frontend, and tells the scheduler only that it is ready for the next
 * request.
 */

import { callUnary, handleBidiStream } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { FRONTEND, SCHEDULER } from "../../cluster/rpc/methods.ts";
import type { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import {
  type FRONTEND_TO_SCHEDULER,
  FRONTEND_TO_SCHEDULER_TYPE,
  SCHEDULER_STATUS,
  type SCHEDULER_TO_QUERIER,
} from "../../cluster/rpc/scheduler.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { printGoDuration } from "../../lib/go/duration.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { RPC_CODES, RpcFailure, type RpcHandlers } from "../../ports/rpc.ts";
import { type QueueLimits, RequestQueue } from "./request-queue.ts";

export interface SchedulerOptions {
  readonly limits: QueueLimits;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Connections for telling a frontend that the querier running its request has disconnected. */
  readonly frontends: PeerPool;
  readonly meter?: Meter;
}

type FromFrontend = MessageOf<typeof FRONTEND_TO_SCHEDULER>;
type ToQuerier = MessageInit<typeof SCHEDULER_TO_QUERIER>;

interface Frontend {
  readonly address: string;
  openStreams: number;
  /** The abort controllers of the frontend's queued and running requests, by query ID. */
  readonly requests: Map<bigint, AbortController>;
}

const REPORT_TIMEOUT_MS = 5000;
const QUEUE_TIME_HEADER = "X-Query-Queue-Time";

export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #queue: RequestQueue<ToQuerier, object>;
  readonly #frontends = new Map<string, Frontend>();
  readonly #stopping = new AbortController();

  constructor(options: SchedulerOptions) {
    this.#options = options;
    this.#queue = new RequestQueue(options.limits);
  }

  handlers(): RpcHandlers {
    const queue = this.#queue;
    const stopping = this.#stopping.signal;
    return {
      ...handleBidiStream(SCHEDULER.frontendLoop, (messages) => this.#serveFrontend(messages)),
      ...handleBidiStream(SCHEDULER.querierLoop, async function* (messages, { signal }) {
        const first = await messages.next();
        if (first.done) return;
        yield* queue.serve(first.value.querierID, messages, AbortSignal.any([signal, stopping]));
      }),
      ...queue.shutdownHandler(SCHEDULER.querierLeaves),
    };
  }

  gauge(meter: Meter): void {
    meter.gauge("cortex_query_scheduler_running", 1);
    meter.gauge("cortex_query_scheduler_connected_frontend_clients", this.#frontends.size);
    meter.gauge("cortex_query_scheduler_connected_querier_clients", this.#queue.connections);
    meter.gauge("cortex_query_scheduler_queue_length", this.#queue.size);
  }

  /**
   * Stops accepting and dispatching requests. Running requests finish, and frontends learn of the
   * shutdown with their next request.
   */
  stop(): void {
    this.#stopping.abort(new RpcFailure(RPC_CODES.unknown, "queue is stopped"));
  }

  async *#serveFrontend(messages: AsyncGenerator<FromFrontend>) {
    const first = await messages.next();
    if (first.done) return;
    if (first.value.type !== FRONTEND_TO_SCHEDULER_TYPE.init) {
      yield { status: SCHEDULER_STATUS.error, error: "the first message of a stream must be INIT" };
      return;
    }
    const address = first.value.frontendAddress;
    const frontend: Frontend = this.#frontends.get(address) ?? {
      address,
      openStreams: 0,
      requests: new Map(),
    };
    this.#frontends.set(address, frontend);
    frontend.openStreams++;
    try {
      yield { status: SCHEDULER_STATUS.ok };
      for await (const message of messages) {
        const status = this.#handle(frontend, message);
        yield { status };
        if (status === SCHEDULER_STATUS.shuttingDown) return;
      }
    } finally {
      // When a frontend's last stream closes, cancel its requests.
      if (--frontend.openStreams === 0) {
        this.#frontends.delete(address);
        for (const request of frontend.requests.values()) request.abort();
      }
    }
  }

  #handle(frontend: Frontend, message: FromFrontend): number {
    if (message.type === FRONTEND_TO_SCHEDULER_TYPE.cancel) {
      frontend.requests.get(message.queryID)?.abort();
      return SCHEDULER_STATUS.ok;
    }
    if (this.#stopping.signal.aborted) return SCHEDULER_STATUS.shuttingDown;
    if (this.#queue.isFull(message.userID)) return SCHEDULER_STATUS.tooManyRequests;
    this.#run(frontend, message).catch((err) => {
      const fields = { frontend: frontend.address, err };
      this.#options.logger.log("warn", "failed to notify the frontend of a lost querier", fields);
    });
    return SCHEDULER_STATUS.ok;
  }

  async #run({ address, requests }: Frontend, message: FromFrontend): Promise<void> {
    const { clock, meter, frontends } = this.#options;
    const { queryID, userID, queuePath } = message;
    const queuedMs = clock.ticksMs();
    const dispatch = () => {
      const waitedMs = clock.ticksMs() - queuedMs;
      meter?.observe("cortex_query_scheduler_queue_duration_seconds", waitedMs / 1000);
      return { ...withQueueTime(message, waitedMs), frontendAddress: address };
    };
    const cancel = new AbortController();
    requests.set(queryID, cancel);
    const reply = await this.#queue.send([userID, ...queuePath], dispatch, cancel.signal);
    requests.delete(queryID);
    if (reply !== undefined || cancel.signal.aborted) return;
    // The querier disconnected. Tell the frontend, so that it can retry instead of waiting.
    const body = utf8("rpc error: code = Canceled desc = context canceled");
    const result = { queryID, httpResponse: { code: 500, body } };
    const options = asTenant(userID, { timeoutMs: REPORT_TIMEOUT_MS });
    await callUnary(frontends.getPeer(address), FRONTEND.result, result, options);
  }
}

function withQueueTime(message: FromFrontend, waitedMs: number): ToQuerier {
  const time = printGoDuration(BigInt(Math.round(Math.max(0, waitedMs) * 1e6)));
  const header = { key: QUEUE_TIME_HEADER, values: [time] };
  const { httpRequest: http, queryRequest: protobuf } = message;
  return {
    ...message,
    httpRequest: http && { ...http, headers: [...http.headers, header] },
    queryRequest: protobuf && {
      ...protobuf,
      metadata: { ...protobuf.metadata, [QUEUE_TIME_HEADER]: time },
    },
  };
}
