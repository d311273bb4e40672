/**
 * Converts errors to and from gRPC statuses. For a client error (4xx), the HTTP status is sent
 * twice: as the gRPC code, and as an HTTP response in the status details. Without the details, Loki
 * would report a 500.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { RPC_CODES, type RpcDetail, RpcFailure } from "../../ports/rpc.ts";
import { HTTP_RESPONSE } from "./httpgrpc.ts";

const HTTP_DETAIL = "type.googleapis.com/httpgrpc.HTTPResponse";

export function toRpcFailure(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  if (error instanceof BadRequest) return httpFailure(error.status, error.message);
  const message = error instanceof Error ? error.message : String(error);
  const code = error instanceof Unavailable ? RPC_CODES.unavailable : RPC_CODES.unknown;
  return new RpcFailure(code, message);
}

/** Wraps an HTTP error in an RPC status. */
export function httpFailure(code: number, message: string): RpcFailure {
  const value = HTTP_RESPONSE.encode({ code, body: utf8(message) });
  return new RpcFailure(code, message, [{ type: HTTP_DETAIL, value }]);
}

/**
 * Maps a 4xx failure to BadRequest and any other to Unavailable. Errors that are not RPC failures
 * pass through.
 */
export function fromRpcFailure(error: unknown): unknown {
  if (!(error instanceof RpcFailure)) return error;
  const status = getHttpStatus(error);
  if (status >= 400 && status < 500) {
    return new BadRequest(error.message, { status, cause: error });
  }
  return new Unavailable(formatFailure(error), { cause: error });
}

/** Whether an error from `fromRpcFailure` means that the peer does not implement the method. */
export function isUnimplemented(error: unknown): error is Unavailable {
  const failure = error instanceof Unavailable ? error.cause : undefined;
  return failure instanceof RpcFailure && failure.code === RPC_CODES.unimplemented;
}

/** Returns 500 if the failure carries no HTTP status. */
function getHttpStatus({ code, details }: RpcFailure): number {
  const detail = details.find(({ type }: RpcDetail) => type === HTTP_DETAIL);
  if (detail !== undefined) return HTTP_RESPONSE.decode(detail.value).code;
  // gRPC's own codes end at 16, so a code of 400 or more is an HTTP status.
  return code >= 400 ? code : 500;
}

/** The names of gRPC's status codes, indexed by code. */
const CODE_NAMES: readonly string[] = [
  "OK",
  "Canceled",
  "Unknown",
  "InvalidArgument",
  "DeadlineExceeded",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "ResourceExhausted",
  "FailedPrecondition",
  "Aborted",
  "OutOfRange",
  "Unimplemented",
  "Internal",
  "Unavailable",
  "DataLoss",
  "Unauthenticated",
];

/** Formats a failure as Loki shows it to users. */
function formatFailure({ code, message }: RpcFailure): string {
  return `rpc error: code = ${CODE_NAMES[code] ?? `Code(${code})`} desc = ${message}`;
}
