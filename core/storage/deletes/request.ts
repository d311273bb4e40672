/**
 * Validates a new delete request, with Loki's rules and error messages, and splits it by time into
 * parts small enough for one compactor run.
 */
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { parseGoDuration, printGoDuration } from "../../lib/go/duration.ts";
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import { CompiledQuery } from "./compiled-query.ts";

/** The raw parameters; a missing one is "". */
export interface DeleteParams {
  readonly query: string;
  readonly start: string;
  readonly end: string;
  readonly maxInterval: string;
}

export interface NewRequestContext {
  readonly tenant: Tenant;
  /** Unix nanoseconds. */
  readonly now: bigint;
  /** `compactor.delete_max_interval`; 0 means that nothing is split. */
  readonly maxIntervalMs: number;
}

/**
 * The maximum number of parts per request. Each part adds work to every query and compactor run.
 */
const MAX_PARTS = 1000;

const SECOND_MS = 1000;

/** Validates the parameters and returns the request's parts in time order. Throws BadRequest. */
export function newRequest(params: DeleteParams, context: NewRequestContext): DeleteRequest[] {
  const { tenant, now } = context;
  checkQuery(params.query);
  const [startMs, endMs] = parseBounds(params, now);
  const intervalMs = resolveInterval(params.maxInterval, endMs - startMs, context.maxIntervalMs);
  const id = requestId(tenant, now, params.query);
  const base = { tenant, id, query: params.query, createdMs: nsToMs(now) } as const;
  return split(startMs, endMs, intervalMs).map(([start, end], part) => ({
    ...base,
    part,
    startMs: start,
    endMs: end,
    status: "received",
  }));
}

/** Returns the FNV-1 hash of the tenant, timestamp and query as eight hex digits. */
export function requestId(tenant: string, now: bigint, query: string): string {
  const out = new ByteWriter(256);
  out.text(tenant);
  out.u32le(Number(BigInt.asUintN(32, now)));
  out.u32le(Number(BigInt.asUintN(32, now >> 32n)));
  out.text(query);
  return fnv1(out.view()).toString(16).padStart(8, "0");
}

function checkQuery(query: string): void {
  if (query === "") throw new BadRequest("query not set");
  try {
    // The query is compiled only to validate it.
    new CompiledQuery(query);
  } catch (error) {
    if (error instanceof BadRequest) {
      throw new BadRequest("invalid query expression", { cause: error });
    }
    throw error;
  }
}

function parseBounds({ start, end }: DeleteParams, now: bigint): [number, number] {
  if (start === "") throw new BadRequest("start time not set");
  const startMs = parseTime(start, "start");
  const endMs = end === "" ? nsToMs(now) : parseTime(end, "end");
  if (endMs > nsToMs(now)) throw new BadRequest("deletes in the future are not allowed");
  if (startMs > endMs) throw new BadRequest("start time can't be greater than end time");
  return [startMs, endMs];
}

/** Ten digits are seconds; everything else has to be RFC 3339. */
function parseTime(text: string, which: "start" | "end"): number {
  if (/^\d{10}$/.test(text)) return Number(text) * SECOND_MS;
  const ns = parseRfc3339(text);
  if (ns !== undefined) return nsToMs(ns);
  throw new BadRequest(`invalid ${which} time: require unix seconds or RFC3339 format`);
}

/** Returns the length of a part in milliseconds, or 0 for no splitting. */
function resolveInterval(text: string, spanMs: number, maxMs: number): number {
  // Without `max_interval`, use the configured interval. If that would make more than MAX_PARTS
  // parts, lengthen them instead of rejecting the request.
  if (text === "") return maxMs === 0 ? 0 : Math.max(maxMs, Math.ceil((spanMs + 1) / MAX_PARTS));
  const ns = tryParseDuration(text);
  if (ns === undefined || ns < msToNs(SECOND_MS)) {
    throw new BadRequest("invalid max_interval: valid time units are 's', 'm', 'h'");
  }
  if (maxMs !== 0 && ns > msToNs(maxMs)) {
    throw new BadRequest(`max_interval can't be greater than ${printGoDuration(msToNs(maxMs))}`);
  }
  if (spanMs < SECOND_MS) {
    throw new BadRequest("difference between start time and end time must be at least one second");
  }
  if (ns > msToNs(spanMs)) {
    const span = printGoDuration(msToNs(spanMs));
    throw new BadRequest(`max_interval can't be greater than the interval to be deleted (${span})`);
  }
  const intervalMs = nsToMs(ns);
  const parts = Math.ceil((spanMs + 1) / intervalMs);
  if (parts > MAX_PARTS) {
    throw new BadRequest(
      `max_interval ${printGoDuration(ns)} makes ${parts} parts of ${printGoDuration(msToNs(spanMs))}, ` +
        `at most ${MAX_PARTS} are allowed`,
    );
  }
  return intervalMs;
}

function tryParseDuration(text: string): bigint | undefined {
  try {
    return parseGoDuration(text);
  } catch {
    // The caller reports the error.
    return undefined;
  }
}

/** Bounds of parts, both inclusive: a part ends a millisecond before the next one starts. */
function split(startMs: number, endMs: number, intervalMs: number): [number, number][] {
  if (intervalMs === 0) return [[startMs, endMs]];
  const parts: [number, number][] = [];
  for (let partStartMs = startMs; partStartMs <= endMs; partStartMs += intervalMs) {
    parts.push([partStartMs, Math.min(partStartMs + intervalMs - 1, endMs)]);
  }
  return parts;
}

/** The key is unique because tenant IDs cannot contain slashes. */
export function requestKey(request: Pick<DeleteRequest, "tenant" | "id" | "part">): string {
  return `${request.tenant}/${request.id}/${request.part}`;
}

/** The counts of a processed part whose receipt is corrupt or was never written. */
export const ZERO_COUNTS = {
  linesMatched: 0,
  linesRemoved: 0,
  chunksRemoved: 0,
  chunksRewritten: 0,
};
