/**
 * Converts errors to and from the status that ends a gRPC call. Besides a code and a message, a
 * status may have details. Loki's distributor recognises a rejected push only by those details.
 */
import { Metadata } from "@grpc/grpc-js";
import { message as protoMessage, repeated } from "../../../core/lib/bytes/proto-message.ts";
import { bytes, string, uint } from "../../../core/lib/bytes/proto-scalars.ts";
import { RPC_CODES, RpcFailure } from "../../../core/ports/rpc.ts";

/** The trailer that carries the details. It also repeats the code and the message. */
const DETAILS_KEY = "grpc-status-details-bin";
/** `google.rpc.Status`, which that trailer holds. Each detail is a `google.protobuf.Any`. */
const STATUS = protoMessage({
  code: [1, uint],
  message: [2, string],
  details: [3, repeated(protoMessage({ type: [1, string], value: [2, bytes] }))],
});

/** The final status of a call, in the form that grpc-js expects. */
export interface Status {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

/** Converts a handler's error to a status. */
export function toStatus(error: unknown): Status {
  const metadata = new Metadata();
  // A trailer cannot carry lone surrogates.
  if (!(error instanceof RpcFailure)) {
    const details = error instanceof Error ? error.message : String(error);
    return { code: RPC_CODES.unknown, details: details.toWellFormed(), metadata };
  }
  const { code, message, details } = error;
  if (details.length > 0)
    metadata.set(DETAILS_KEY, Buffer.from(STATUS.encode({ code, message, details })));
  return { code, details: message.toWellFormed(), metadata };
}

/** Converts an error from grpc-js to an RpcFailure. */
export function toRpcFailure(error: unknown): RpcFailure {
  const { code, details, message, metadata } = error as Partial<Status> & Error;
  const text = details ?? message;
  const [encoded] = metadata?.get(DETAILS_KEY) ?? [];
  if (typeof code !== "number") return new RpcFailure(RPC_CODES.unknown, text);
  const status = encoded instanceof Uint8Array ? STATUS.decode(new Uint8Array(encoded)) : undefined;
  return new RpcFailure(code, text, status?.details);
}
