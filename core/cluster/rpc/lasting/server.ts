/** Serves the calls that arrive on lasting streams (see frames.ts). */
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../ports/codecs.ts";
import {
  RPC_CODES,
  RpcFailure,
  type RpcHandler,
  type RpcHandlers,
  type ServerCallContext,
} from "../../../ports/rpc.ts";
import { CALL_ENDED, findHandler, toCallFailure } from "../dispatch.ts";
import type { CallHeader } from "./frames.ts";
import { CallDecoder, encodeFailure, encodeFrame, FRAME, LASTING_PATH } from "./frames.ts";

export interface LastingServerDeps {
  readonly clock: Clock;
  readonly codecs: Codecs;
  /** The limit on a request after decompression. */
  readonly maxRequestBytes: number;
  /** Ends each stream once it is idle, so that a graceful stop need not wait for them. */
  readonly stopping: AbortSignal;
}

/** A caller is authenticated when its stream opens, so a stream must not outlive its token. */
const MAX_AGE_MS = 5 * 60_000;

/** Returns the handler of lasting streams, which passes their calls to `handlers`. */
export function serveLastingStreams(handlers: RpcHandlers, deps: LastingServerDeps): RpcHandlers {
  async function* stream(frames: AsyncIterable<Uint8Array>, outer: ServerCallContext) {
    const { clock, stopping } = deps;
    const endMs = clock.ticksMs() + MAX_AGE_MS;
    const input = frames[Symbol.asyncIterator]();
    const decoder = new CallDecoder();
    let call: IncomingCall | undefined;
    outer.signal.addEventListener("abort", () => call?.abort());
    yield encodeFrame(FRAME.ready);
    for (let next = readUntilCall(input, undefined); ;) {
      const frame = await unlessAborted(stopping, next);
      if (frame === undefined || outer.signal.aborted) return;
      const { header, request } = decoder.decode(frame);
      call = new IncomingCall();
      next = readUntilCall(input, call);
      const context = { ...outer, metadata: header.metadata, signal: call.signal };
      let response: Uint8Array | undefined;
      try {
        if (header.isUnary) {
          const { unary } = findHandler(handlers, header.path, "unary");
          const isCompressed = header.encoding !== ENCODINGS.none;
          response = await unary(
            isCompressed ? decompress(request, header, deps) : request,
            context,
          );
        } else {
          call.start(findHandler(handlers, header.path, "stream"), context);
          try {
            for (
              let message = await call.read();
              message !== undefined;
              message = await call.read()
            )
              yield encodeFrame(FRAME.message, message);
          } finally {
            await call.endResponses();
          }
        }
      } catch (error) {
        yield encodeFailure(toCallFailure(error));
        if (clock.ticksMs() > endMs) return;
        continue;
      } finally {
        call.abort();
      }
      const isLast = stopping.aborted || clock.ticksMs() > endMs;
      yield encodeFrame(isLast ? FRAME.lastDone : FRAME.done, response);
      if (isLast) return;
    }
  }
  return { [LASTING_PATH]: { stream } };
}

/** Passes frames to the current call. Returns the next call's frame, or undefined at the end. */
async function readUntilCall(
  input: AsyncIterator<Uint8Array>,
  call: IncomingCall | undefined,
): Promise<Uint8Array | undefined> {
  try {
    for (;;) {
      const { done, value: frame } = await input.next();
      if (done || frame[0] === FRAME.call) return frame;
      if (frame[0] === FRAME.message) await call?.deliver(frame.subarray(1));
      else if (frame[0] === FRAME.end) await call?.deliver(undefined);
      else call?.abort();
    }
  } catch {
    return undefined;
  } finally {
    call?.abort();
  }
}

function decompress(
  request: Uint8Array,
  { encoding, requestBytes: maxBytes }: CallHeader,
  { codecs, maxRequestBytes }: LastingServerDeps,
): Uint8Array {
  if (maxBytes > maxRequestBytes) {
    throw new RpcFailure(
      RPC_CODES.resourceExhausted,
      `Received message larger than max (${maxBytes} vs ${maxRequestBytes})`,
    );
  }
  return codecs.decompress(encoding as Encoding, request, { maxBytes, sizeHint: maxBytes });
}

/** Holds at most two unread requests, so that further ones stay in the transport. */
class IncomingCall {
  readonly #controller = new AbortController();
  readonly signal = this.#controller.signal;
  /** Undefined stands for the end of the requests. */
  readonly #unread: (Uint8Array | undefined)[] = [];
  #wakeReader: (() => void) | undefined;
  #wakeWriter: (() => void) | undefined;
  /**
   * A finished generator keeps its variables, such as a whole snapshot. So does the generator of an
   * idle stream, which therefore must never hold this one.
   */
  #responses: AsyncIterator<Uint8Array> | undefined;

  start(handler: Extract<RpcHandler, { stream: unknown }>, context: ServerCallContext): void {
    this.#responses = handler.stream(this.#requests(), context)[Symbol.asyncIterator]();
  }

  /** Returns the next response, or undefined if the call has ended or is cancelled. */
  async read(): Promise<Uint8Array | undefined> {
    const { done, value } = await this.#responses!.next();
    return done || this.signal.aborted ? undefined : value;
  }

  async endResponses(): Promise<void> {
    const responses = this.#responses;
    this.#responses = undefined;
    await responses?.return?.();
  }

  /** Resolves when there is room for another request. */
  deliver(request: Uint8Array | undefined): Promise<void> | undefined {
    if (this.signal.aborted) return undefined;
    this.#unread.push(request);
    this.#wakeReader?.();
    if (request === undefined || this.#unread.length < 2) return undefined;
    return new Promise((resolve) => (this.#wakeWriter = resolve));
  }

  async *#requests(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#unread.length === 0 && !this.signal.aborted)
        await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      this.signal.throwIfAborted();
      const request = this.#unread.shift();
      this.#wakeWriter?.();
      if (request === undefined) return;
      yield request;
    }
  }

  abort(): void {
    this.#controller.abort(CALL_ENDED);
    this.#wakeReader?.();
    this.#wakeWriter?.();
  }
}
