/** The dialogs that show a search's LogQL and plan, and confirm an expensive query. */

import { useState } from "preact/hooks";
import { runSearch, setQuery, setRange, toLogQl } from "../state/actions.ts";
import { fetchData } from "../state/api.ts";
import { costToConfirm, formatCost } from "../state/cost.ts";
import { closeDialog, openDialog } from "../state/dialog.ts";
import { chartStep, resolveQuery } from "../state/search.ts";
import { LAST_HOUR, nowNs, resolveRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { Button } from "../view/controls.tsx";
import { parsedDraft } from "../view/query-box.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Snippet } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

export function LogqlDialog() {
  const result = useAsync((signal) => toLogQl(parsedDraft.value, signal), []);
  return (
    <Dialog title="LogQL of this search">
      <AsyncContent result={result}>
        {(logql) => (
          <>
            <Snippet name="LogQL" text={logql} />
            <div class="row">
              <Button onClick={() => setQuery(logql)}>Edit as LogQL</Button>
            </div>
          </>
        )}
      </AsyncContent>
    </Dialog>
  );
}

export function ExplainDialog() {
  const [runCount, setRunCount] = useState(0);
  const result = useAsync(
    async (signal) => {
      const bounds = resolveRange(view.value.range, nowNs());
      const direction = view.value.oldestFirst ? "forward" : "backward";
      const request = {
        ...bounds,
        query: resolveQuery(await toLogQl(parsedDraft.value, signal), bounds),
        step: chartStep(bounds),
        direction,
        limit: 1000,
      };
      return await fetchData<{ text: string }>(
        "explain",
        { ...request, analyze: runCount > 0, format: "json" },
        signal,
      );
    },
    [runCount],
  );
  const runStatus = result.isFresh ? "Done." : "Running…";
  return (
    <Dialog title="Explain" className="wide-dialog">
      <AsyncContent result={result}>
        {({ text }) => <Snippet name="plan" text={text} />}
      </AsyncContent>
      <div class="row">
        <Button icon="play" onClick={() => setRunCount(runCount + 1)}>
          Run and measure
        </Button>
        <small role="status">
          {runCount === 0 ? "Estimated from the index; no lines were read." : runStatus}
        </small>
      </div>
    </Dialog>
  );
}

export function CostDialog() {
  const runAnyway = () => {
    closeDialog();
    void runSearch({ ignoreCost: true, fromUrl: true });
  };
  return (
    <Dialog title="This query may be expensive">
      <p>
        Index estimate: <b>{formatCost(costToConfirm.value!)}</b>. Add labels to the selector or
        shorten the time range to read less.
      </p>
      <div class="row">
        <Button className="main" onClick={runAnyway}>
          Run anyway
        </Button>
        {view.value.range.from !== LAST_HOUR.from && (
          <Button onClick={() => setRange(LAST_HOUR)}>Last hour only</Button>
        )}
        <Button onClick={() => openDialog("ExplainDialog")}>Explain</Button>
      </div>
    </Dialog>
  );
}
