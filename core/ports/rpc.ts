/**
 * The port for gRPC-style calls between processes. Messages are opaque bytes; core/cluster/rpc
 * encodes them.
 *
 *   await peer.unary("/logproto.Pusher/Push", request, { metadata, timeoutMs: 5000 });
 */

/** The headers of a call. Names must be lower case and values ASCII. */
export type Metadata = Readonly<Record<string, string>>;

export interface CallOptions {
  readonly metadata?: Metadata;
  /**
   * The call fails with DEADLINE_EXCEEDED after this time, which is sent to the peer. The default
   * is no limit.
   */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Set if the caller compresses its requests itself. */
  readonly isCompressed?: boolean;
}

/**
 * A client for one address. It connects on the first call and again after a failure. Calls reject
 * with RpcFailure, or with the signal's reason on cancellation.
 */
export interface RpcPeer {
  unary(path: string, request: Uint8Array, options?: CallOptions): Promise<Uint8Array>;
  /**
   * Opens a bidirectional stream, which is half-closed when `requests` ends. Nothing is sent until
   * the first response is pulled. Breaking out of the response loop cancels the call.
   */
  stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options?: CallOptions,
  ): AsyncIterable<Uint8Array>;
  /** Rejects all calls in flight with PEER_CLOSED. */
  close(): void;
}

/** Creates a peer for an address such as `10.0.0.1:9095`. Each peer has its own connection. */
export interface RpcDialer {
  connect(address: string): RpcPeer;
}

/** A call as its server sees it. */
export interface ServerCallContext {
  /** The caller's IP address, where the transport knows it. */
  readonly peer?: string;
  readonly metadata: Metadata;
  /** Aborts when the caller no longer waits for the response. */
  readonly signal: AbortSignal;
}

/** A thrown RpcFailure reaches the caller unchanged; other errors get the status UNKNOWN. */
export type RpcHandler =
  | { readonly unary: (request: Uint8Array, call: ServerCallContext) => Promise<Uint8Array> }
  | {
      readonly stream: (
        requests: AsyncIterable<Uint8Array>,
        call: ServerCallContext,
      ) => AsyncIterable<Uint8Array>;
    };

/**
 * Handlers keyed by path, `/package.Service/Method`. Calls to other paths fail with UNIMPLEMENTED.
 */
export type RpcHandlers = Readonly<Record<string, RpcHandler>>;

export interface RpcListener {
  /** The address that peers connect to. */
  readonly address: string;
  /** Stops accepting calls, waits up to `waitMs` for those in flight, and aborts the rest. */
  stop(waitMs: number): Promise<void>;
}

/** gRPC status codes. Loki also uses HTTP statuses, such as 429, as codes. */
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

/** An error detail attached to a gRPC status, as a google.protobuf.Any. */
export interface RpcDetail {
  /** The type URL, such as `type.googleapis.com/httpgrpc.HTTPResponse`. */
  readonly type: string;
  readonly value: Uint8Array;
}

/** The error of a call whose status is not OK. */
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

/**
 * The error of calls that are in flight when their peer is closed. Users see it when a cluster
 * member hangs, so its text must not suggest that they cancelled the query.
 */
export const PEER_CLOSED = new RpcFailure(
  RPC_CODES.unavailable,
  "the connection was closed: the member is unresponsive or no longer needed",
);
