/**
 * The error classes. The class determines the HTTP status, whether to retry, and the log level:
 * client errors (BadRequest, LimitExceeded), failed dependencies (Unavailable), damaged data
 * (Corrupt), and internal errors (Bug).
 */
import { LIMIT_TABLE } from "./limit-table.ts";

/** An invalid request. The message is shown to the user, and matches Loki's where Loki has one. */
export class BadRequest extends Error {
  override readonly name: string = "BadRequest";
  /** The HTTP status: 400 unless Loki uses another. */
  readonly status: number;
  /** For a partly stored push, the number of rejected entries. Undefined if nothing was stored. */
  readonly entries: number | undefined;
  /** The seconds to wait before a retry, if known. */
  readonly retryAfter: number | undefined;

  constructor(
    message: string,
    options: {
      status?: number;
      cause?: unknown;
      entries?: number | undefined;
      retryAfter?: number;
    } = {},
  ) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.status = options.status ?? 400;
    this.entries = options.entries;
    this.retryAfter = options.retryAfter;
  }
}

/** Returns the result of `compute`, or `fallback` if it throws BadRequest. */
export function unlessInvalid<T>(compute: () => T, fallback: T): T {
  try {
    return compute();
  } catch (error) {
    if (error instanceof BadRequest) return fallback;
    throw error;
  }
}

/** A limit was exceeded. The message names the limit, the actual value and the allowed value. */
export class LimitExceeded extends BadRequest {
  override readonly name = "LimitExceeded";
  /** The setting as written in `limits_config`, such as `max_query_series`. */
  readonly limit: string;
  /**
   * Whether Loki reports this from its frontend, whose error responses have no trailing newline.
   */
  readonly atFrontend: boolean;

  constructor(
    limit: string,
    message: string,
    options: { status?: number; atFrontend?: boolean; entries?: number; retryAfter?: number } = {},
  ) {
    const isSetting = Object.values(LIMIT_TABLE).some(({ key }) => key === limit);
    super(isSetting ? withSettingName(message, `limits_config.${limit}`) : message, options);
    this.limit = limit;
    this.atFrontend = options.atFrontend ?? false;
  }
}

/** Names the setting unless the message does. It comes last, because clients match on Loki's text. */
export function withSettingName(message: string, path: string): string {
  return message.includes(path.slice(path.indexOf(".") + 1)) ? message : `${message}; see ${path}`;
}

/** A dependency such as a store, disk or peer did not respond. The operation can be retried. */
export class Unavailable extends Error {
  override readonly name = "Unavailable";
}

/** Concurrent work has left too little memory for an allocation. */
export class MemoryExhausted extends Unavailable {
  /** The size of the allocation that failed, in bytes. */
  readonly wanted: number;

  constructor(wanted: number) {
    super(
      `cannot reserve ${wanted} bytes within the memory limit of the process; retry later or raise the limit`,
    );
    this.wanted = wanted;
  }
}

/** A scan has selected more streams than it allows itself at once, and must read them in passes. */
export class TooManyStreams extends Error {
  override readonly name = "TooManyStreams";
  readonly streams: number;

  constructor(streams: number) {
    super(`${streams} streams are too many for one pass`);
    this.streams = streams;
  }
}

/** An ingester failed its part of an aggregation. The query can be retried without pushdown. */
export class ReaderLost extends Unavailable {}

/** The object store is down for all requests. Results that do not need it can still be served. */
export class StoreUnreachable extends Unavailable {}

/** Stored data is invalid. The object is reported and skipped; its content is never guessed. */
export class Corrupt extends Error {
  override readonly name = "Corrupt";
}

/** For `catch`: turns Corrupt into undefined, and rethrows any other error. */
export function ignoreCorrupt(error: unknown): undefined {
  if (!(error instanceof Corrupt)) throw error;
}

/**
 * Decompressed data exceeds its limit: a decompression bomb, or a limit too low for the stored
 * data.
 */
export class TooLarge extends Corrupt {}

/** An internal invariant was violated. */
export class Bug extends Error {
  override readonly name = "Bug";
}

/** Throws Bug unless the condition holds. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Bug(message);
}
