/**
 * Our errors as statuses of calls and back. What a user did wrong has its HTTP status as its code, and
 * the same again as an HTTP answer among the details: without those Loki makes a 500 of it.
 */
import { utf8 } from "../bytes/text.ts";
import { BadRequest, Unavailable } from "../model/errors.ts";
import { RPC_CODES, type RpcDetail, RpcFailure } from "../ports/rpc.ts";
import { HTTP_RESPONSE } from "./httpgrpc.ts";

const HTTP_DETAIL = "type.googleapis.com/httpgrpc.HTTPResponse";

export function failureOf(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  if (error instanceof BadRequest) return httpFailure(error.status, error.message);
  const message = error instanceof Error ? error.message : String(error);
  const code = error instanceof Unavailable ? RPC_CODES.unavailable : RPC_CODES.unknown;
  return new RpcFailure(code, message);
}

/** An answer of HTTP as the status of a call. */
export function httpFailure(code: number, message: string): RpcFailure {
  const value = HTTP_RESPONSE.encode({ code, body: utf8(message) });
  return new RpcFailure(code, message, [{ type: HTTP_DETAIL, value }]);
}

/** BadRequest for what the user did wrong, Unavailable for what the peer could not do; other errors as they are. */
export function errorOf(error: unknown): unknown {
  if (!(error instanceof RpcFailure)) return error;
  const status = statusOf(error);
  if (status >= 400 && status < 500) {
    return new BadRequest(error.message, { status, cause: error });
  }
  return new Unavailable(shown(error), { cause: error });
}

/** Whether an error of `errorOf` says that the peer does not have a method. */
export function isUnknownCall(error: unknown): error is Unavailable {
  const failure = error instanceof Unavailable ? error.cause : undefined;
  return failure instanceof RpcFailure && failure.code === RPC_CODES.unimplemented;
}

/** The status of HTTP that a failure has; 500 where it has none. */
function statusOf({ code, details }: RpcFailure): number {
  const detail = details.find(({ type }: RpcDetail) => type === HTTP_DETAIL);
  if (detail !== undefined) return HTTP_RESPONSE.decode(detail.value).code;
  return code >= 400 ? code : 500;
}

const NAMES: readonly string[] = [
  ...["OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound"],
  ...["AlreadyExists", "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted"],
  ...["OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated"],
];

/** As Loki shows such a failure to users. */
function shown({ code, message }: RpcFailure): string {
  return `rpc error: code = ${NAMES[code] ?? `Code(${code})`} desc = ${message}`;
}
