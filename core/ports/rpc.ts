/**
 * Calls between the roles of a cluster, as gRPC has them. Messages are bytes here; core/cluster/rpc knows what they mean.
 *
 *   await peer.unary("/logproto.Pusher/Push", request, { metadata: { "x-scope-orgid": "fake" }, timeoutMs: 5000 });
 */

/** Names in lower case, values in ASCII. */
export type Metadata = Readonly<Record<string, string>>;

export interface CallOptions {
  readonly metadata?: Metadata;
  /** After so long the call ends with DEADLINE_EXCEEDED; the peer is told of it. No bound when left out. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Another process by its address. It is connected to when it is first called, and again after a failure.
 * Calls reject with RpcFailure, and with the signal's reason when the caller gave up.
 */
export interface RpcPeer {
  /** One message there, one back. */
  unary(path: string, request: Uint8Array, options?: CallOptions): Promise<Uint8Array>;
  /**
   * Messages both ways. Requests are taken as they come, and the call is half closed when they end. Nothing is
   * sent before the first answer is asked for. Who leaves the loop over the answers cancels the call.
   */
  stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options?: CallOptions,
  ): AsyncIterable<Uint8Array>;
  /** Ends all calls that are under way, with PEER_CLOSED. */
  close(): void;
}

/** Makes peers of addresses, `10.0.0.1:9095`. Each call makes a connection of its own. */
export interface RpcDialer {
  connect(address: string): RpcPeer;
}

/** A call as its server sees it. */
export interface ServedCall {
  /** The caller's IP address, where the transport knows it. */
  readonly peer?: string;
  readonly metadata: Metadata;
  /** Aborted when nobody waits for the answer any more. */
  readonly signal: AbortSignal;
}

/** What they throw reaches the caller: an RpcFailure as it is, other errors with status UNKNOWN. */
export type RpcHandler =
  | { readonly unary: (request: Uint8Array, call: ServedCall) => Promise<Uint8Array> }
  | {
      readonly stream: (
        requests: AsyncIterable<Uint8Array>,
        call: ServedCall,
      ) => AsyncIterable<Uint8Array>;
    };

/** By path, `/package.Service/Method`. Others are UNIMPLEMENTED. */
export type RpcHandlers = Readonly<Record<string, RpcHandler>>;

export interface RpcListener {
  /** As peers can connect to it. */
  readonly address: string;
  /** Takes no new calls, waits so long for those under way, and ends the rest. */
  stop(waitMs: number): Promise<void>;
}

/** gRPC's own codes. Loki's roles use statuses of HTTP beside them, such as 429. */
export const RPC_CODES = {
  cancelled: 1,
  unknown: 2,
  deadlineExceeded: 4,
  resourceExhausted: 8,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** A message of any type inside a status, google.protobuf.Any. */
export interface RpcDetail {
  /** `type.googleapis.com/httpgrpc.HTTPResponse`. */
  readonly type: string;
  readonly value: Uint8Array;
}

/** A call that ended with another status than OK. */
export class RpcFailure extends Error {
  override readonly name = "RpcFailure";
  readonly code: number;
  readonly details: readonly RpcDetail[];

  constructor(code: number, message: string, details: readonly RpcDetail[] = []) {
    super(message);
    this.code = code;
    this.details = details;
  }
}

/** Users read it when members hang: it was not they who called their query off. */
export const PEER_CLOSED = new RpcFailure(
  RPC_CODES.unavailable,
  "the connection was given up: the member does not answer, or is no longer needed",
);
