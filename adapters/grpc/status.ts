/**
 * Statuses of calls as gRPC's trailers have them: code and text, and `grpc-status-details-bin` with both again and
 * what else there is to say. Loki's distributor knows a refusal only by those details.
 */
import { Metadata } from "@grpc/grpc-js";
import { ProtoReader, ProtoWriter } from "../../core/bytes/proto.ts";
import { RPC_CODES, type RpcDetail, RpcFailure } from "../../core/ports/rpc.ts";

const DETAILS_KEY = "grpc-status-details-bin";

/** As grpc-js takes it for the end of a call. */
export interface Status {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

export function statusOf(error: unknown): Status {
  const metadata = new Metadata();
  if (!(error instanceof RpcFailure)) {
    const details = error instanceof Error ? error.message : String(error);
    return { code: RPC_CODES.unknown, details: wellFormed(details), metadata };
  }
  const { code, message, details } = error;
  if (details.length > 0) {
    const status = new ProtoWriter().uint(1, code).string(2, message);
    for (const { type, value } of details) {
      status.message(3, new ProtoWriter().string(1, type).bytes(2, value));
    }
    metadata.set(DETAILS_KEY, Buffer.from(status.take()));
  }
  return { code, details: wellFormed(message), metadata };
}

/** What grpc-js rejects with, as a failure of the port. */
export function failureOf(error: unknown): RpcFailure {
  const { code, details, message, metadata } = error as Partial<Status> & Error;
  const text = details ?? message;
  const [packed] = metadata?.get(DETAILS_KEY) ?? [];
  if (typeof code !== "number") return new RpcFailure(RPC_CODES.unknown, text);
  return new RpcFailure(code, text, packed instanceof Uint8Array ? detailsOf(packed) : []);
}

function detailsOf(packed: Uint8Array): RpcDetail[] {
  const found: RpcDetail[] = [];
  const status = new ProtoReader(packed);
  while (status.next()) {
    if (status.number !== 3) {
      status.skip();
      continue;
    }
    let [type, value] = ["", new Uint8Array(0)];
    const any = status.message();
    while (any.next()) {
      if (any.number === 1) type = any.string();
      else if (any.number === 2) value = new Uint8Array(any.bytes());
      else any.skip();
    }
    found.push({ type, value });
  }
  return found;
}

/** Half a surrogate pair has no place in a trailer. */
function wellFormed(text: string): string {
  return text.replaceAll(/\p{Surrogate}/gu, "\ufffd");
}
