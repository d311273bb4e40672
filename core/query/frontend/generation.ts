/**
 * Each delete request gives a tenant a new generation, and answers are kept by generation. Frontends and queriers hear of it at
 * different moments, so a querier says which one it knew, and what it answered for another one is not kept.
 */
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import type { Fetch, HttpResponseMessage } from "./http-messages.ts";

export const GENERATION_HEADER = "Results-Cache-Gen-Number";

/** "" before the first delete request. */
export type GenerationOf = (tenants: readonly Tenant[]) => Promise<string>;

/** As a frontend knew it at the start of a query. */
export class Generation {
  readonly number: string;
  /** Whether every querier that has answered knew the same. */
  isAgreed = true;

  constructor(number: string) {
    this.number = number;
  }

  /** Loki 2.9 says nothing beside labels and series. */
  observe({ headers }: HttpResponseMessage): void {
    const said = headers.find(({ key }) => key === GENERATION_HEADER);
    if (said !== undefined && (said.values[0] ?? "") !== this.number) this.isAgreed = false;
  }
}

/** A querier's answers, each with the generation that it knew before it began. */
export function withGeneration(fetch: Fetch, generationOf: GenerationOf): Fetch {
  return async (request) => {
    const tenants = request.headers.get("x-scope-orgid")?.split("|") ?? [];
    const number = await generationOf(tenants.map(literalTenant));
    const answer = await fetch(request);
    answer.headers.set(GENERATION_HEADER, number);
    return answer;
  };
}
