/**
 * The frontend's client for query schedulers. It enqueues each request on a scheduler, and the
 * querier that runs the request sends the response directly back to this frontend.
 */

import { callBidiStream, handleUnary } from "../../cluster/rpc/call.ts";
import { FRONTEND, SCHEDULER } from "../../cluster/rpc/methods.ts";
import type { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import {
  type FRONTEND_TO_SCHEDULER,
  FRONTEND_TO_SCHEDULER_TYPE,
  SCHEDULER_STATUS,
  type SCHEDULER_TO_FRONTEND,
} from "../../cluster/rpc/scheduler.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";
import { AsyncQueue } from "../../lib/concurrency/async-queue.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { Unavailable } from "../../model/errors.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { HttpRequestInit, HttpResponseMessage } from "../frontend/http-messages.ts";
import { createQueueFullError, parseQueuePath, type Queriers } from "../frontend/queriers.ts";
import type { DiscoveryOptions } from "./connections.ts";
import { keepConnected } from "./connections.ts";

export interface SchedulerClientOptions extends DiscoveryOptions {
  /** The number of streams to open to each scheduler. */
  readonly concurrency: number;
  /** Where queriers deliver their responses. */
  readonly ownAddress: string;
  readonly schedulers: PeerPool;
}

type Message = MessageInit<typeof FRONTEND_TO_SCHEDULER>;
type Status = MessageOf<typeof SCHEDULER_TO_FRONTEND>;

interface Stream {
  /** Aborts with an Unavailable error when the stream ends. */
  readonly ended: AbortSignal;
  /** Sends a message and returns the scheduler's reply, or undefined if the stream ends first. */
  send(message: Message): Promise<Status | undefined>;
}

/**
 * How many streams to try for one request. A stream fails if its scheduler is shutting down, but
 * the next may lead to another scheduler.
 */
const ENQUEUE_ATTEMPTS = 6;
/** How long a request waits for a scheduler to connect. */
const CONNECT_WAIT_MS = 5000;
const CONNECT_POLL_MS = 100;

export class SchedulerClient implements Queriers {
  readonly #options: SchedulerClientOptions;
  readonly #pending = new Map<bigint, (response: HttpResponseMessage) => void>();
  /** The open streams to all schedulers, in round-robin order. */
  readonly #streams = new Set<Stream>();
  #nextId: bigint;

  constructor(options: SchedulerClientOptions) {
    this.#options = options;
    // Start at a random ID, so that late responses for a previous process at this address match no
    // request.
    const randomBits = () => BigInt(options.random.int(0, 2 ** 31));
    this.#nextId = (randomBits() << 32n) | randomBits();
  }

  get isReady(): boolean {
    return this.#streams.size > 0;
  }

  handlers(): RpcHandlers {
    return handleUnary(FRONTEND.result, async ({ queryID, httpResponse }) => {
      if (httpResponse !== undefined) this.#pending.get(queryID)?.(httpResponse);
      return {};
    });
  }

  /** Keeps streams to all schedulers until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    const client = {
      peerName: "scheduler",
      streamCount: () => this.#options.concurrency,
      connect: this.#connect.bind(this),
      isDisconnected: () => !this.isReady,
    };
    return keepConnected(client, this.#options, signal);
  }

  async sendRequest(userID: string, httpRequest: HttpRequestInit, signal: AbortSignal) {
    const queryID = this.#nextId++;
    const header = {
      type: FRONTEND_TO_SCHEDULER_TYPE.enqueue,
      frontendAddress: this.#options.ownAddress,
    };
    const message = {
      ...header,
      queryID,
      userID,
      httpRequest,
      queuePath: parseQueuePath(httpRequest),
    };
    const delivery = Promise.withResolvers<HttpResponseMessage | undefined>();
    this.#pending.set(queryID, delivery.resolve);
    let stream: Stream | undefined;
    try {
      let reply: Status | undefined;
      for (let attempt = 0; attempt < ENQUEUE_ATTEMPTS && reply === undefined; attempt++) {
        stream = await this.#nextStream(signal);
        reply = await unlessAborted(signal, stream.send(message));
      }
      if (reply?.status === SCHEDULER_STATUS.tooManyRequests)
        throw createQueueFullError("max_outstanding_requests_per_tenant");
      if (reply && reply.status !== SCHEDULER_STATUS.ok) throw new Unavailable(reply.error);
      // Fail if the stream ends, because the scheduler's queue may be lost. The caller retries.
      const response = await unlessAborted(signal, unlessAborted(stream!.ended, delivery.promise));
      if (response === undefined) throw signal.reason ?? stream!.ended.reason;
      return response;
    } finally {
      if (signal.aborted) void stream?.send({ type: FRONTEND_TO_SCHEDULER_TYPE.cancel, queryID });
      this.#pending.delete(queryID);
      // Settling the promise removes its abort listener from the stream's long-lived signal.
      delivery.resolve(undefined);
    }
  }

  async #nextStream(signal: AbortSignal): Promise<Stream> {
    for (let waitedMs = 0; waitedMs < CONNECT_WAIT_MS; waitedMs += CONNECT_POLL_MS) {
      signal.throwIfAborted();
      const [stream] = this.#streams;
      if (stream !== undefined) {
        // Reinserting the stream moves it to the end of the round-robin order.
        this.#streams.delete(stream);
        this.#streams.add(stream);
        return stream;
      }
      await this.#options.clock.sleep(CONNECT_POLL_MS, signal);
    }
    throw new Unavailable("no query scheduler can be reached");
  }

  /** Runs one stream to a scheduler. Replies are matched to messages by their order. */
  async #connect(address: string, signal: AbortSignal): Promise<void> {
    const { schedulers, ownAddress } = this.#options;
    const messages = new AsyncQueue<Message>();
    const waiting: ((reply: Status) => void)[] = [];
    const end = new AbortController();
    const stream: Stream = {
      ended: end.signal,
      send: (message) => {
        messages.put(message);
        return unlessAborted(end.signal, new Promise((resolve) => waiting.push(resolve)));
      },
    };
    messages.put({ type: FRONTEND_TO_SCHEDULER_TYPE.init, frontendAddress: ownAddress });
    // The stream becomes available for requests once the scheduler accepts the `init` message.
    waiting.push(({ status }) => status === SCHEDULER_STATUS.ok && this.#streams.add(stream));
    const replies = callBidiStream(schedulers.getPeer(address), SCHEDULER.frontendLoop, messages, {
      signal,
    });
    try {
      for await (const reply of replies) {
        if (reply.status === SCHEDULER_STATUS.shuttingDown) break;
        waiting.shift()?.(reply);
      }
      end.abort(new Unavailable("the scheduler is shutting down"));
    } catch (cause) {
      end.abort(new Unavailable("the connection to the scheduler is lost", { cause }));
      throw cause;
    } finally {
      messages.end();
      this.#streams.delete(stream);
    }
  }
}
