/**
 * Checks that a delete request's lines have not returned to the index, before the request is marked
 * as processed.
 *
 * Lines can return through an index file that the store did not list yet during the delete run,
 * such as the last upload of a crashed ingester. That file may reference a chunk that the run
 * replaced. The sweep, which removes replaced chunks from the store, then keeps that chunk. The
 * audit reads the kept chunks, and collects the requests that must run again.
 */

import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import type { RewrittenRequest } from "../../ports/delete-requests.ts";
import { DeleteFilter } from "../deletes/filter.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import { findMatchingDeletes } from "../repair/rewrite-chunk.ts";
import { logBlockedRequests } from "./delete-run.ts";
import { toChunkLocation } from "./index-lookup.ts";
import type { KeptChunk, SweepOptions } from "./sweep.ts";

export class DeleteAudit {
  /** Each request has its own filter, because a shared one credits a line to only one request. */
  readonly #filters: ReadonlyMap<RewrittenRequest, DeleteFilter>;
  /** The requests that still have a line in a kept chunk. */
  readonly #incomplete = new Set<DeleteRequest>();
  /** The requests that may have a line in a damaged chunk. */
  readonly #blocked = new Set<DeleteRequest>();

  /** Takes the requests that have been applied and wait for the sweep. */
  constructor(requests: readonly RewrittenRequest[]) {
    this.#filters = new Map(requests.map((request) => [request, new DeleteFilter([request])]));
  }

  get requestsToRepeat(): RewrittenRequest[] {
    return [...this.#filters.keys()].filter((request) => this.#incomplete.has(request));
  }

  /** The requests that have no line in any of the checked chunks. */
  get passedRequests(): RewrittenRequest[] {
    return [...this.#filters.keys()].filter(
      (request) => !this.#incomplete.has(request) && !this.#blocked.has(request),
    );
  }

  /** Returns whether the chunk holds a request back, so that the next sweep must check it again. */
  async check(
    chunk: KeptChunk,
    { chunks, codecs, logger, signal }: SweepOptions,
  ): Promise<boolean> {
    const filters = this.#selectFilters(chunk);
    if (filters.length === 0) return false;
    const location = toChunkLocation(chunk.name);
    try {
      const object = await chunks.get(location, signal);
      if (object === undefined) return false;
      const candidates = filters.flatMap((filter) => filter.forChunk(object.labels, object) ?? []);
      const matching = await findMatchingDeletes(object.chunk, candidates, codecs);
      for (const request of matching.flatMap(({ requests }) => requests))
        this.#incomplete.add(request);
      return matching.length > 0;
    } catch (error) {
      if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
      // A repair could bring the lines back, and queries stop hiding those of a processed request.
      const requests = filters.flatMap((filter) => filter.requests);
      for (const request of requests) this.#blocked.add(request);
      logBlockedRequests(requests, { key: chunks.formatKey(location), err: error.message }, logger);
      return true;
    }
  }

  /** Returns the filters of the requests that may have lines in the chunk. */
  #selectFilters({ name, labels, lastIndexedMs }: KeptChunk): DeleteFilter[] {
    const selected: DeleteFilter[] = [];
    for (const [{ tenant, receipt }, filter] of this.#filters) {
      if (tenant !== name.tenant || !filter.overlaps(name.fromMs, name.throughMs)) continue;
      // A chunk that left the index before a run ended is harmless: the request waits for its mark.
      if (lastIndexedMs <= receipt.processedMs) continue;
      if (labels === undefined || filter.forChunk(labels, name) !== undefined)
        selected.push(filter);
    }
    return selected;
  }
}
