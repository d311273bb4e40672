/**
 * Makes a peer's calls on a pool of lasting streams (see frames.ts). Loki's members
 * have none, so plain calls are made until a probe has found that the peer does.
 */
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../ports/codecs.ts";
import {
  type CallOptions,
  RPC_CODES,
  type RpcDialer,
  RpcFailure,
  type RpcPeer,
} from "../../../ports/rpc.ts";
import { asTenant } from "../call-metadata.ts";
import { CALL_ENDED, DEADLINE_EXCEEDED } from "../dispatch.ts";
import { decodeFailure, encodeCall, encodeFrame, FRAME, LASTING_PATH } from "./frames.ts";

export interface LastingPeerDeps {
  readonly clock: Clock;
  readonly codecs: Codecs;
  /** Whether `grpc_compression` is set. */
  readonly compresses: boolean;
}

/**
 * After a pause of the peer, a push of every agent is in flight, and a stream costs several calls to
 * open. The default limit of a connection is 100.
 */
const MAX_IDLE_STREAMS = 64;
/** A stream that takes longer to open is probably waiting for the server's limit on streams. */
const STALLED_OPENING_MS = 250;
/** The time until the next probe, after a peer was unreachable or lacked lasting streams. */
const UNREACHABLE_PAUSE_MS = 1000;
const UNSUPPORTED_PAUSE_MS = 60_000;
/** A stream is closed if a cancelled call takes longer to end, or sends more before it does. */
const CANCEL_WAIT_MS = 2000;
const MAX_DISCARDED_MESSAGES = 8;
const MIN_COMPRESSED_BYTES = 1024;
/**
 * For less, setting up zstd costs more than the rest of the call. For more, Snappy costs less than the
 * transport's copies of the bytes that it saves.
 */
const LARGE_BYTES = 16 << 10;
/** The server has ended the stream without reading the call. */
const NOT_SERVED = new RpcFailure(RPC_CODES.unavailable, "the member is stopping");

export function withLastingStreams(dialer: RpcDialer, deps: LastingPeerDeps): RpcDialer {
  return { connect: (address) => new LastingPeer(dialer.connect(address), deps) };
}

class LastingPeer implements RpcPeer {
  readonly #peer: RpcPeer;
  readonly #deps: LastingPeerDeps;
  readonly #idle: LastingStream[] = [];
  /** The number of streams that the server has confirmed and not ended, and of those before that. */
  #readyCount = 0;
  #openingCount = 0;
  #stalledCount = 0;
  #nextProbeMs = Number.NEGATIVE_INFINITY;

  constructor(peer: RpcPeer, deps: LastingPeerDeps) {
    this.#peer = peer;
    this.#deps = deps;
  }

