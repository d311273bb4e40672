/** The search screen: query controls and results. */

import { useSignal } from "@preact/signals";
import { draftQuery, draftRange, runSearch, toggleLive } from "../state/actions.ts";
import { estimateCost, formatCost } from "../state/cost.ts";
import { openDialog } from "../state/dialog.ts";
import { expandedLines } from "../state/rows.ts";
import {
  activeSearch,
  isLive,
  resolveQuery,
  searchError,
  searchPhase,
  stopSearch,
} from "../state/search.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { selectedBars, volume } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { AutoRefresh } from "./auto-refresh.tsx";
import { Button, Warnings } from "./controls.tsx";
import { LazyResult } from "./lazy.tsx";
import { parsedDraft, QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
import { useAsync } from "./use-async.ts";

const SYNTAX_HINT = 'word, "a phrase", pre*, -excluded, (this OR that), level=error, status>=500';
const COST_DEBOUNCE_MS = 300;

export function SearchScreen() {
  const isRunning = searchPhase.value === "loading" || searchPhase.value === "more";
  // A phone hides the elements of the class "secondary", to leave room for the lines.
  const showsAllTools = useSignal(false);
  return (
    <main class={showsAllTools.value ? "search" : "search brief"} data-phase={searchPhase.value}>
      <section class="query-bar" aria-label="Search">
        <QueryBox />
        <RangePicker />
        <Button
          className="main"
          icon={isRunning ? "square" : "play"}
          onClick={isRunning ? stopSearch : runSearch}
        >
          {isRunning ? "Stop" : "Run"}
        </Button>
        <Button icon="radio" pressed={isLive.value} onClick={toggleLive}>
          Live
        </Button>
        <Button
          className="narrow"
          icon="menu"
          name="More tools"
          pressed={showsAllTools.value}
          onClick={() => (showsAllTools.value = !showsAllTools.value)}
        />
        <QueryHint />
        <div class="tools secondary">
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
          <Button icon="bell" onClick={() => openDialog("AlertDialog")}>
            Create alert
          </Button>
        </div>
      </section>
      {searchError.value && <LazyResult component="SearchError" />}
      <Warnings />
      <LazyResult component="SearchResults" />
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
    selectedBars.value ||
    document.querySelector(".selection, .side input:focus") ||
    document.getElementById("lines")?.scrollTop;
  const isDone =
    ["ready", "failed"].includes(searchPhase.value) && volume.value?.state !== "counting";
  if (
    isDone &&
    !isReading &&
    draftQuery.value === view.value.query &&
    draftRange.value === undefined
  )
    // A search that has already started needs no second confirmation of its cost.
    void runSearch({ fromUrl: true, ignoreCost: activeSearch.value !== undefined });
}

/** The line below the query box, which shows a syntax error, the estimated cost, or syntax help. */
function QueryHint() {
  const { value: text } = draftQuery;
  const { range, query } = view.value;
  const { errorText: syntaxError, logql, words } = parsedDraft.value;
  const isEdited = text !== query;
  const needsEstimate = isEdited && !syntaxError && words === "";
  const bounds = resolveRange(range, nowNs());
  const estimate = useAsync(
    async (signal) =>
      needsEstimate ? await estimateCost(resolveQuery(logql, bounds), bounds, signal) : undefined,
    [text, range],
    COST_DEBOUNCE_MS,
  );
  const error = syntaxError || (needsEstimate && estimate.isFresh && estimate.errorText);
  // Once the search has run, its error has a banner of its own.
  if (error && (error === searchError.value || (!isEdited && searchError.value)))
    return (
      <p id="query-hint" class="muted">
        {SYNTAX_HINT}
      </p>
    );
  if (error)
    return (
      <p id="query-hint" class="invalid">
        {abbreviate(error)}
      </p>
    );

  const formatHint = () => {
    if (text === "" || (isEdited && words !== "")) return SYNTAX_HINT;
    const cost = isEdited
      ? estimate.isFresh && estimate.value
      : !isLive.value && activeSearch.value?.cost;
    if (!cost) return "";
    return cost.streams > 0
      ? `May read ${formatCost(cost)}`
      : "No stream has these labels in this time range";
  };
  return (
    <p id="query-hint" class="muted secondary">
      {formatHint()}{" "}
      {words !== "" && (
        <Button className="link" onClick={() => openDialog("LogqlDialog")}>
          Show LogQL
        </Button>
      )}
    </p>
  );
}
