/** The gRPC server, for both Loki and lokits peers. */

import {
  type handleBidiStreamingCall,
  type handleUnaryCall,
  type Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  ServerInterceptingCall,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import { unlessAborted } from "../../../core/lib/concurrency/unless-aborted.ts";
import type {
  RpcHandler,
  RpcHandlers,
  RpcListener,
  ServerCallContext,
} from "../../../core/ports/rpc.ts";
import { KEEPALIVE_MS, KEEPALIVE_TIMEOUT_MS } from "./dialer.ts";
import { readMessages, reserveOutgoing, toBuffer, toBytes, writeMessage } from "./messages.ts";
import { createSnappyInterceptor } from "./snappy.ts";
import { type Status, toStatus } from "./status.ts";

export interface ListenOptions {
  readonly hostname: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly maxReceiveBytes: number;
  readonly maxSendBytes: number;
  readonly maxConcurrentStreams?: number;
  readonly tls?: ServerTls | undefined;
  readonly authenticate?: Authenticate;
  /** Is charged for requests until they are handled, and for responses until they are sent. */
  readonly memory?: MemoryHolder;
}

/**
 * Runs before any message of a call is read. Returns the reason for rejecting the call, or
 * undefined to serve it.
 */
export type Authenticate = (
  metadata: ServerCallContext["metadata"],
  peer: string,
) => string | undefined;

/**
 * Certificates and keys are PEM. With `clientCa`, clients must present a certificate signed by that
 * CA.
 */
export interface ServerTls {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  readonly clientCa?: Uint8Array | undefined;
  readonly minVersion?: "TLSv1.2" | "TLSv1.3" | undefined;
  /** Colon-separated OpenSSL names. */
  readonly ciphers?: string | undefined;
}

/** Starts a gRPC server for the given handlers, and resolves once its port is bound. */
export async function listenGrpc(
  handlers: RpcHandlers,
  options: ListenOptions,
): Promise<RpcListener> {
  const server = new Server({
    "grpc.max_receive_message_length": options.maxReceiveBytes,
    "grpc.max_send_message_length": options.maxSendBytes,
    // Without keepalives, a hung or partitioned querier would hold its queries forever.
    "grpc.keepalive_time_ms": KEEPALIVE_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
    "grpc.enable_channelz": 0,
    interceptors: [
      createSnappyInterceptor(options.maxReceiveBytes),
      ...(options.authenticate === undefined ? [] : [createAuthInterceptor(options.authenticate)]),
    ],
    ...(options.maxConcurrentStreams && {
      "grpc.max_concurrent_streams": options.maxConcurrentStreams,
    }),
  });
  for (const [path, handler] of Object.entries(handlers))
    register(server, path, handler, options.memory);
  const { hostname } = options;
  const host = hostname.includes(":") ? `[${hostname}]` : hostname;
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`${host}:${options.port}`, createCredentials(options.tls), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return {
    address: `${host}:${port}`,
    stop: async (waitMs) => {
      // A partitioned peer never closes its connection, so a graceful shutdown needs a timeout.
      const shutDown = new Promise<true>((resolve) => server.tryShutdown(() => resolve(true)));
      const timeout = new AbortController();
      const timer = setTimeout(() => timeout.abort(), waitMs);
      if (!(await unlessAborted(timeout.signal, shutDown))) server.forceShutdown();
      clearTimeout(timer);
    },
  };
}

function createAuthInterceptor(authenticate: Authenticate): ServerInterceptor {
  return (_, call) =>
    new ServerInterceptingCall(call, {
      start: (start) =>
        start({
          onReceiveMetadata: (metadata, next) => {
            const details = authenticate(textMetadata(metadata), peerHost(call.getPeer()));
            if (details === undefined) next(metadata);
            else call.sendStatus({ code: status.UNAUTHENTICATED, details });
          },
        }),
    });
}

function createCredentials(tls: ServerTls | undefined): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  const { cert, key, clientCa, minVersion, ciphers } = tls;
  const credentials = ServerCredentials.createSsl(
    clientCa === undefined ? null : toBuffer(clientCa),
    [{ cert_chain: toBuffer(cert), private_key: toBuffer(key) }],
    clientCa !== undefined,
  );
  // `createSsl` takes neither option, but the server passes this object on to node:tls.
  Object.assign(
    credentials._getSecureContextOptions()!,
    minVersion && { minVersion },
    ciphers && { ciphers },
  );
  return credentials;
}

