/**
 * Keeps the results cache from serving deleted log lines. Each delete request gives its tenant a
 * new generation number, which is part of every cache key and so invalidates older entries.
 * Frontends and queriers learn the new number at different times. A querier therefore reports its
 * number in a response header, and the frontend does not cache a response whose number differs from
 * its own.
 */
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import type { Fetch, HttpResponseMessage } from "./http-messages.ts";

export const GENERATION_HEADER = "Results-Cache-Gen-Number";

/** Returns the tenants' current cache generation, which is "" before the first delete request. */
export type GenerationLookup = (tenants: readonly Tenant[]) => Promise<string>;

/** The generation that the frontend saw at the start of a query. */
export class CacheGeneration {
  readonly number: string;
  /** Whether every querier response so far had the same generation. */
  matchesAllResponses = true;

  constructor(number: string) {
    this.number = number;
  }

  /**
   * Compares a response's generation with this one. A missing header is accepted, because Loki 2.9
   * omits it on label and series responses.
   */
  observe({ headers }: HttpResponseMessage): void {
    const header = headers.find(({ key }) => key === GENERATION_HEADER);
    if (header !== undefined && (header.values[0] ?? "") !== this.number)
      this.matchesAllResponses = false;
  }
}

/** Adds to each response the generation that the querier saw before handling the request. */
export function withGeneration(fetch: Fetch, getGeneration: GenerationLookup): Fetch {
  return async (request) => {
    const tenants = request.headers.get("x-scope-orgid")?.split("|") ?? [];
    const number = await getGeneration(tenants.map(literalTenant));
    const response = await fetch(request);
    response.headers.set(GENERATION_HEADER, number);
    return response;
  };
}
