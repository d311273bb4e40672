/** The errors with which an ingester rejects lines, with Loki's texts. */
import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { printGoTime, printSeconds, unitHint } from "../../model/time.ts";

export type RejectionReason = "too_far_behind" | "per_stream_rate_limit" | "out_of_order";

export interface RejectedEntry {
  readonly time: bigint;
  readonly reason: RejectionReason;
  readonly text: string;
}

/** This error occurs only when `unordered_writes` is false. */
export const OUT_OF_ORDER = "entry out of order";

export function formatTooFarBehind(time: bigint, oldest: bigint): string {
  const hint = unitHint(time, oldest);
  return `entry too far behind, oldest acceptable timestamp is: ${printSeconds(oldest)}${hint}`;
}

export function formatStreamRateExceeded(rate: number, labelText: string, bytes: number): string {
  return (
    `Per stream rate limit exceeded (limit: ${printByteSize(rate)}/sec) while attempting to ingest for stream ` +
    `'${labelText}' totaling ${printByteSize(bytes)}, consider splitting a stream via additional labels or ` +
    "contact your Loki administrator to see if the limit can be increased"
  );
}

export function createStreamLimitError(
  tenant: Tenant,
  limit: "max_streams_per_user" | "max_global_streams_per_user",
  entries: number,
): LimitExceeded {
  return new LimitExceeded(
    limit,
    "Maximum active stream limit exceeded, reduce the number of active streams (reduce labels or reduce " +
      "label values), or contact your Loki administrator to see if the limit can be increased, " +
      `user: '${tenant}'`,
    { status: 429, entries },
  );
}

const REMEDIES = {
  too_far_behind: "to accept late lines, set ingester.accept_late_lines: true",
  out_of_order: "to accept them, set limits_config.unordered_writes: true",
};

/** Creates one stream's error, which lists the first rejections and then the totals. */
export function createStreamError(options: {
  tenant: Tenant;
  labelText: string;
  /** The rejections to list, at most `max_returned_stream_errors`. */
  listed: readonly RejectedEntry[];
  last: RejectedEntry;
  rejected: number;
  total: number;
}): BadRequest {
  const { tenant, labelText, listed, last, rejected, total } = options;
  const lines = listed.map(
    ({ time, text }) => `entry with timestamp ${printGoTime(time)} ignored, reason: '${text}',\n`,
  );
  const text = `${lines.join("")}user '${tenant}', total ignored: ${rejected} out of ${total} for stream: ${labelText}`;
  if (last.reason !== "per_stream_rate_limit")
    return new BadRequest(`${text}; ${REMEDIES[last.reason]}`, { entries: rejected });
  return new LimitExceeded("per_stream_rate_limit", text, { status: 429, entries: rejected });
}

/**
 * Combines the errors of several streams. The last error comes first, because Loki reports only
 * that one.
 */
export function mergeRejections(errors: readonly BadRequest[]): BadRequest {
  const last = errors.at(-1)!;
  const texts = new Set([last.message, ...errors.map((error) => error.message)]);
  if (errors.length === 1) return last;
  const entries = errors.reduce((sum, error) => sum + (error.entries ?? 0), 0);
  return new BadRequest([...texts].join("\n"), { status: last.status, entries });
}

const UNITS = ["B", "KB", "MB", "GB", "TB", "PB", "EB"];

/** Formats a size in the largest unit that divides it exactly, such as `5KB` or `1002B`. */
function printByteSize(bytes: number): string {
  let unit = 0;
  while (bytes >= 1024 && bytes % 1024 === 0) {
    bytes /= 1024;
    unit++;
  }
  return `${bytes}${UNITS[unit]}`;
}
