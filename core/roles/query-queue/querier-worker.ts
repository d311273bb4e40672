/**
 * A querier's connections to its queue: it takes queries from schedulers, or from frontends where there are none, and
 * answers them as its HTTP API would.
 */
import { utf8 } from "../../bytes/text.ts";
import { Outbox } from "../../concurrency/outbox.ts";
import { unlessAborted } from "../../concurrency/unless-aborted.ts";
import {
  type Fetch,
  type HttpRequestMessage,
  type HttpResponseMessage,
  messageOfResponse,
  requestOf,
} from "../../frontend/http-messages.ts";
import { typedAnswer } from "../../frontend/typed-answer.ts";
import { httpOfTyped } from "../../frontend/typed-request.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { ask, converse } from "../../rpc/call.ts";
import type { DraftOf } from "../../rpc/message.ts";
import { FRONTEND, SCHEDULER } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import { FRONTEND_ASKS, type QUERY_RESULT } from "../../rpc/queue.ts";
import { asTenant } from "../caller.ts";

export interface WorkerParts {
  /** Whether `addresses` are of schedulers or of frontends. */
  readonly queue: "scheduler" | "frontend";
  /** Where the queues are now. */
  readonly addresses: () => Promise<readonly string[]>;
  /** Milliseconds between two looks at the addresses. */
  readonly lookupMs: number;
  /** Queries at once, over all queues. */
  readonly concurrency: number;
  /** The querier's name: two of one name count as one. */
  readonly id: string;
  readonly fetch: Fetch;
  readonly queues: PeerPool;
  /** Where answers go when a scheduler stands between. */
  readonly frontends: PeerPool;
  readonly sendBytesMax: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
}

/** A stream that ended is opened again after so long, at random between the two. */
const REOPEN_MS = [100, 1000] as const;
const NOTICE_MS = 5000;
/** How long a frontend may take to take an answer. */
const RESULT_MS = 30_000;

export class QuerierWorker {
  readonly #parts: WorkerParts;
  /** By address, its open loops. */
  readonly #loops = new Map<string, AbortController[]>();
  readonly #running = new Set<Promise<void>>();

  constructor(parts: WorkerParts) {
    this.#parts = parts;
  }

  /** Works until the signal is aborted; then finishes what it works on, and resolves. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, lookupMs, journal } = this.#parts;
    signal.addEventListener("abort", () => void this.#leave(), { once: true });
    while (!signal.aborted) {
      try {
        this.#spread([...new Set(await this.#parts.addresses())].sort());
      } catch (err) {
        journal.log("warn", "queues not found", { err });
      }
      await clock.sleep(lookupMs, signal);
    }
    await Promise.all(this.#running);
  }

  /** As many loops in all as queries may run, at least one to each queue. */
  #spread(addresses: readonly string[]): void {
    for (const [address, loops] of this.#loops) {
      if (addresses.includes(address)) continue;
      for (const loop of loops) loop.abort();
      this.#loops.delete(address);
    }
    const { concurrency } = this.#parts;
    addresses.forEach((address, index) => {
      const share = Math.floor(concurrency / addresses.length);
      const more = index < concurrency % addresses.length ? 1 : 0;
      const loops = this.#loops.get(address) ?? [];
      this.#loops.set(address, loops);
      while (loops.length > Math.max(1, share + more)) loops.pop()!.abort();
      while (loops.length < Math.max(1, share + more)) {
        const ending = new AbortController();
        loops.push(ending);
        const loop = this.#keepOpen(address, ending.signal);
        this.#running.add(loop);
        void loop.finally(() => this.#running.delete(loop));
      }
    });
  }

  async #leave(): Promise<void> {
    const { queue, queues, id } = this.#parts;
    const leaves = queue === "scheduler" ? SCHEDULER.querierLeaves : FRONTEND.querierLeaves;
    const options = { timeoutMs: NOTICE_MS };
    const told = [...this.#loops.keys()].map((address) =>
      ask(queues.at(address), leaves, { id }, options).catch(() => {}),
    );
    await Promise.all(told);
    for (const loops of this.#loops.values()) for (const loop of loops) loop.abort();
  }

  async #keepOpen(address: string, ending: AbortSignal): Promise<void> {
    const { queue, queues, clock, random, journal } = this.#parts;
    while (!ending.aborted) {
      try {
        const peer = queues.at(address);
        await (queue === "scheduler"
          ? this.#serveScheduler(peer, ending)
          : this.#serveFrontend(peer, ending));
      } catch (err) {
        if (!ending.aborted) journal.log("debug", "queue closed", { address, err });
      }
      await clock.sleep(random.int(...REOPEN_MS), ending);
    }
  }

