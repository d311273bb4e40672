/** Before a query runs: its plan, and the question whether it may cost so much. */
import { useState } from "preact/hooks";
import { dataOf } from "../state/api.ts";
import { costText, highCost } from "../state/cost.ts";
import { openDialog } from "../state/dialog.ts";
import { chartStep, resolveQuery } from "../state/search.ts";
import { draft, logQlOf, run, setRange } from "../state/steps.ts";
import { boundsOf, LAST_HOUR, nowNs } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { Button } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Dialog } from "./dialog.tsx";
import { Awaited, Snippet } from "./pieces.tsx";

export function ExplainDialog() {
  const [runs, setRuns] = useState(0);
  const answer = useAnswer(
    async (signal) => {
      const bounds = boundsOf(view.value.range, nowNs());
      const direction = view.value.oldestFirst ? "forward" : "backward";
      const asked = {
        ...bounds,
        query: resolveQuery(await logQlOf(draft.value, signal), bounds),
        step: chartStep(bounds),
        direction,
        limit: 1000,
      };
      return await dataOf<{ text: string }>(
        "explain",
        { ...asked, analyze: runs > 0, format: "json" },
        signal,
      );
    },
    [runs],
  );
  return (
    <Dialog title="Explain" kind="broad">
      <Awaited answer={answer}>{({ text }) => <Snippet name="plan" text={text} />}</Awaited>
      <div class="row">
        <Button icon="play" act={() => setRuns(runs + 1)}>
          Run and measure
        </Button>
        <small role="status">
          {runs === 0
            ? "From the index alone: no line has been read."
            : answer.isFresh
              ? "Done."
              : "Running …"}
        </small>
      </div>
    </Dialog>
  );
}

export function CostDialog() {
  return (
    <Dialog title="This query may read a lot">
      <p>
        By the index: <b>{costText(highCost.value!)}</b>. More labels between the braces, or less
        time, make it cheaper.
      </p>
      <div class="row">
        <Button kind="main" act={() => run({ atAnyCost: true, ofAddress: true })}>
          Run anyway
        </Button>
        {view.value.range.from !== LAST_HOUR.from && (
          <Button act={() => setRange(LAST_HOUR)}>Last hour only</Button>
        )}
        <Button act={() => openDialog("ExplainDialog")}>Explain</Button>
      </div>
    </Dialog>
  );
}
