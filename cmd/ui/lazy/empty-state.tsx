/** Explains why a search found nothing, and offers the next step. */

import { describeTextConditions } from "../../../core/logql/search/text-conditions.ts";
import { setQuery, setRange } from "../state/actions.ts";
import {
  diagnoseEmptyResult,
  type EmptyReason,
  fetchRestrictions,
  MINUTE_NS,
} from "../state/empty-result.ts";
import { extractSelector } from "../state/query-edit.ts";
import { activeSearch, searchPhase } from "../state/search.ts";
import { fetchServerMetrics } from "../state/server-metrics.ts";
import { type TimeBounds, toTimeRange } from "../state/time-range.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { displayTime } from "../text/time-zone.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { Meter, Table } from "./components.tsx";
import { FirstUse } from "./onboarding.tsx";

/**
 * Replaces the empty list of the current search, which found nothing, was stopped or has not run.
 */
export function EmptyState() {
  const { value: request } = activeSearch;
  if (searchPhase.value === "failed") return null;
  if (searchPhase.value === "ready" && request)
    return <NoLines query={request.query} bounds={request} />;
  return (
    <section class="card empty" aria-live="polite">
      <h2>{searchPhase.value === "stopped" ? "Stopped" : "Not run"}</h2>
    </section>
  );
}

/** Diagnoses why a query matched nothing, and shows the reason. */
export function NoLines({ query, bounds }: { query: string; bounds: TimeBounds }) {
  const { reason, restrictions = [] } =
    useAsync(
      async (signal) => {
        const request = { ...bounds, query };
        const reason = await diagnoseEmptyResult(request, signal);
        const coversMonth = reason?.kind === "no-logs" || reason?.kind === "no-streams";
        return { reason, restrictions: await fetchRestrictions(request, { coversMonth, signal }) };
      },
      [bounds],
    ).value ?? {};
  const rejected = useAsync(fetchServerMetrics, [bounds]).value?.rejected ?? [];
  return (
    <section class="card empty" aria-live="polite">
      {reason ? (
        <Reason reason={reason} query={query} isRestricted={restrictions.length > 0} />
      ) : (
        <h2>No lines</h2>
      )}
      {restrictions.map((text) => (
        <p class="warning" key={text}>
          Note that {text}.
        </p>
      ))}
      {reason?.kind !== "filtered" &&
        rejected.map(({ lines, reason, setting }, index) => (
          <p class="warning" key={index}>
            The server rejected {pluralize(lines, "line")}: {reason}. <code>{setting}</code>
          </p>
        ))}
    </section>
  );
}

function Reason({
  reason,
  query,
  isRestricted,
}: {
  reason: EmptyReason;
  query: string;
  isRestricted: boolean;
}) {
  switch (reason.kind) {
    case "no-logs":
      return isRestricted ? <h2>No visible lines</h2> : <FirstUse />;
    case "no-streams":
      return (
        <>
          <h2>No {isRestricted && "visible "}stream has these labels</h2>
          <p class="muted">
            <code>{abbreviate(reason.selector)}</code> matches nothing{" "}
            {isRestricted ? "that you can query" : "in the last 30 days"}.
          </p>
          <Button className="main" onClick={() => setQuery("")}>
            Show all streams
          </Button>
        </>
      );
    case "outside-range": {
      const newest = BigInt(reason.newest);
      // The jump shows the hour that ends at the first whole minute after the newest line.
      const end = (newest / MINUTE_NS + 1n) * MINUTE_NS;
      return (
        <>
          <h2>No lines in this time range</h2>
          <p class="muted">The newest is from {displayTime(newest)}.</p>
          <Button
            className="main"
            onClick={() => setRange(toTimeRange({ start: end - 60n * MINUTE_NS, end }))}
          >
            Jump to newest
          </Button>
        </>
      );
    }
    case "filtered":
      return (
        <>
          <h2>No matching lines</h2>
          <p class="muted">
            Words search the text of a line, and IDs its metadata too. For a label or field, write{" "}
            <code>name=value</code>. Text in quotes is literal.
          </p>
          {reason.stages.length > 0 && (
            <Table
              name="Lines left after each stage"
              headers={["After", "%Share", "#Lines left"]}
              rows={reason.stages.map(({ stage, lines }) => [
                <code>{abbreviate(describeTextConditions(stage, query))}</code>,
                <Meter share={lines / reason.stages[0]!.lines} />,
                formatCount(lines),
              ])}
            />
          )}
          <Button className="main" onClick={() => setQuery(extractSelector(query) ?? query)}>
            Search without filters
          </Button>
        </>
      );
  }
}
