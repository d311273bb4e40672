/** A peer that calls the handlers of this process, without the network. */
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";
import { type CallOptions, PEER_CLOSED, type RpcHandlers, type RpcPeer } from "../../ports/rpc.ts";
import { CALL_ENDED, DEADLINE_EXCEEDED, findHandler, toCallFailure } from "./dispatch.ts";

export class LocalPeer implements RpcPeer {
  readonly #getHandlers: () => RpcHandlers;
  readonly #clock: Clock;
  readonly #calls = new Set<AbortController>();

  /** `getHandlers` throws the failure of calls while the process serves none. */
  constructor(getHandlers: () => RpcHandlers, clock: Clock) {
    this.#getHandlers = getHandlers;
    this.#clock = clock;
  }

  async unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const { unary } = findHandler(this.#getHandlers(), path, "unary");
    const { context, wait, end } = this.#start(options);
    try {
      return await wait(unary(request, context));
    } finally {
      end();
    }
  }

  async *stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array> {
    const { stream } = findHandler(this.#getHandlers(), path, "stream");
    const { context, wait, end } = this.#start(options);
    const responses = stream(requests, context)[Symbol.asyncIterator]();
    // An abort must also end a handler whose caller has stopped asking for responses.
    context.signal.addEventListener("abort", () => void responses.return?.().catch(() => {}));
    try {
      for (let next = await wait(responses.next()); !next.done; next = await wait(responses.next()))
        yield next.value;
    } finally {
      end();
    }
  }

  close(): void {
    for (const call of this.#calls) call.abort(PEER_CLOSED);
  }

  #start({ metadata = {}, signal: callerSignal, timeoutMs = Infinity }: CallOptions) {
    callerSignal?.throwIfAborted();
    const clock = this.#clock;
    const deadlineMs = clock.ticksMs() + timeoutMs;
    const call = new AbortController();
    const { signal } = call;
    const cancel = () => call.abort(callerSignal!.reason);
    callerSignal?.addEventListener("abort", cancel);
    this.#calls.add(call);
    const wait = async <T>(work: Promise<T>): Promise<T> => {
      const timeout = { clock, ms: deadlineMs - clock.ticksMs(), signal };
      const result = await waitAtMost(timeout, work).catch((error) => {
        throw toCallFailure(error);
      });
      if (result === undefined) throw signal.aborted ? signal.reason : DEADLINE_EXCEEDED;
      return result;
    };
    const end = () => {
      callerSignal?.removeEventListener("abort", cancel);
      this.#calls.delete(call);
      call.abort(CALL_ENDED);
    };
    return { context: { metadata, signal }, wait, end };
  }
}
