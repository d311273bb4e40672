/**
 * Serializes errors, so that a failure on another thread or process keeps its message and status.
 */
import {
  BadRequest,
  Bug,
  Corrupt,
  LimitExceeded,
  MemoryExhausted,
  TooLarge,
  Unavailable,
} from "./errors.ts";

export interface SerializedError {
  readonly kind:
    | "bad-request"
    | "limit"
    | "memory-short"
    | "unavailable"
    | "too-large"
    | "corrupt"
    | "bug";
  readonly message: string;
  readonly status?: number;
  readonly limit?: string;
  readonly atFrontend?: boolean;
  /** The size of the allocation that failed, in bytes. */
  readonly wanted?: number;
  /** The stack trace of an internal error. */
  readonly stack?: string;
}

export function serializeError(error: unknown): SerializedError {
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof LimitExceeded) {
    const { status, limit, atFrontend } = error;
    return { kind: "limit", message, status, limit, atFrontend };
  }
  if (error instanceof BadRequest) return { kind: "bad-request", message, status: error.status };
  if (error instanceof MemoryExhausted)
    return { kind: "memory-short", message, wanted: error.wanted };
  if (error instanceof Unavailable) return { kind: "unavailable", message };
  if (error instanceof TooLarge) return { kind: "too-large", message };
  if (error instanceof Corrupt) return { kind: "corrupt", message };
  const stack = error instanceof Error ? error.stack : undefined;
  return { kind: "bug", message, ...(stack === undefined ? {} : { stack }) };
}

export function deserializeError(error: SerializedError): Error {
  const { kind, message, status, limit, atFrontend, wanted = 0, stack } = error;
  switch (kind) {
    case "limit":
      return new LimitExceeded(limit ?? "", message, {
        ...(status === undefined ? {} : { status }),
        ...(atFrontend === undefined ? {} : { atFrontend }),
      });
    case "bad-request":
      return new BadRequest(message, status === undefined ? {} : { status });
    case "memory-short":
      return new MemoryExhausted(wanted);
    case "unavailable":
      return new Unavailable(message);
    case "too-large":
      return new TooLarge(message);
    case "corrupt":
      return new Corrupt(message);
    case "bug": {
      const bug = new Bug(message);
      if (stack !== undefined) bug.stack = stack;
      return bug;
    }
  }
}
