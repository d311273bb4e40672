/** The search: what is asked, and what came. */
import { computed } from "@preact/signals";
import { costOf, costText } from "../state/cost.ts";
import { openDialog } from "../state/dialog.ts";
import { isPlain } from "../state/plain-search.ts";
import {
  isLive,
  lines,
  numbers,
  phase,
  problem,
  searched,
  stop,
  warnings,
} from "../state/search.ts";
import { draft, run, switchLive } from "../state/steps.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { shownShort, shownText } from "../text/marks.ts";
import { Button, Problem } from "./controls.tsx";
import { Fields } from "./fields.tsx";
import { Later } from "./later.tsx";
import { LineList } from "./line-list.tsx";
import { checked, QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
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
      {warnings.value.map((text) => (
        <p class="warning" key={text}>
          {shownText(text)}
        </p>
      ))}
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

/** What is wrong with the query, or what it would cost. */
function QueryHint() {
  const { value: text } = draft;
  const { range, query } = view.value;
  const wrong = checked.value?.problem;
  const isNew = text !== query && !wrong && !isPlain(text);
  const asked = useAnswer(
    async (signal) => (isNew ? await costOf(text, boundsOf(range, nowNs()), signal) : undefined),
    [text, range],
    COST_MS,
  );
  const refused = wrong || (isNew && asked.isFresh && asked.problem);
  const cost = isNew ? asked.isFresh && asked.value : !isLive.value && searched.value?.cost;
  const hint = isPlain(text)
    ? "Words find lines that have them all; -word leaves out; { begins LogQL"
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
