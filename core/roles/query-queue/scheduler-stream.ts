/** One `FrontendLoop` of a frontend: the scheduler answers each message, in order. */
import { Outbox } from "../../concurrency/outbox.ts";
import { Unavailable } from "../../model/errors.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { converse } from "../../rpc/call.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { SCHEDULER } from "../../rpc/methods.ts";
import {
  type FRONTEND_TO_SCHEDULER,
  SCHEDULER_SAYS,
  type SCHEDULER_TO_FRONTEND,
} from "../../rpc/queue.ts";

type Said = DraftOf<typeof FRONTEND_TO_SCHEDULER>;
type Heard = MessageOf<typeof SCHEDULER_TO_FRONTEND>;

export class SchedulerStream {
  /** Resolves when it has ended, with the reason. */
  readonly ended: Promise<Unavailable>;
  readonly #said = new Outbox<Said>();
  readonly #waiting: { heard(answer: Heard): void; lost(why: Unavailable): void }[] = [];
  #end: Unavailable | undefined;

  constructor(peer: RpcPeer, signal: AbortSignal) {
    this.ended = this.#listen(converse(peer, SCHEDULER.frontendLoop, this.#said, { signal }));
  }

  /** Throws Unavailable when the stream ends before the answer. */
  say(message: Said): Promise<Heard> {
    if (this.#end !== undefined) return Promise.reject(this.#end);
    this.#said.put(message);
    return new Promise((heard, lost) => this.#waiting.push({ heard, lost }));
  }

  async #listen(answers: AsyncIterable<Heard>): Promise<Unavailable> {
    try {
      for await (const answer of answers) {
        if (answer.status === SCHEDULER_SAYS.shuttingDown) break;
        this.#waiting.shift()?.heard(answer);
      }
      this.#end = new Unavailable("the scheduler is shutting down");
    } catch (cause) {
      this.#end = new Unavailable("the connection to the scheduler is lost", { cause });
    }
    this.#said.end();
    for (const { lost } of this.#waiting.splice(0)) lost(this.#end);
    return this.#end;
  }
}
