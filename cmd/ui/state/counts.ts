/** Counts over the whole time range, from the server. */
import { type Parameters, postJson } from "./api.ts";
import { warnings } from "./search.ts";
import type { Bounds } from "./time-range.ts";

export interface LineCounts {
  readonly series: readonly {
    readonly value: string;
    readonly level: string;
    readonly counts: readonly (readonly [ms: number, lines: number])[];
  }[];
}

export interface TopValues {
  readonly lines: number;
  readonly distinct: number;
  readonly values: readonly { readonly value: string; readonly lines: number }[];
}

interface Responses {
  line_counts: LineCounts;
  top_values: TopValues;
  field_counts: {
    readonly lines: number;
    readonly truncated: boolean;
    readonly fields: readonly { name: string; sources: readonly string[]; lines: number }[];
  };
}

/**
 * Adds the response's warnings, such as unreadable chunks, to those on screen: the counts are then
 * too low.
 */
export async function fetchCounts<Route extends keyof Responses>(
  route: Route,
  { start, end }: Bounds,
  parameters: Parameters,
  signal: AbortSignal,
): Promise<Responses[Route]> {
  const response = await postJson<{ data: Responses[Route]; warnings?: string[] }>(
    `loki/api/v1/${route}`,
    { start, end, ...parameters },
    { signal },
  );
  if (response.warnings) warnings.value = [...new Set([...warnings.value, ...response.warnings])];
  return response.data;
}
