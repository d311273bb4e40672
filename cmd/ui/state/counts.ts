/**
 * Fetches line, field and value counts from the server. They cover the whole time range, including
 * lines that the browser has not loaded.
 */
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
 * Calls one of the counting routes. Warnings in the response, such as unreadable chunks, are shown
 * to the user because they mean that the counts are too low.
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