function register(
  server: Server,
  path: string,
  handler: RpcHandler,
  memory: MemoryHolder | undefined,
): void {
  const requestCodec = { path, requestSerialize: toBuffer, requestDeserialize: toBytes };
  const responseCodec = { responseSerialize: toBuffer, responseDeserialize: toBytes };
  const isStream = "stream" in handler;
  const kind = { requestStream: isStream, responseStream: isStream };
  // Each handler becomes a service with one method. Requests are routed by `path`, so the name
  // `call` is arbitrary.
  server.addService(
    { call: { ...requestCodec, ...responseCodec, ...kind } },
    { call: isStream ? wrapStream(handler.stream, memory) : wrapUnary(handler.unary, memory) },
  );
}

function wrapUnary(
  handle: Extract<RpcHandler, { unary: unknown }>["unary"],
  memory: MemoryHolder | undefined,
): handleUnaryCall<Uint8Array, Uint8Array> {
  return (call, done) => {
    const request = memory?.createReservation();
    request?.forceReserve(call.request.length);
    handle(call.request, createCallContext(call))
      .finally(() => request?.close())
      .then(
        (message) => {
          if (call.cancelled) return;
          const reservation = reserveOutgoing(message, memory);
          // grpc-js emits this event whenever a call ends, also after a success.
          call.once("cancelled", () => reservation?.close());
          done(null, message);
        },
        (error) => done(toStatus(error)),
      );
  };
}

function wrapStream(
  handle: Extract<RpcHandler, { stream: unknown }>["stream"],
  memory: MemoryHolder | undefined,
): handleBidiStreamingCall<Uint8Array, Uint8Array> {
  return (call) => {
    const context = createCallContext(call);
    void writeResponses(
      call,
      handle(readMessages(call, memory, context.signal), context),
      memory,
      context.signal,
    ).then(
      () => call.end(),
      // grpc-js ends the call with the status that it is given as an error.
      (error) => call.emit("error", toStatus(error) satisfies Status),
    );
  };
}

/** Writes responses with backpressure, and stops when the call is cancelled. */
async function writeResponses(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  responses: AsyncIterable<Uint8Array>,
  memory: MemoryHolder | undefined,
  signal: AbortSignal,
): Promise<void> {
  const iterator = responses[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await unlessAborted(signal, iterator.next());
      if (next === undefined || next.done) return;
      void writeMessage(call, next.value, memory, signal);
      if (!call.writableNeedDrain) continue;
      await unlessAborted(signal, new Promise((resolve) => call.once("drain", resolve)));
    }
  } finally {
    void iterator.return?.().catch(() => {});
  }
}

function createCallContext(
  call: Pick<ServerDuplexStream<Uint8Array, Uint8Array>, "metadata" | "cancelled" | "getPeer"> & {
    on(event: "cancelled", listener: () => void): unknown;
  },
): ServerCallContext {
  const controller = new AbortController();
  call.on("cancelled", () => controller.abort(new Error("cancelled by the caller")));
  return {
    metadata: textMetadata(call.metadata),
    peer: peerHost(call.getPeer()),
    signal: controller.signal,
  };
}

function peerHost(peer: string): string {
  return peer.replace(/:\d+$/, "");
}

function textMetadata(all: Metadata): Record<string, string> {
  const metadata: Record<string, string> = {};
  for (const [name, value] of Object.entries(all.getMap())) {
    if (typeof value === "string") metadata[name] = value;
  }
  return metadata;
}
