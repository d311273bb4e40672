/**
 * The gRPC client for calls to other cluster members. It uses `@grpc/grpc-js`, which interoperates
 * with Go peers on both Bun and Node.
 */
import { isIP } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientDuplexStream,
  credentials,
  InterceptingCall,
  type Interceptor,
  Metadata,
} from "@grpc/grpc-js";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import { unlessAborted } from "../../../core/lib/concurrency/unless-aborted.ts";
import {
  type CallOptions,
  PEER_CLOSED,
  type RpcDialer,
  type RpcPeer,
} from "../../../core/ports/rpc.ts";
import { readMessages, reserveOutgoing, toBuffer, toBytes, writeMessage } from "./messages.ts";
import { toRpcFailure } from "./status.ts";

export interface DialerOptions {
  readonly maxReceiveBytes: number;
  readonly maxSendBytes: number;
  readonly compression?: "gzip" | "none";
  readonly tls?: ClientTls | undefined;
  /** Is charged for requests until they are sent. Pushes are reserved by the distributor instead. */
  readonly memory?: MemoryHolder | undefined;
  /** Metadata that is added to every call. */
  readonly headers?: () => Readonly<Record<string, string>>;
}

/**
 * Certificates and keys are PEM. If set, `serverName` is verified in place of the peer's address.
 */
export interface ClientTls {
  readonly ca?: Uint8Array | undefined;
  readonly cert?: Uint8Array | undefined;
  readonly key?: Uint8Array | undefined;
  readonly serverName?: string | undefined;
  readonly skipVerify?: boolean;
}

/** The keepalive interval and timeout match those of Loki's clients. */
export const KEEPALIVE_MS = 20_000;
export const KEEPALIVE_TIMEOUT_MS = 10_000;
const RECONNECT_MS = 1000;
const MAX_RECONNECT_MS = 5000;

/** The flow-control window. HTTP/2's default of 64 KiB stalls both sides. */
const WINDOW_BYTES = 1 << 20;

const GZIP_ALGORITHM_ID = 2;
const NO_COMPRESS_FLAG = 2;
const MIN_COMPRESS_BYTES = 1024;
/**
 * grpc-js starts a compressor of this size for each message at once. When calls pile up at a stalled
 * peer, the messages that are smaller than that are therefore sent as they are.
 */
const COMPRESSOR_BYTES = 256 << 10;
const MAX_COMPRESSING_CALLS = 32;

/**
 * Sends small messages uncompressed, because gzip would cost more than the rest of the call. gRPC
 * flags compression per message.
 */
class SelectiveCompressionCall extends InterceptingCall {
  minBytes = MIN_COMPRESS_BYTES;

  override sendMessageWithContext(context: object, message: Uint8Array): void {
    const isSmall = message.length < this.minBytes;
    super.sendMessageWithContext(
      isSmall ? { ...context, flags: NO_COMPRESS_FLAG } : context,
      message,
    );
  }
}

const skipSmallCompression: Interceptor = (options, next) => {
  const call = new SelectiveCompressionCall(next(options));
  if ((options as CallOptions).isCompressed) call.minBytes = Number.POSITIVE_INFINITY;
  return call;
};

function addHeaders(headers: () => Readonly<Record<string, string>>): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, listener, next) => {
        for (const [name, value] of Object.entries(headers())) metadata.set(name, value);
        next(metadata, listener);
      },
    });
}

/** Opens gRPC connections to peers. All connections share the same limits and TLS settings. */
export class GrpcDialer implements RpcDialer {
  readonly #options: ChannelOptions;
  readonly #memory: MemoryHolder | undefined;
  readonly #tls: ClientTls | undefined;

