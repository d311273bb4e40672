/** The search: what is asked, and what came. */

import { computed } from "@preact/signals";
import { costOf, costText } from "../state/cost.ts";
import { openDialog } from "../state/dialog.ts";
import { opened } from "../state/rows.ts";
import {
  isLive,
  lines,
  numbers,
  phase,
  problem,
  resolveQuery,
  searched,
  stop,
} from "../state/search.ts";
import { selectedText } from "../state/selected-text.ts";
import { draft, run, switchLive } from "../state/steps.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { selection, volume } from "../state/volume.ts";
import { shownShort } from "../text/marks.ts";
import { Button, Problem, Warnings } from "./controls.tsx";
import { Fields } from "./fields.tsx";
import { Later } from "./later.tsx";
import { LineList } from "./line-list.tsx";
import { checked, QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
import { AutoRefresh } from "./refresh.tsx";
import { ResultBar } from "./result-bar.tsx";
import { useAnswer } from "./use-answer.ts";
import { VolumeChart } from "./volume-chart.tsx";

/** After the last key. */
const COST_MS = 300;
const isEmpty = computed(
  () => lines.value.length === 0 && phase.value !== "loading" && !isLive.value,
);

export function SearchScreen() {
  const isRunning = phase.value === "loading" || phase.value === "more";
  return (
    <main class="search" data-phase={phase.value}>
      <section class="ask" aria-label="Search">
        <QueryBox />
        <RangePicker />
        <Button kind="main" icon={isRunning ? "square" : "play"} act={isRunning ? stop : run}>
          {isRunning ? "Stop" : "Run"}
        </Button>
        <Button icon="radio" pressed={isLive.value} act={switchLive}>
          Live
        </Button>
        <QueryHint />
        <div class="tools">
          {!isLive.value && <AutoRefresh refresh={refresh} />}
          <Button icon="clock" act={() => openDialog("HistoryDialog")}>
            History
          </Button>
          <Button icon="listTree" act={() => openDialog("ExplainDialog")}>
            Explain
          </Button>
          <Button icon="bookmark" act={() => openDialog("SavedDialog")}>
            Saved
          </Button>
          <Button icon="link" act={() => openDialog("ShareDialog")}>
            Share
          </Button>
        </div>
      </section>
      <Problem text={problem.value} />
      <Warnings />
      {selectedText.value && (
        <Later part="TextFilters" props={{ text: selectedText.value, kind: "card selection" }} />
      )}
      {numbers.value ? (
        <Later part="Numbers" />
      ) : isEmpty.value ? (
        <Later part="EmptyState" />
      ) : (
        <>
          {isLive.value ? <Later part="LiveBar" /> : <VolumeChart />}
          <div class="card found">
            <section class="results" aria-label="Results">
              <ResultBar />
              <LineList />
            </section>
            <Fields patterns={<Later part="Patterns" />} />
          </div>
        </>
      )}
    </main>
  );
}

/** Skipped while the user is typing or reading: a new result would take their place away. */
function refresh(): void {
  const isReading =
    opened.value.size > 0 ||
    selection.value ||
    selectedText.value ||
    document.getElementById("lines")?.scrollTop;
  const isDone = ["ready", "failed"].includes(phase.value) && volume.value?.state !== "counting";
  if (isDone && !isReading && draft.value === view.value.query)
    void run({ ofAddress: true, atAnyCost: searched.value !== undefined });
}

/** What is wrong with the query, or what it would cost. */
function QueryHint() {
  const { value: text } = draft;
  const { range, query } = view.value;
  const wrong = checked.value?.problem;
  const hasWords = checked.value?.words !== "";
  const isNew = text !== query && !wrong && !hasWords;
  const bounds = boundsOf(range, nowNs());
  const asked = useAnswer(
    async (signal) =>
      isNew ? await costOf(resolveQuery(text, bounds), bounds, signal) : undefined,
    [text, range],
    COST_MS,
  );
  const refused = wrong || (isNew && asked.isFresh && asked.problem);
  const cost = isNew ? asked.isFresh && asked.value : !isLive.value && searched.value?.cost;
  const hint = hasWords
    ? 'word, "a phrase", -without, this OR that, field=value, status>=500; { begins LogQL'
    : cost &&
      (cost.streams > 0
        ? `May read ${costText(cost)}`
        : isNew && "No stream has these labels in this time");
  return (
    <p id="query-hint" class={refused ? "wrong" : "soft"}>
      {refused ? shownShort(refused) : hint}
    </p>
  );
}
