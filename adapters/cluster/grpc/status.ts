/**
 * Converts errors to and from the status that ends a gRPC call. Besides a code and a message, a
 * status may have details. Loki's distributor recognises a rejected push only by those details.
 */
import { Metadata } from "@grpc/grpc-js";
import { ProtoReader, ProtoWriter } from "../../../core/lib/bytes/proto.ts";
import { RPC_CODES, type RpcDetail, RpcFailure } from "../../../core/ports/rpc.ts";

/** The trailer that carries the details. It also repeats the code and the message. */
const DETAILS_KEY = "grpc-status-details-bin";
/** The protobuf field numbers of `google.rpc.Status`, which that trailer holds. */
const STATUS_FIELD = { code: 1, message: 2, details: 3 };
/** The field numbers of `google.protobuf.Any`, the type of each detail. */
const ANY_FIELD = { type: 1, value: 2 };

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
  if (details.length > 0) {
    const status = new ProtoWriter()
      .uint(STATUS_FIELD.code, code)
      .string(STATUS_FIELD.message, message);
    for (const { type, value } of details) {
      const detail = new ProtoWriter().string(ANY_FIELD.type, type).bytes(ANY_FIELD.value, value);
      status.message(STATUS_FIELD.details, detail);
    }
    metadata.set(DETAILS_KEY, Buffer.from(status.take()));
  }
  return { code, details: message.toWellFormed(), metadata };
}

/** Converts an error from grpc-js to an RpcFailure. */
export function toRpcFailure(error: unknown): RpcFailure {
  const { code, details, message, metadata } = error as Partial<Status> & Error;
  const text = details ?? message;
  const [encoded] = metadata?.get(DETAILS_KEY) ?? [];
  if (typeof code !== "number") return new RpcFailure(RPC_CODES.unknown, text);
  return new RpcFailure(code, text, encoded instanceof Uint8Array ? decodeDetails(encoded) : []);
}

/** Reads the details of an encoded `google.rpc.Status`. */
function decodeDetails(encoded: Uint8Array): RpcDetail[] {
  const details: RpcDetail[] = [];
  const status = new ProtoReader(encoded);
  while (status.next()) {
    if (status.number !== STATUS_FIELD.details) {
      status.skip();
      continue;
    }
    let type = "";
    let value = new Uint8Array(0);
    const any = status.message();
    while (any.next()) {
      if (any.number === ANY_FIELD.type) type = any.string();
      else if (any.number === ANY_FIELD.value) value = new Uint8Array(any.bytes());
      else any.skip();
    }
    details.push({ type, value });
  }
  return details;
}
