/**
 * Shows the result of a search. A metric query gets its time series. A log query gets a chart and
 * the list of lines, or an explanation if nothing matched.
 */

import { computed } from "@preact/signals";
import { searchInput } from "../state/actions.ts";
import { isLive, lines, metricResult, searchPhase } from "../state/search.ts";
import { selectedLevels } from "../state/search-terms.ts";
import { selectedText } from "../state/selected-text.ts";
import { view } from "../state/view.ts";
import { SHOWN_LEVELS } from "../text/level.ts";
import { EmptyState } from "./empty-state.tsx";
import { FieldSidebar } from "./field-sidebar.tsx";
import { LineList } from "./line-list.tsx";
import { LiveBar } from "./live-bar.tsx";
import { MetricResult } from "./metric-result.tsx";
import { NumericPanel } from "./numeric-panel.tsx";
import { ResultBar } from "./result-bar.tsx";
import { SearchHint } from "./search-hint.tsx";
import { TextFilters } from "./text-filters.tsx";
import { VolumeChart } from "./volume-chart.tsx";

const isEmpty = computed(
  () => lines.value.length === 0 && searchPhase.value !== "loading" && !isLive.value,
);

export function SearchResults() {
  if (metricResult.value) return <MetricResult />;
  return (
    <>
      {selectedText.value && <TextFilters {...selectedText.value} className="card selection" />}
      <SearchHint />
      <ResultHeader />
      {isEmpty.value ? (
        <EmptyState />
      ) : (
        <div class="card result-panel">
          <section class="results" aria-label="Results">
            <ResultBar />
            <LineList />
          </section>
          <FieldSidebar />
        </div>
      )}
    </>
  );
}

function ResultHeader() {
  if (isLive.value) return <LiveBar />;
  // The numeric charts stay, so that the user can leave a range of values that has no lines.
  if (view.value.chart && searchPhase.value !== "failed") return <NumericPanel />;
  // The level boxes stay, so that the user can tick one again.
  const hasLevelFilter = selectedLevels(searchInput.value.words).length < SHOWN_LEVELS.length;
  return isEmpty.value && !(hasLevelFilter && searchPhase.value === "ready") ? null : (
    <VolumeChart />
  );
}