  async #serveScheduler(peer: RpcPeer, ending: AbortSignal): Promise<void> {
    const said = new Outbox<{ readonly querierID?: string }>();
    said.put({ querierID: this.#parts.id });
    const questions = converse(peer, SCHEDULER.querierLoop, said);
    await this.#work(questions, ending, async (question, cancelled) => {
      const { queryRequest, queryID, frontendAddress, userID } = question;
      const httpRequest = queryRequest ? httpOfTyped(queryRequest) : question.httpRequest;
      const started = this.#parts.clock.ticksMs();
      const httpResponse = await this.#answer(httpRequest, cancelled);
      if (httpResponse === undefined) return;
      const stats = question.statsEnabled ? { wallTime: this.#since(started) } : undefined;
      const options = asTenant(userID, { timeoutMs: RESULT_MS });
      const tell = (answer: DraftOf<typeof QUERY_RESULT>) =>
        ask(
          this.#parts.frontends.at(frontendAddress),
          FRONTEND.result,
          { queryID, stats, ...answer },
          options,
        );
      const queryResponse = queryRequest && typedAnswer(queryRequest, httpResponse);
      // An answer may be more than the frontend takes: it is told that, and does not wait.
      await tell(queryResponse ? { queryResponse } : { httpResponse })
        .catch((error: Error) => tell({ httpResponse: failure(500, error.message) }))
        .catch((err) =>
          this.#parts.journal.log("warn", "answer not delivered", { frontendAddress, err }),
        );
      said.put({});
    }).finally(() => said.end());
  }

  async #serveFrontend(peer: RpcPeer, ending: AbortSignal): Promise<void> {
    const said = new Outbox<Parameters<typeof FRONTEND.process.request.encode>[0]>();
    const questions = converse(peer, FRONTEND.process, said);
    await this.#work(questions, ending, async ({ type, httpRequest, statsEnabled }, cancelled) => {
      if (type === FRONTEND_ASKS.id) {
        said.put({ clientID: this.#parts.id });
        return;
      }
      const started = this.#parts.clock.ticksMs();
      const httpResponse = await this.#answer(httpRequest, cancelled);
      if (httpResponse === undefined) return;
      said.put({
        httpResponse,
        stats: statsEnabled ? { wallTime: this.#since(started) } : undefined,
      });
    }).finally(() => said.end());
  }

  /**
   * Works on one question after the other. A queue says nothing while it waits for an answer, so the end of the stream
   * is heard meanwhile: it means that nobody wants the answer any more.
   */
  async #work<Q>(
    questions: AsyncGenerator<Q>,
    ending: AbortSignal,
    work: (question: Q, cancelled: AbortSignal) => Promise<void>,
  ): Promise<void> {
    try {
      let next = questions.next();
      for (;;) {
        const found = await unlessAborted(ending, next);
        if (found === undefined || found.done) return;
        const cancelled = new AbortController();
        next = questions.next();
        const stop = () => cancelled.abort();
        void next.then(({ done }) => done && stop(), stop);
        await work(found.value, cancelled.signal);
      }
    } finally {
      void questions.return(undefined).catch(() => {});
    }
  }

  /** Undefined when nobody wants it any more. */
  async #answer(
    request: HttpRequestMessage | undefined,
    cancelled: AbortSignal,
  ): Promise<HttpResponseMessage | undefined> {
    if (request === undefined)
      return failure(400, "the request has no form that this querier reads");
    try {
      const answer = await messageOfResponse(
        await this.#parts.fetch(requestOf(request, cancelled)),
      );
      if (cancelled.aborted) return undefined;
      const { sendBytesMax } = this.#parts;
      if (answer.body.length <= sendBytesMax) return answer;
      return failure(
        413,
        `response larger than the max message size (${answer.body.length} vs ${sendBytesMax})`,
      );
    } catch (error) {
      if (cancelled.aborted) return undefined;
      return failure(500, error instanceof Error ? error.message : String(error));
    }
  }

  #since(startedMs: number): bigint {
    return BigInt(Math.round(this.#parts.clock.ticksMs() - startedMs)) * NS_PER_MS;
  }
}

function failure(code: number, text: string): HttpResponseMessage {
  return { code, headers: [], body: utf8(text) };
}
