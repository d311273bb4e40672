/** Calls to other processes over gRPC. `@grpc/grpc-js` speaks HTTP/2 with Go's peers, on Bun as on Node. */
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
import { unlessAborted } from "../../core/concurrency/unless-aborted.ts";
import {
  type CallOptions,
  PEER_CLOSED,
  type RpcDialer,
  type RpcPeer,
} from "../../core/ports/rpc.ts";
import { messagesOf, toBuffer, toBytes } from "./messages.ts";
import { failureOf } from "./status.ts";

export interface DialerOptions {
  readonly receiveBytesMax: number;
  readonly sendBytesMax: number;
  readonly compression?: "gzip" | "none";
  readonly tls?: ClientTls | undefined;
  /** Metadata that is added to every call. */
  readonly headers?: () => Readonly<Record<string, string>>;
}

/** PEM; `serverName` is expected in the peer's certificate in place of its address. */
export interface ClientTls {
  readonly ca?: Uint8Array | undefined;
  readonly cert?: Uint8Array | undefined;
  readonly key?: Uint8Array | undefined;
  readonly serverName?: string | undefined;
  readonly skipVerify?: boolean;
}

/** Loki's clients ask so often whether the peer is there, and wait so long for it. */
export const KEEPALIVE_MS = 20_000;
export const KEEPALIVE_WAIT_MS = 10_000;
const RECONNECT_MS = 1000;
const RECONNECT_MAX_MS = 5000;

/** What a peer may send before it is told to go on. HTTP/2's own 64 KiB have both wait for each other. */
const WINDOW_BYTES = 1 << 20;

const GZIP = 2;
const NO_COMPRESS = 2;
const SMALL_BYTES = 1024;

/** Each message says whether it is packed. For a question of a few bytes gzip costs more than the rest of the call. */
class SparingCall extends InterceptingCall {
  override sendMessageWithContext(context: object, message: Uint8Array): void {
    const isSmall = message.length < SMALL_BYTES;
    super.sendMessageWithContext(isSmall ? { ...context, flags: NO_COMPRESS } : context, message);
  }
}

const smallAsTheyAre: Interceptor = (options, next) => new SparingCall(next(options));

function addHeaders(headers: () => Readonly<Record<string, string>>): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, listener, next) => {
        for (const [name, value] of Object.entries(headers())) metadata.set(name, value);
        next(metadata, listener);
      },
    });
}

export class GrpcDialer implements RpcDialer {
  readonly #options: ChannelOptions;
  readonly #tls: ClientTls | undefined;

  constructor({
    receiveBytesMax,
    sendBytesMax,
    compression = "none",
    tls,
    headers,
  }: DialerOptions) {
    this.#tls = tls;
    this.#options = {
      "grpc.max_receive_message_length": receiveBytesMax,
      "grpc.max_send_message_length": sendBytesMax,
      "grpc-node.flow_control_window": WINDOW_BYTES,
      "grpc.keepalive_time_ms": KEEPALIVE_MS,
      "grpc.keepalive_timeout_ms": KEEPALIVE_WAIT_MS,
      "grpc.keepalive_permit_without_calls": 1,
      "grpc.initial_reconnect_backoff_ms": RECONNECT_MS,
      "grpc.max_reconnect_backoff_ms": RECONNECT_MAX_MS,
      // A push that is sent twice is stored twice; who may ask again does so by itself.
      "grpc.enable_retries": 0,
      "grpc.enable_http_proxy": 0,
      "grpc.enable_channelz": 0,
      "grpc.service_config_disable_resolution": 1,
      "grpc.use_local_subchannel_pool": 1,
      ...(compression === "gzip" && {
        "grpc.default_compression_algorithm": GZIP,
      }),
      interceptors: [
        ...(headers === undefined ? [] : [addHeaders(headers)]),
        ...(compression === "gzip" ? [smallAsTheyAre] : []),
      ],
    };
  }

  connect(address: string): RpcPeer {
    if (this.#tls === undefined) {
      return new GrpcPeer(new Client(address, credentials.createInsecure(), this.#options));
    }
    const name = this.#tls.serverName || address.replace(/:\d+$/, "").replaceAll(/[[\]]/g, "");
    const options = {
      ...this.#options,
      // A handshake has no place for an address, and the certificate is held against it all the same.
      "grpc.ssl_target_name_override": isIP(name) === 0 ? name : "address",
    };
    return new GrpcPeer(new Client(address, secured(this.#tls, name), options));
  }
}

function secured(tls: ClientTls, name: string): ChannelCredentials {
  const { ca, cert, key, skipVerify = false } = tls;
  const pem = (bytes: Uint8Array | undefined) => (bytes === undefined ? null : toBuffer(bytes));
  return credentials.createSsl(pem(ca), pem(key), pem(cert), {
    rejectUnauthorized: !skipVerify,
    checkServerIdentity: (_, shown) =>
      skipVerify ? undefined : checkServerIdentity(name, shown as PeerCertificate),
  });
}

class GrpcPeer implements RpcPeer {
  readonly #client: Client;
  readonly #calls = new Set<{ cancel(): void }>();
  #isClosed = false;

  constructor(client: Client) {
    this.#client = client;
  }

  unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const { signal } = options;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const call = this.#client.makeUnaryRequest(
        ...[path, toBuffer, toBytes, request, metadataOf(options), callOptionsOf(options)],
        (error, answer) => {
          this.#calls.delete(call);
          signal?.removeEventListener("abort", giveUp);
          if (error === null) resolve(answer!);
          else reject(signal?.aborted ? signal.reason : this.#failureOf(error));
        },
      );
      const giveUp = () => call.cancel();
      signal?.addEventListener("abort", giveUp);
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
      ...[path, toBuffer, toBytes, metadataOf(options), callOptionsOf(options)],
    );
    const giveUp = () => call.cancel();
    signal?.addEventListener("abort", giveUp);
    this.#calls.add(call);
    let failed: { readonly error: unknown } | undefined;
    void send(call, requests).catch((error) => {
      failed = { error };
      call.cancel();
    });
    try {
      yield* messagesOf(call);
    } catch (error) {
      signal?.throwIfAborted();
      // Where the requests have failed, the end of the call is our own doing.
      throw failed === undefined ? this.#failureOf(error) : failed.error;
    } finally {
      signal?.removeEventListener("abort", giveUp);
      this.#calls.delete(call);
      // Nobody listens any more to how it ends.
      call.on("error", () => {});
      call.cancel();
    }
  }

  #failureOf(error: unknown): Error {
    return this.#isClosed ? PEER_CLOSED : failureOf(error);
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#calls) call.cancel();
    this.#client.close();
  }
}

/** Sends what there is, at the pace at which it is taken, until the call is over. */
async function send(
  call: ClientDuplexStream<Uint8Array, Uint8Array>,
  requests: AsyncIterable<Uint8Array>,
): Promise<void> {
  const over = new AbortController();
  for (const event of ["status", "error", "close"]) call.once(event, () => over.abort(event));
  const iterator = requests[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await unlessAborted(over.signal, iterator.next());
      if (next === undefined) return;
      if (next.done) break;
      const taken = new Promise((resolve) => call.write(next.value, resolve));
      await unlessAborted(over.signal, taken);
    }
    call.end();
  } finally {
    void iterator.return?.();
  }
}

function metadataOf({ metadata = {} }: CallOptions): Metadata {
  const found = new Metadata();
  for (const [name, value] of Object.entries(metadata)) found.set(name, value);
  return found;
}

function callOptionsOf({ timeoutMs }: CallOptions) {
  return timeoutMs === undefined ? {} : { deadline: Date.now() + timeoutMs };
}
