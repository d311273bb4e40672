/** Asks the server what sets the selected bars, or else the search's matches, apart. */
import { computed } from "@preact/signals";
import type { Outliers } from "../../../core/ports/analysis.ts";
import { postJson } from "./api.ts";
import { extractLogQuery, extractSelector } from "./query-edit.ts";
import { activeSearch } from "./search.ts";
import { selectedBounds } from "./volume.ts";

/** Whether the search has a comparison after its selector, which leaves other lines to compare with. */
export const hasFilter = computed(() => {
  const query = extractLogQuery(activeSearch.value?.query ?? "") ?? "";
  return /[=~<>]/.test(query.replace(extractSelector(query) ?? "", ""));
});

export async function fetchOutliers(signal: AbortSignal) {
  const { query, start, end } = activeSearch.value!;
  const selected = selectedBounds.value;
  const ranges = selected
    ? { start: selected.start, end: selected.end, baseline_start: start, baseline_end: end }
    : { start, end };
  const { data, warnings = [] } = await postJson<{ data: Outliers; warnings?: string[] }>(
    "loki/api/v1/outliers",
    { query: extractLogQuery(query)!, ...ranges, strict: false },
    { signal },
  );
  return { ...data, warnings, selected };
}