  async unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    options.signal?.throwIfAborted();
    const stream = this.#take();
    if (stream === undefined) return await this.#peer.unary(path, request, options);
    const call = new OutgoingCall(stream, options, this.#deps.clock);
    try {
      const minBytes = this.#deps.compresses ? MIN_COMPRESSED_BYTES : LARGE_BYTES;
      const isCompressed = request.length >= minBytes && !options.isCompressed;
      const { encoding, bytes } = isCompressed
        ? await compressOnce(request, this.#deps)
        : { encoding: ENCODINGS.none, bytes: request };
      const { metadata = {} } = options;
      const requestBytes = isCompressed ? request.length : 0;
      const header = { path, metadata, isUnary: true, encoding, requestBytes };
      call.start(encodeCall(header, bytes));
      return (await call.read()).subarray(1);
    } catch (error) {
      if (error !== NOT_SERVED) throw error;
    } finally {
      this.#finish(call);
    }
    return await this.#peer.unary(path, request, options);
  }

  async *stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array> {
    options.signal?.throwIfAborted();
    const stream = this.#take();
    if (stream === undefined) return yield* this.#peer.stream(path, requests, options);
    const call = new OutgoingCall(stream, options, this.#deps.clock);
    // An abort must also end a call whose reader has stopped asking for responses.
    const finish = () => this.#finish(call);
    options.signal?.addEventListener("abort", finish);
    try {
      call.start(encodeCall({ path, metadata: options.metadata ?? {} }), requests);
      for (let frame = await call.read(); frame[0] === FRAME.message; frame = await call.read())
        yield frame.subarray(1);
    } finally {
      options.signal?.removeEventListener("abort", finish);
      finish();
    }
  }

  close(): void {
    this.#peer.close();
  }

  #take(): LastingStream | undefined {
    const idle = this.#idle.pop();
    if (idle !== undefined) return idle;
    if (this.#readyCount > 0) return this.#open();
    if (this.#openingCount === 0 && this.#deps.clock.ticksMs() >= this.#nextProbeMs) {
      const probe = this.#open();
      void probe.ready.then((isReady) => isReady && this.#release(probe));
    }
    return undefined;
  }

  #open(): LastingStream {
    const stream = new LastingStream(this.#peer);
    this.#openingCount++;
    void this.#makeRoomIfStalled(stream);
    void stream.ready.then(async (isReady) => {
      this.#openingCount--;
      if (isReady) this.#readyCount++;
      const error = await stream.ended;
      const position = this.#idle.indexOf(stream);
      if (position >= 0) this.#idle.splice(position, 1);
      if (isReady) return void this.#readyCount--;
      const isUnsupported = error instanceof RpcFailure && error.code === RPC_CODES.unimplemented;
      this.#nextProbeMs =
        this.#deps.clock.ticksMs() + (isUnsupported ? UNSUPPORTED_PAUSE_MS : UNREACHABLE_PAUSE_MS);
    });
    return stream;
  }

  async #makeRoomIfStalled({ ready }: LastingStream): Promise<void> {
    const timeout = { clock: this.#deps.clock, ms: STALLED_OPENING_MS };
    if ((await waitAtMost(timeout, ready)) !== undefined) return;
    this.#stalledCount++;
    for (const idle of this.#idle.splice(0)) idle.close();
    await ready;
    this.#stalledCount--;
  }

  #finish(call: OutgoingCall): void {
    if (call.isFinished) return;
    const drained = call.finish();
    if (drained === undefined) this.#release(call.stream);
    else void drained.then(() => this.#release(call.stream));
  }

  #release(stream: LastingStream): void {
    if (stream.isEnded) return;
    if (this.#idle.length >= MAX_IDLE_STREAMS || this.#stalledCount > 0) stream.close();
    else this.#idle.push(stream);
  }
}

/** The replicas of a push get the same request, which is compressed for the first. */
const COMPRESSED = new WeakMap<Uint8Array, Promise<{ encoding: Encoding; bytes: Uint8Array }>>();

function compressOnce(request: Uint8Array, { codecs, compresses }: LastingPeerDeps) {
  const compress = async (encoding: Encoding) => ({
    encoding,
    bytes: await codecs.compress(encoding, request),
  });
  const encoding = compresses && request.length >= LARGE_BYTES ? ENCODINGS.zstd : ENCODINGS.snappy;
  // Every runtime reads zstd, which is several times as fast as gzip, but not all write it.
  const result =
    COMPRESSED.get(request) ?? compress(encoding).catch(() => compress(ENCODINGS.gzip));
  COMPRESSED.set(request, result);
  return result;
}

/** One call on a lasting stream. */
class OutgoingCall {
  readonly stream: LastingStream;
  isFinished = false;
  readonly #signal: AbortSignal | undefined;
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  #state: "new" | "running" | "done" = "new";
  /** The frame that was awaited when the call timed out or was cancelled. */
  #unread: Promise<Uint8Array> | undefined;
  #requestFailure: { readonly error: unknown } | undefined;

  constructor(stream: LastingStream, { signal, timeoutMs = Infinity }: CallOptions, clock: Clock) {
    this.stream = stream;
    this.#signal = signal;
    this.#clock = clock;
    this.#deadlineMs = clock.ticksMs() + timeoutMs;
  }

  start(frame: Uint8Array, requests?: AsyncIterable<Uint8Array>): void {
    this.#state = "running";
    void this.stream.write(frame);
    if (requests !== undefined) void this.#send(requests);
  }

  /** Returns the next `message` or `done` frame. Throws the call's failure. */
  async read(): Promise<Uint8Array> {
    const signal = this.#signal;
    signal?.throwIfAborted();
    this.#unread = this.stream.read();
    const timeout = { clock: this.#clock, ms: this.#deadlineMs - this.#clock.ticksMs(), signal };
    const frame = await waitAtMost(timeout, this.#unread).catch((error) => {
      throw this.#requestFailure === undefined ? error : this.#requestFailure.error;
    });
    signal?.throwIfAborted();
    if (frame === undefined) throw DEADLINE_EXCEEDED;
    this.#unread = undefined;
    if (frame[0] !== FRAME.message) this.#state = "done";
    if (frame[0] === FRAME.failure) throw decodeFailure(frame);
    return frame;
  }

  /** Cancels the call if it still runs. The result then resolves when the stream is free or closed. */
  finish(): Promise<void> | undefined {
    this.isFinished = true;
    if (this.#state !== "running" || this.stream.isEnded) return undefined;
    void this.stream.write(encodeFrame(FRAME.cancel));
    const drain = async () => {
      let frame = await (this.#unread ?? this.stream.read());
      for (let count = 0; frame[0] === FRAME.message && count < MAX_DISCARDED_MESSAGES; count++)
        frame = await this.stream.read();
      return frame[0] !== FRAME.message;
    };
    return waitAtMost({ clock: this.#clock, ms: CANCEL_WAIT_MS }, drain()).then(
      (isDrained) => (isDrained ? undefined : this.stream.close()),
      () => {},
    );
  }

  async #send(requests: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const request of requests) {
        // The stream may carry another call by now.
        if (this.isFinished) return;
        await this.stream.write(encodeFrame(FRAME.message, request));
      }
      if (!this.isFinished) void this.stream.write(encodeFrame(FRAME.end));
    } catch (error) {
      this.#requestFailure = { error };
      if (!this.isFinished) this.stream.close();
    }
  }
}

/** One gRPC stream. It always waits for the next frame, so that its end is noticed while it is idle. */
class LastingStream {
  /** Resolves to whether the server has confirmed the stream. */
  readonly ready: Promise<boolean>;
  isEnded = false;
  readonly #end = Promise.withResolvers<unknown>();
  readonly #closing = new AbortController();
  readonly #frames: AsyncIterator<Uint8Array>;
  readonly #unsent: { readonly frame: Uint8Array; readonly sent: () => void }[] = [];
  #wake: (() => void) | undefined;
  /** Undefined after a `message` frame, because reading ahead would weaken the backpressure. */
  #next: Promise<Uint8Array> | undefined;

  constructor(peer: RpcPeer) {
    // Loki rejects a call without a tenant before it looks for the method.
    const options = asTenant(SINGLE_TENANT, { signal: this.#closing.signal, isCompressed: true });
    this.#frames = peer.stream(LASTING_PATH, this.#listUnsent(), options)[Symbol.asyncIterator]();
    const first = this.#receive();
    this.ready = first.then(
      () => true,
      () => false,
    );
    this.#readAhead(first.then(() => this.#receive()));
  }

  /** Resolves to the reason why the stream has ended. */
  get ended(): Promise<unknown> {
    return this.#end.promise;
  }

  /** Resolves when the transport has taken the frame. */
  write(frame: Uint8Array): Promise<void> {
    const { promise, resolve: sent } = Promise.withResolvers<void>();
    if (this.isEnded) sent();
    else this.#unsent.push({ frame, sent });
    this.#wake?.();
    return promise;
  }

  async read(): Promise<Uint8Array> {
    const next = this.#next ?? this.#receive();
    this.#next = undefined;
    const frame = await next;
    if (frame[0] === FRAME.lastDone) this.close();
    else if (frame[0] !== FRAME.message) this.#readAhead(this.#receive());
    return frame;
  }

  close(reason: unknown = CALL_ENDED): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#closing.abort(CALL_ENDED);
    this.#frames.return?.().catch(() => {});
    for (const { sent } of this.#unsent.splice(0)) sent();
    this.#wake?.();
    this.#end.resolve(reason);
  }

  #readAhead(next: Promise<Uint8Array>): void {
    this.#next = next;
    next.catch(() => {});
  }

  async #receive(): Promise<Uint8Array> {
    try {
      const { done, value } = await this.#frames.next();
      if (done) throw NOT_SERVED;
      return value;
    } catch (error) {
      this.close(error);
      throw error;
    }
  }

  async *#listUnsent(): AsyncGenerator<Uint8Array> {
    while (!this.isEnded) {
      const next = this.#unsent.shift();
      next?.sent();
      if (next !== undefined) yield next.frame;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
