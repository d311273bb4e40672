/**
 * Pages of lines for who may work for a moment only: a query with a cursor is read in slices of its time, and ends with a
 * cursor when it has read enough bytes, be it that no line was found so far.
 */
import { parseQuery } from "../logql/syntax/parse.ts";
import { addStats, newScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Clock } from "../ports/clock.ts";
import type {
  LineEntry,
  PreparedQuery,
  QueryAnswer,
  QueryRequest,
  QueryService,
  RangeRequest,
} from "../ports/query-service.ts";
import { answerOf } from "./answer.ts";
import { parseCursor, printCursor } from "./cursor.ts";
import { groupLines } from "./operators/group-by-stream.ts";

export interface ShortPagesParts {
  readonly query: QueryService;
  readonly clock: Clock;
  /** Bytes of lines and chunks after which no further slice is begun. */
  readonly bytesMax: number;
}

/** The first slice of a page is this part of the whole time; each next one is twice as long. */
const FIRST_PART = 64n;

/** What answers a query in pages. */
export function shortPages(parts: ShortPagesParts): QueryService["prepare"] {
  return (tenants, request) => {
    const prepared = parts.query.prepare(tenants, request);
    if (!isPage(request) || prepared.kind === "metric") return prepared;
    return { ...prepared, run: (signal) => page(parts, tenants, request, signal) };
  };
}

type PageRequest = RangeRequest & { readonly cursor: string };

function isPage(request: QueryRequest): request is PageRequest {
  return (
    request.kind === "range" &&
    request.cursor !== undefined &&
    parseQuery(request.query).kind === "log"
  );
}

async function page(
  { query, clock, bytesMax }: ShortPagesParts,
  tenants: readonly Tenant[],
  request: PageRequest,
  signal: AbortSignal,
): ReturnType<PreparedQuery["run"]> {
  const scan = newScanStats();
  let cursor: string | undefined;
  const answer = await answerOf(
    clock,
    async () => {
      const found: LineEntry[] = [];
      for (const slice of slicesOf(request)) {
        const { batches, ...read } = query.lines(
          tenants,
          { ...slice, limit: request.limit - found.length },
          signal,
        );
        for await (const batch of batches) found.push(...batch);
        addStats(scan, read.scan);
        cursor = read.cursor();
        if (cursor !== undefined) break;
        const rest = restOf(request, slice);
        if (rest === undefined) break;
        const isEnough = scan.decompressedBytes + scan.compressedBytes >= bytesMax;
        if (!isEnough && found.length < request.limit) continue;
        cursor = printCursor({ time: rest, count: 0 }, request);
        break;
      }
      return { kind: "streams", streams: groupLines(found) };
    },
    scan,
  );
  return { ...answer, ...(cursor !== undefined && { cursor }) } satisfies QueryAnswer;
}

/** The slices of a request in its direction; the first goes on where its cursor is. */
function* slicesOf(request: PageRequest): Generator<PageRequest> {
  const { direction, cursor } = request;
  const isForward = direction === "forward";
  const after = cursor === "" ? undefined : parseCursor(cursor, request).time;
  let { start, end } = request;
  if (after !== undefined) [start, end] = isForward ? [after, end] : [start, after + 1n];
  let length = (request.end - request.start) / FIRST_PART + 1n;
  for (let isFirst = true; start < end; isFirst = false, length *= 2n) {
    const size = length < end - start ? length : end - start;
    const slice = isForward ? { start, end: start + size } : { start: end - size, end };
    yield { ...request, ...slice, cursor: isFirst ? cursor : "" };
    if (isForward) start = slice.end;
    else end = slice.start;
  }
}

/** Where a cursor goes on after a slice; undefined when that was the last. */
function restOf(request: PageRequest, { start, end }: PageRequest): bigint | undefined {
  if (request.direction === "forward") return end < request.end ? end : undefined;
  return start > request.start ? start - 1n : undefined;
}
