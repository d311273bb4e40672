/** Serves calls over gRPC, to Loki's roles as to ours. */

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
import { unlessAborted } from "../../core/concurrency/unless-aborted.ts";
import type { RpcHandler, RpcHandlers, RpcListener, ServedCall } from "../../core/ports/rpc.ts";
import { KEEPALIVE_MS, KEEPALIVE_WAIT_MS } from "./dialer.ts";
import { messagesOf, toBuffer, toBytes } from "./messages.ts";
import { takeSnappy } from "./snappy.ts";
import { type Status, statusOf } from "./status.ts";

export interface ListenOptions {
  readonly hostname: string;
  /** 0 for a free one. */
  readonly port: number;
  readonly receiveBytesMax: number;
  readonly sendBytesMax: number;
  readonly concurrentStreamsMax?: number;
  readonly tls?: ServerTls | undefined;
  readonly authenticate?: Authenticate;
}

/** Runs before any message of a call is read. Returns why the call is refused, or undefined to serve it. */
export type Authenticate = (metadata: ServedCall["metadata"], peer: string) => string | undefined;

/** PEM. With `clientCa` only clients are let in that show a certificate of it. */
export interface ServerTls {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  readonly clientCa?: Uint8Array | undefined;
}

export async function listenGrpc(
  handlers: RpcHandlers,
  options: ListenOptions,
): Promise<RpcListener> {
  const server = new Server({
    "grpc.max_receive_message_length": options.receiveBytesMax,
    "grpc.max_send_message_length": options.sendBytesMax,
    // A querier that hangs or is cut off would keep the queries that it has taken.
    "grpc.keepalive_time_ms": KEEPALIVE_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_WAIT_MS,
    "grpc.enable_channelz": 0,
    interceptors: [
      takeSnappy(options.receiveBytesMax),
      ...(options.authenticate === undefined ? [] : [authenticating(options.authenticate)]),
    ],
    ...(options.concurrentStreamsMax && {
      "grpc.max_concurrent_streams": options.concurrentStreamsMax,
    }),
  });
  for (const [path, handler] of Object.entries(handlers)) register(server, path, handler);
  const { hostname } = options;
  const host = hostname.includes(":") ? `[${hostname}]` : hostname;
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`${host}:${options.port}`, credentialsOf(options.tls), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return {
    address: `${host}:${port}`,
    stop: async (waitMs) => {
      // A peer that is cut off never says that its connection has ended.
      const isOver = new Promise<true>((resolve) => server.tryShutdown(() => resolve(true)));
      const late = new AbortController();
      const timer = setTimeout(() => late.abort(), waitMs);
      if (!(await unlessAborted(late.signal, isOver))) server.forceShutdown();
      clearTimeout(timer);
    },
  };
}

function authenticating(authenticate: Authenticate): ServerInterceptor {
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

function credentialsOf(tls: ServerTls | undefined): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  const { cert, key, clientCa } = tls;
  return ServerCredentials.createSsl(
    clientCa === undefined ? null : toBuffer(clientCa),
    [{ cert_chain: toBuffer(cert), private_key: toBuffer(key) }],
    clientCa !== undefined,
  );
}

function register(server: Server, path: string, handler: RpcHandler): void {
  const coding = { path, requestSerialize: toBuffer, requestDeserialize: toBytes };
  const answers = { responseSerialize: toBuffer, responseDeserialize: toBytes };
  const isStream = "stream" in handler;
  const kind = { requestStream: isStream, responseStream: isStream };
  server.addService(
    { call: { ...coding, ...answers, ...kind } },
    { call: isStream ? streaming(handler.stream) : unary(handler.unary) },
  );
}

function unary(
  answer: Extract<RpcHandler, { unary: unknown }>["unary"],
): handleUnaryCall<Uint8Array, Uint8Array> {
  return (call, done) => {
    answer(call.request, servedCall(call)).then(
      (message) => done(null, message),
      (error) => done(statusOf(error)),
    );
  };
}

function streaming(
  answer: Extract<RpcHandler, { stream: unknown }>["stream"],
): handleBidiStreamingCall<Uint8Array, Uint8Array> {
  return (call) => {
    const served = servedCall(call);
    void write(call, answer(messagesOf(call), served), served.signal).then(
      () => call.end(),
      // grpc-js ends the call with the status that it is given as an error.
      (error) => call.emit("error", statusOf(error) satisfies Status),
    );
  };
}

/** Writes the answers at the pace at which they are taken, and stops when nobody waits for them. */
async function write(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  answers: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  const iterator = answers[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await unlessAborted(signal, iterator.next());
      if (next === undefined || next.done) return;
      if (call.write(next.value)) continue;
      await unlessAborted(signal, new Promise((resolve) => call.once("drain", resolve)));
    }
  } finally {
    void iterator.return?.().catch(() => {});
  }
}

function servedCall(
  call: Pick<ServerDuplexStream<Uint8Array, Uint8Array>, "metadata" | "cancelled" | "getPeer"> & {
    on(event: "cancelled", heard: () => void): unknown;
  },
): ServedCall {
  const ending = new AbortController();
  call.on("cancelled", () => ending.abort(new Error("the caller gave up")));
  return {
    metadata: textMetadata(call.metadata),
    peer: peerHost(call.getPeer()),
    signal: ending.signal,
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
