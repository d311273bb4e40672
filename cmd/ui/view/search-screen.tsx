/** The search screen: query controls and results. */

import { computed } from "@preact/signals";
import { draft, runSearch, toggleLive } from "../state/actions.ts";
import { estimateCost, formatCost } from "../state/cost.ts";
import { openDialog } from "../state/dialog.ts";
import { expandedLines } from "../state/rows.ts";
import {
  activeSearch,
  isLive,
  lines,
  metricResult,
  phase,
  resolveQuery,
  searchError,
  stopSearch,
} from "../state/search.ts";
import { selectedText } from "../state/selected-text.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { selection, volume } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { Button, ErrorMessage, Warnings } from "./controls.tsx";
import { Fields } from "./field-sidebar.tsx";
import { Lazy } from "./lazy.tsx";
import { LineList } from "./line-list.tsx";
import { draftCheck, QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
import { AutoRefresh } from "./refresh.tsx";
import { ResultBar } from "./result-bar.tsx";
import { useAsync } from "./use-async.ts";
import { VolumeChart } from "./volume-chart.tsx";

const COST_DEBOUNCE_MS = 300;
const isEmpty = computed(
  () => lines.value.length === 0 && phase.value !== "loading" && !isLive.value,
);

export function SearchScreen() {
  const isRunning = phase.value === "loading" || phase.value === "more";
  return (
    <main class="search" data-phase={phase.value}>
      <section class="query-bar" aria-label="Search">
        <QueryBox />
        <RangePicker />
        <Button
          kind="main"
          icon={isRunning ? "square" : "play"}
          onClick={isRunning ? stopSearch : runSearch}
        >
          {isRunning ? "Stop" : "Run"}
        </Button>
        <Button icon="radio" pressed={isLive.value} onClick={toggleLive}>
          Live
        </Button>
        <QueryHint />
        <div class="tools">
          {!isLive.value && <AutoRefresh refresh={refresh} />}
          <Button icon="clock" onClick={() => openDialog("HistoryDialog")}>
            History
          </Button>
          <Button icon="listTree" onClick={() => openDialog("ExplainDialog")}>
            Explain
          </Button>
          <Button icon="bookmark" onClick={() => openDialog("SavedDialog")}>
            Saved
          </Button>
          <Button icon="link" onClick={() => openDialog("ShareDialog")}>
            Share
          </Button>
        </div>
      </section>
      <ErrorMessage text={searchError.value} />
      <Warnings />
      {selectedText.value && (
        <Lazy
          component="TextFilters"
          props={{ text: selectedText.value, kind: "card selection" }}
        />
      )}
      {metricResult.value ? (
        <Lazy component="MetricResult" />
      ) : isEmpty.value ? (
        <Lazy component="EmptyState" />
      ) : (
        <>
          {isLive.value ? <Lazy component="LiveBar" /> : <VolumeChart />}
          <div class="card result-panel">
            <section class="results" aria-label="Results">
              <ResultBar />
              <LineList />
            </section>
            <Fields patterns={<Lazy component="Patterns" />} />
          </div>
        </>
      )}
    </main>
  );
}

/**
 * Reruns the search for auto-refresh, unless the user is typing or reading, because a new result
 * would lose their position.
 */
function refresh(): void {
  const isReading =
    expandedLines.value.size > 0 ||
    selection.value ||
    selectedText.value ||
    document.getElementById("lines")?.scrollTop;
  const isDone = ["ready", "failed"].includes(phase.value) && volume.value?.state !== "counting";
  if (isDone && !isReading && draft.value === view.value.query)
    void runSearch({ fromUrl: true, ignoreCost: activeSearch.value !== undefined });
}

/** The line below the query box, which shows a syntax error, the estimated cost, or syntax help. */
function QueryHint() {
  const { value: text } = draft;
  const { range, query } = view.value;
  const syntaxError = draftCheck.value?.problem;
  const hasWords = draftCheck.value?.words !== "";
  const isNew = text !== query && !syntaxError && !hasWords;
  const bounds = resolveRange(range, nowNs());
  const estimate = useAsync(
    async (signal) =>
      isNew ? await estimateCost(resolveQuery(text, bounds), bounds, signal) : undefined,
    [text, range],
    COST_DEBOUNCE_MS,
  );
  const error = syntaxError || (isNew && estimate.isFresh && estimate.problem);
  const cost = isNew
    ? estimate.isFresh && estimate.value
    : !isLive.value && activeSearch.value?.cost;
  const hint = hasWords
    ? 'word, "a phrase", -excluded, this OR that, field=value, status>=500; { begins LogQL'
    : cost &&
      (cost.streams > 0
        ? `May read ${formatCost(cost)}`
        : isNew && "No stream has these labels in this time range");
  return (
    <p id="query-hint" class={error ? "invalid" : "muted"}>
      {error ? abbreviate(error) : hint}
    </p>
  );
}
