/**
 * Decides which log lines a tenant's delete requests remove. Queries and the compactor share this
 * filter, so the hidden lines are exactly those that get deleted.
 *
 * A row is deleted if the query matches it and its time is in [startMs, endMs], including the whole
 * last millisecond. A long request is split by time into parts, each starting one millisecond after
 * the previous one ends, so the parts leave no gap.
 */

import type { Block } from "../../model/block.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { rowsWithin } from "../chunk/merge.ts";
import { pickRows } from "../chunk/sort.ts";
import { CompiledQuery, type RowMatcher } from "./compiled-query.ts";

/**
 * The number of lines deleted by each request. A line that matches several requests is attributed
 * to the first.
 */
export type DeleteCounts = Map<DeleteRequest, number>;

interface CompiledRequest {
  readonly request: DeleteRequest;
  readonly query: CompiledQuery;
  /** The half-open range in Unix nanoseconds. */
  readonly start: bigint;
  readonly end: bigint;
}

export class DeleteFilter {
  /** An error message for each invalid request. Invalid requests delete nothing. */
  readonly problems: readonly string[];
  /** The invalid requests. */
  readonly invalidRequests: readonly DeleteRequest[];
  /** All requests, valid or not. */
  readonly requests: readonly DeleteRequest[];
  readonly #compiled: readonly CompiledRequest[];

  constructor(requests: readonly DeleteRequest[]) {
    // The parts of a request share one compiled query.
    const queries = new Map<string, CompiledQuery | string>();
    const compiled: CompiledRequest[] = [];
    const problems: string[] = [];
    const invalidRequests: DeleteRequest[] = [];
    for (const request of requests) {
      const query = queries.get(request.query) ?? compile(request.query);
      queries.set(request.query, query);
      // A string is the error message of a query that did not compile.
      if (typeof query === "string") {
        problems.push(`delete request ${request.id}: ${query}`);
        invalidRequests.push(request);
      } else {
        const start = msToNs(request.startMs);
        const end = msToNs(request.endMs + 1);
        compiled.push({ request, query, start, end });
      }
    }
    this.problems = problems;
    this.invalidRequests = invalidRequests;
    this.requests = requests;
    this.#compiled = compiled;
  }

  /** Whether any request, valid or not, overlaps the inclusive range of Unix milliseconds. */
  overlaps(fromMs: number, throughMs: number): boolean {
    return this.requests.some(({ startMs, endMs }) => startMs <= throughMs && endMs >= fromMs);
  }

  /** Like `forStream`, for the time range of a chunk. */
  forChunk(
    labels: Labels,
    chunk: { fromMs: number; throughMs: number },
  ): StreamDeletes | undefined {
    return this.forStream(labels, msToNs(chunk.fromMs), msToNs(chunk.throughMs));
  }

  /**
   * Returns the requests that select the stream and overlap `[from, through]`, in Unix nanoseconds.
   * Returns undefined if there are none.
   */
  forStream(labels: Labels, from: bigint, through: bigint): StreamDeletes | undefined {
    const found: StreamRequest[] = [];
    const matchers = new Map<CompiledQuery, RowMatcher | undefined>();
    for (const { request, query, start, end } of this.#compiled) {
      if (start > through || end <= from) continue;
      if (!matchers.has(query)) {
        if (!query.selects(labels)) continue;
        matchers.set(query, query.forStream(labels));
      }
      found.push({ request, start, end, matcher: matchers.get(query) });
    }
    return found.length === 0 ? undefined : new StreamDeletes(found);
  }
}

export function filtersByTenant(requests: readonly DeleteRequest[]): Map<Tenant, DeleteFilter> {
  const byTenant = Map.groupBy(requests, ({ tenant }) => tenant);
  return new Map(
    Array.from(byTenant, ([tenant, tenantRequests]) => [tenant, new DeleteFilter(tenantRequests)]),
  );
}

interface StreamRequest {
  readonly request: DeleteRequest;
  readonly start: bigint;
  readonly end: bigint;
  /** Undefined if every row matches. */
  readonly matcher: RowMatcher | undefined;
}

/** The delete requests that apply to one stream. */
export class StreamDeletes {
  readonly #requests: readonly StreamRequest[];

  constructor(requests: readonly StreamRequest[]) {
    this.#requests = requests;
  }

  get requests(): readonly DeleteRequest[] {
    return this.#requests.map(({ request }) => request);
  }

  /** Whether any request overlaps the inclusive range. */
  touches(from: bigint, through: bigint): boolean {
    return this.#requests.some(({ start, end }) => start <= through && end > from);
  }

  /**
   * Returns the first request that deletes the whole inclusive range regardless of line content.
   */
  findCoveringRequest(from: bigint, through: bigint): DeleteRequest | undefined {
    return this.#requests.find(
      ({ start, end, matcher }) => matcher === undefined && start <= from && through < end,
    )?.request;
  }

  /** Whether a line with this text may be deleted, whatever its time and metadata. */
  mayMatch(line: Uint8Array): boolean {
    return this.#requests.some(({ matcher }) => matcher?.mayMatch(line) ?? true);
  }

  /**
   * Returns the remaining rows, sharing the block's text, or the block itself if none is deleted.
   * Adds deletions to `counts`.
   */
  apply(block: Block, counts?: DeleteCounts): Block {
    let deleted: Uint8Array | undefined;
    let total = 0;
    for (const { request, start, end, matcher } of this.#requests) {
      const range = rowsWithin(block, start, end);
      if (range.first === range.end) continue;
      const marks = (deleted ??= new Uint8Array(block.rows));
      const before = total;
      const mark = (row: number) => {
        if (marks[row] === 0) total++;
        marks[row] = 1;
      };
      if (matcher !== undefined) matcher.run(block, range, mark);
      else for (let row = range.first; row < range.end; row++) mark(row);
      if (total > before) counts?.set(request, (counts.get(request) ?? 0) + total - before);
    }
    return deleted === undefined || total === 0 ? block : dropRows(block, deleted, total);
  }
}

function dropRows(block: Block, deleted: Uint8Array, total: number): Block {
  const rows = new Uint32Array(block.rows - total);
  let count = 0;
  for (let row = 0; row < block.rows; row++) if (deleted[row] === 0) rows[count++] = row;
  return pickRows(block, rows);
}

/** Returns the compiled query or an error message. */
function compile(query: string): CompiledQuery | string {
  try {
    return new CompiledQuery(query);
  } catch (error) {
    if (error instanceof BadRequest) return error.message;
    throw error;
  }
}
