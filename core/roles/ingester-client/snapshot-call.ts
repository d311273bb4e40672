/** The call of rpc/snapshot.ts on a querier: one question at a time, to an ingester that must not be silent for long. */
import { Outbox } from "../../concurrency/outbox.ts";
import { Semaphore } from "../../concurrency/semaphore.ts";
import { unlessAborted } from "../../concurrency/unless-aborted.ts";
import { ReaderLost, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { converse } from "../../rpc/call.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { SNAPSHOT } from "../../rpc/methods.ts";
import { ALIVE_MS, type SNAPSHOT_ANSWER, type SNAPSHOT_QUESTION } from "../../rpc/snapshot.ts";

export type Question = DraftOf<typeof SNAPSHOT_QUESTION>;
export type Answer = MessageOf<typeof SNAPSHOT_ANSWER>;

/** Signs of life that may be missing in a row. They are counted, so that a moment in which this process is busy is but one. */
const MISSED_MAX = 5;
/** Windows that a message has. */
const MESSAGE_WINDOWS = 8000;

export class SnapshotCall {
  readonly #questions = new Outbox<Question>();
  readonly #answers: AsyncGenerator<Answer>;
  readonly #turns = new Semaphore(1);
  readonly #ending = new AbortController();
  readonly #signal: AbortSignal;
  readonly #wanted: AbortSignal;
  readonly #clock: Clock;

  /** The ingester keeps its lines until the signal is aborted. */
  constructor(
    peer: RpcPeer,
    options: CallOptions & { readonly signal: AbortSignal },
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#wanted = options.signal;
    this.#signal = AbortSignal.any([options.signal, this.#ending.signal]);
    this.#answers = converse(peer, SNAPSHOT, this.#questions, { ...options, signal: this.#signal });
    // By itself a call is only ended while an answer is waited for.
    const end = () => {
      this.#questions.end();
      this.#answers.return(undefined).catch(() => {});
    };
    this.#signal.addEventListener("abort", end, { once: true });
  }

  /** The first question. Others are asked as well, so this one may take its time, until the signal is aborted. */
  async open(opening: Question["opening"], signal: AbortSignal, take: (answer: Answer) => void) {
    const leave = () => this.#ending.abort(signal.reason);
    signal.addEventListener("abort", leave, { once: true });
    try {
      this.#questions.put({ opening, isLast: true });
      await this.#read(take);
    } finally {
      signal.removeEventListener("abort", leave);
    }
  }

  /** `questionOf` is called when its turn has come. Throws ReaderLost. */
  ask(questionOf: () => Question, take: (answer: Answer) => void): Promise<void> {
    return this.#turns.through(async () => {
      const { windows = [], ...rest } = questionOf();
      for (let at = 0; at < windows.length; at += MESSAGE_WINDOWS)
        this.#questions.put({ windows: windows.slice(at, at + MESSAGE_WINDOWS) });
      this.#questions.put({ ...rest, isLast: true });
      try {
        await this.#readInTime(take);
      } catch (cause) {
        this.#ending.abort(cause);
        this.#wanted.throwIfAborted();
        throw new ReaderLost("an ingester has not done its part of the query", { cause });
      }
    });
  }

  async #readInTime(take: (answer: Answer) => void): Promise<void> {
    const over = new AbortController();
    let missed = 0;
    const reading = this.#read((answer) => {
      missed = 0;
      take(answer);
    });
    const end = () => over.abort();
    reading.then(end, end);
    while (!over.signal.aborted) {
      if (missed++ >= MISSED_MAX) throw new Unavailable("the ingester is silent");
      await this.#clock.sleep(ALIVE_MS, over.signal);
    }
    await reading;
  }

  async #read(take: (answer: Answer) => void): Promise<void> {
    for (;;) {
      const next = await unlessAborted(this.#signal, this.#answers.next());
      this.#signal.throwIfAborted();
      if (next === undefined || next.done) throw new Unavailable("the ingester has ended the call");
      take(next.value);
      if (next.value.isLast) return;
    }
  }
}