  constructor({
    maxReceiveBytes,
    maxSendBytes,
    compression = "none",
    tls,
    headers,
    memory,
  }: DialerOptions) {
    this.#memory = memory;
    this.#tls = tls;
    this.#options = {
      "grpc.max_receive_message_length": maxReceiveBytes,
      "grpc.max_send_message_length": maxSendBytes,
      "grpc-node.flow_control_window": WINDOW_BYTES,
      "grpc.keepalive_time_ms": KEEPALIVE_MS,
      "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
      "grpc.keepalive_permit_without_calls": 1,
      "grpc.initial_reconnect_backoff_ms": RECONNECT_MS,
      "grpc.max_reconnect_backoff_ms": MAX_RECONNECT_MS,
      // A push that is sent twice is stored twice, so callers retry only where that is safe.
      "grpc.enable_retries": 0,
      "grpc.enable_http_proxy": 0,
      "grpc.enable_channelz": 0,
      "grpc.service_config_disable_resolution": 1,
      // By default, grpc-js shares connections between clients with the same address and options.
      "grpc.use_local_subchannel_pool": 1,
      ...(compression === "gzip" && {
        "grpc.default_compression_algorithm": GZIP_ALGORITHM_ID,
      }),
      interceptors: [
        ...(headers === undefined ? [] : [addHeaders(headers)]),
        ...(compression === "gzip" ? [skipSmallCompression] : []),
      ],
    };
  }

  connect(address: string): RpcPeer {
    if (this.#tls === undefined) {
      return new GrpcPeer(
        new Client(address, credentials.createInsecure(), this.#options),
        this.#memory,
      );
    }
    // The name to verify defaults to the address without its port and IPv6 brackets.
    const name = this.#tls.serverName || address.replace(/:\d+$/, "").replaceAll(/[[\]]/g, "");
    const options = {
      ...this.#options,
      // TLS server name indication (SNI) cannot carry an IP address, so a placeholder is sent
      // instead. The certificate is still verified against the real address.
      "grpc.ssl_target_name_override": isIP(name) === 0 ? name : "address",
    };
    return new GrpcPeer(
      new Client(address, createTlsCredentials(this.#tls, name), options),
      this.#memory,
    );
  }
}

function createTlsCredentials(tls: ClientTls, name: string): ChannelCredentials {
  const { ca, cert, key, skipVerify = false } = tls;
  const pem = (bytes: Uint8Array | undefined) => (bytes === undefined ? null : toBuffer(bytes));
  return credentials.createSsl(pem(ca), pem(key), pem(cert), {
    rejectUnauthorized: !skipVerify,
    checkServerIdentity: (_, certificate) =>
      skipVerify ? undefined : checkServerIdentity(name, certificate as PeerCertificate),
  });
}

class GrpcPeer implements RpcPeer {
  readonly #client: Client;
  readonly #memory: MemoryHolder | undefined;
  readonly #calls = new Set<{ cancel(): void }>();
  #unaryCalls = 0;
  #isClosed = false;

  constructor(client: Client, memory: MemoryHolder | undefined) {
    this.#memory = memory;
    this.#client = client;
  }

  unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const { signal } = options;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const skipsGzip =
        this.#unaryCalls >= MAX_COMPRESSING_CALLS && request.length < COMPRESSOR_BYTES;
      const call = this.#client.makeUnaryRequest(
        path,
        toBuffer,
        toBytes,
        request,
        toMetadata(options),
        toCallOptions(skipsGzip ? { ...options, isCompressed: true } : options),
        (error, response) => {
          this.#unaryCalls--;
          reservation?.close();
          this.#calls.delete(call);
          signal?.removeEventListener("abort", cancel);
          if (error === null) resolve(response!);
          else reject(signal?.aborted ? signal.reason : this.#translateError(error));
        },
      );
      this.#unaryCalls++;
      const reservation = reserveOutgoing(request, this.#memory);
      const cancel = () => call.cancel();
      signal?.addEventListener("abort", cancel);
      this.#calls.add(call);
    });
  }

  async *stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array> {
    const { signal } = options;
    signal?.throwIfAborted();
    const call = this.#client.makeBidiStreamRequest(
      path,
      toBuffer,
      toBytes,
      toMetadata(options),
      toCallOptions(options),
    );
    const cancel = () => call.cancel();
    signal?.addEventListener("abort", cancel);
    this.#calls.add(call);
    let failed: { readonly error: unknown } | undefined;
    void send(call, requests, this.#memory).catch((error) => {
      failed = { error };
      call.cancel();
    });
    try {
      yield* readMessages(call, this.#memory, signal);
    } catch (error) {
      signal?.throwIfAborted();
      // If the request stream failed, this side cancelled the call, so report that failure.
      throw failed === undefined ? this.#translateError(error) : failed.error;
    } finally {
      signal?.removeEventListener("abort", cancel);
      this.#calls.delete(call);
      // Ignore the error that the cancellation raises.
      call.on("error", () => {});
      call.cancel();
    }
  }

  #translateError(error: unknown): Error {
    return this.#isClosed ? PEER_CLOSED : toRpcFailure(error);
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#calls) call.cancel();
    this.#client.close();
  }
}

/** Sends requests, with backpressure, until they run out or the call ends. */
async function send(
  call: ClientDuplexStream<Uint8Array, Uint8Array>,
  requests: AsyncIterable<Uint8Array>,
  memory: MemoryHolder | undefined,
): Promise<void> {
  const ended = new AbortController();
  for (const event of ["status", "error", "close"]) call.once(event, () => ended.abort(event));
  const iterator = requests[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await unlessAborted(ended.signal, iterator.next());
      // Undefined means that the call ended before the next request was ready.
      if (next === undefined) return;
      if (next.done) break;
      await writeMessage(call, next.value, memory, ended.signal);
    }
    call.end();
  } finally {
    void iterator.return?.();
  }
}

function toMetadata({ metadata = {} }: CallOptions): Metadata {
  const result = new Metadata();
  for (const [name, value] of Object.entries(metadata)) result.set(name, value);
  return result;
}

/** grpc-js passes these options on to the interceptors. */
function toCallOptions({ timeoutMs, isCompressed }: CallOptions) {
  return { isCompressed, ...(timeoutMs !== undefined && { deadline: Date.now() + timeoutMs }) };
}
