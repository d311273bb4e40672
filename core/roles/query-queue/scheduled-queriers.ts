/** Queriers as a frontend reaches them through schedulers. */
import { unlessAborted } from "../../concurrency/unless-aborted.ts";
import type { HttpRequestDraft, HttpResponseMessage } from "../../frontend/http-messages.ts";
import { type Queriers, queueIsFull, queuePathOf } from "../../frontend/queriers.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { answering } from "../../rpc/call.ts";
import type { DraftOf } from "../../rpc/message.ts";
import { FRONTEND } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import { FRONTEND_SAYS, type FRONTEND_TO_SCHEDULER, SCHEDULER_SAYS } from "../../rpc/queue.ts";
import { SchedulerStream } from "./scheduler-stream.ts";

export interface ScheduledParts {
  /** Where schedulers are now. */
  readonly addresses: () => Promise<readonly string[]>;
  readonly lookupMs: number;
  /** Streams to each scheduler. */
  readonly concurrency: number;
  /** Where queriers bring their answers: this process as others reach it. */
  readonly ownAddress: string;
  readonly schedulers: PeerPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
}

type Said = DraftOf<typeof FRONTEND_TO_SCHEDULER>;

/** A query whose answer has not come. */
interface Waiting {
  readonly answered: (answer: HttpResponseMessage) => void;
  readonly lost: (error: unknown) => void;
  /** Over which a scheduler has taken it. */
  taken?: SchedulerStream;
}

const REOPEN_MS = [100, 1000] as const;
/** A scheduler that leaves says so on each stream, once: the next one may be another's. */
const TRIES = 6;
/** How long a query waits for there to be a scheduler, and how often it looks. */
const [WAIT_MS, LOOK_MS] = [5000, 100];

export class ScheduledQueriers implements Queriers {
  readonly #parts: ScheduledParts;
  #nextId: bigint;
  /** By number: who waits for the answer to a query. */
  readonly #waiting = new Map<bigint, Waiting>();
  /** Those that take queries, the one whose turn it is first. */
  readonly #streams = new Set<SchedulerStream>();
  readonly #open = new Map<string, AbortController>();

  constructor(parts: ScheduledParts) {
    this.#parts = parts;
    // Answers to an earlier process at this address must not be taken for ours.
    const [high, low] = [parts.random.int(0, 2 ** 31), parts.random.int(0, 2 ** 31)];
    this.#nextId = (BigInt(high) << 32n) | BigInt(low);
  }

  /** What queriers call. */
  handlers(): RpcHandlers {
    return answering(FRONTEND.result, async ({ queryID, httpResponse }) => {
      if (httpResponse !== undefined) this.#waiting.get(queryID)?.answered(httpResponse);
      return {};
    });
  }

  /** Whether a scheduler can be reached. */
  get isReady(): boolean {
    return this.#streams.size > 0;
  }

  /** Keeps streams to all schedulers until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, lookupMs, journal, concurrency } = this.#parts;
    while (!signal.aborted) {
      try {
        const addresses = new Set(await this.#parts.addresses());
        for (const [address, ending] of this.#open) {
          if (addresses.has(address)) continue;
          ending.abort();
          this.#open.delete(address);
        }
        for (const address of addresses) {
          if (this.#open.has(address)) continue;
          const ending = new AbortController();
          this.#open.set(address, ending);
          for (let index = 0; index < concurrency; index++) {
            void this.#keepOpen(address, ending.signal);
          }
        }
      } catch (err) {
        journal.log("warn", "schedulers not found", { err });
      }
      await clock.sleep(this.isReady ? lookupMs : Math.min(lookupMs, REOPEN_MS[1]), signal);
    }
    for (const ending of this.#open.values()) ending.abort();
  }

  async ask(
    tenant: string,
    httpRequest: HttpRequestDraft,
    signal: AbortSignal,
  ): Promise<HttpResponseMessage> {
    signal.throwIfAborted();
    const queryID = this.#nextId++;
    const frontendAddress = this.#parts.ownAddress;
    const message = { type: FRONTEND_SAYS.enqueue, frontendAddress, queryID, userID: tenant };
    let sentOver: SchedulerStream | undefined;
    const answer = new Promise<HttpResponseMessage>((answered, lost) => {
      const waiting: Waiting = { answered, lost };
      this.#waiting.set(queryID, waiting);
      const next = async () => (sentOver = await this.#nextStream(signal));
      enqueue({ ...message, httpRequest, queuePath: queuePathOf(httpRequest) }, next).then(
        (stream) => {
          waiting.taken = stream;
        },
        lost,
      );
    });
    try {
      const found = await unlessAborted(signal, answer);
      if (found !== undefined) return found;
      // Whoever has it need not go on.
      void sentOver?.say({ type: FRONTEND_SAYS.cancel, queryID }).catch(() => {});
      throw signal.reason;
    } finally {
      this.#waiting.delete(queryID);
    }
  }

  async #nextStream(signal: AbortSignal): Promise<SchedulerStream> {
    for (let waitedMs = 0; waitedMs < WAIT_MS; waitedMs += LOOK_MS) {
      signal.throwIfAborted();
      const [stream] = this.#streams;
      if (stream !== undefined) {
        this.#streams.delete(stream);
        this.#streams.add(stream);
        return stream;
      }
      await this.#parts.clock.sleep(LOOK_MS, signal);
    }
    throw new Unavailable("no query scheduler can be reached");
  }

  async #keepOpen(address: string, ending: AbortSignal): Promise<void> {
    const { clock, random, journal } = this.#parts;
    while (!ending.aborted) {
      try {
        await this.#speak(address, ending);
      } catch (err) {
        if (!ending.aborted) journal.log("debug", "scheduler closed", { address, err });
      }
      await clock.sleep(random.int(...REOPEN_MS), ending);
    }
  }

  /** A scheduler's queue ends with it: what it has taken is to be asked again. */
  async #speak(address: string, signal: AbortSignal): Promise<void> {
    const stream = new SchedulerStream(this.#parts.schedulers.at(address), signal);
    const init = { type: FRONTEND_SAYS.init, frontendAddress: this.#parts.ownAddress };
    if ((await stream.say(init)).status === SCHEDULER_SAYS.ok) this.#streams.add(stream);
    const why = await stream.ended;
    this.#streams.delete(stream);
    for (const { taken, lost } of this.#waiting.values()) if (taken === stream) lost(why);
  }
}

/** Gives the stream over which a scheduler took it. */
async function enqueue(
  message: Said,
  next: () => Promise<SchedulerStream>,
): Promise<SchedulerStream> {
  for (let tries = 1; ; tries++) {
    const stream = await next();
    const heard = await stream.say(message).catch((error) => {
      if (tries === TRIES) throw error;
    });
    if (heard === undefined) continue;
    if (heard.status === SCHEDULER_SAYS.ok) return stream;
    if (heard.status !== SCHEDULER_SAYS.tooManyRequests) throw new Unavailable(heard.error);
    throw queueIsFull("max_outstanding_requests_per_tenant");
  }
}
