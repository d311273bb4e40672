/** Patterns for a frontend without a querier: the request goes through the queue. */
import { printMatchers } from "../labels/matcher.ts";
import type { PatternSource } from "../ports/patterns.ts";
import { API, type QuerierApi } from "./querier-api.ts";

interface PatternsAnswer {
  readonly data?:
    | readonly {
        readonly pattern: string;
        readonly level?: string;
        readonly samples: readonly (readonly [seconds: number, count: number])[];
      }[]
    | null;
}

export function queuedPatterns(api: QuerierApi): PatternSource {
  return {
    async patterns(
      tenant,
      { matchers, startMs, endMs, stepMs },
      signal = new AbortController().signal,
    ) {
      const params = {
        query: printMatchers(matchers),
        start: new Date(startMs).toISOString(),
        end: new Date(endMs).toISOString(),
        step: `${Math.max(1, stepMs)}ms`,
      };
      const { data } = await api.get<PatternsAnswer>(`${API}/patterns`, params, {
        tenants: [tenant],
        signal,
      });
      return (data ?? []).map(({ pattern, level = "unknown", samples }) => ({
        pattern,
        level,
        times: samples.map(([seconds]) => seconds * 1000),
        counts: samples.map(([, count]) => count),
      }));
    },
  };
}
