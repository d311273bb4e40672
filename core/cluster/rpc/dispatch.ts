/** Runs the handler of a call that did not arrive as a gRPC call of its own. */
import { RPC_CODES, RpcFailure, type RpcHandler, type RpcHandlers } from "../../ports/rpc.ts";

/** Aborts a handler's signal once its call has ended, as the transports do. */
export const CALL_ENDED = new RpcFailure(RPC_CODES.cancelled, "the call has ended");
export const DEADLINE_EXCEEDED = new RpcFailure(
  RPC_CODES.deadlineExceeded,
  "context deadline exceeded",
);

export function findHandler<Kind extends "unary" | "stream">(
  handlers: RpcHandlers,
  path: string,
  kind: Kind,
): Extract<RpcHandler, Record<Kind, unknown>> {
  const handler = Object.hasOwn(handlers, path) ? handlers[path] : undefined;
  if (handler === undefined || !(kind in handler))
    throw new RpcFailure(RPC_CODES.unimplemented, `unknown method ${path}`);
  return handler as Extract<RpcHandler, Record<Kind, unknown>>;
}

/** Converts a handler's error as the transports do. */
export function toCallFailure(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  return new RpcFailure(RPC_CODES.unknown, error instanceof Error ? error.message : String(error));
}
