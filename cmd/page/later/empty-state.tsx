/** A search that found nothing: why, and one click to what helps. */
import { type Emptiness, MINUTE, reasonFor } from "../state/emptiness.ts";
import { withoutStages } from "../state/query-edit.ts";
import { phase, searched } from "../state/search.ts";
import { serverMetrics } from "../state/server-metrics.ts";
import { setQuery, setRange } from "../state/steps.ts";
import { type Bounds, range } from "../state/time-range.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText } from "../text/sizes.ts";
import { shownMoment } from "../text/zone.ts";
import { Button } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { FirstUse } from "./first-use.tsx";
import { Meter, Table } from "./pieces.tsx";

export function EmptyState() {
  const { value: asked } = searched;
  if (phase.value === "failed") return null;
  if (phase.value === "ready" && asked) return <NoLines query={asked.query} bounds={asked} />;
  return (
    <section class="card empty" aria-live="polite">
      <h2>{phase.value === "stopped" ? "Stopped" : "Not run"}</h2>
    </section>
  );
}

export function NoLines({ query, bounds }: { query: string; bounds: Bounds }) {
  const why = useAnswer((signal) => reasonFor({ ...bounds, query }, signal), [bounds]);
  const refused = useAnswer(serverMetrics, [bounds]).value?.refused ?? [];
  return (
    <section class="card empty" aria-live="polite">
      {why.value ? <Reason why={why.value} query={query} /> : <h2>No lines</h2>}
      {why.value?.kind !== "filtered" &&
        refused.map(({ lines, why, setting }, index) => (
          <p class="warning" key={index}>
            The server has refused {countOf(lines, "line")}: {why}. <code>{setting}</code>
          </p>
        ))}
    </section>
  );
}

function Reason({ why, query }: { why: Emptiness; query: string }) {
  switch (why.kind) {
    case "first":
      return <FirstUse />;
    case "unknown":
      return (
        <>
          <h2>No stream has these labels</h2>
          <p class="soft">
            <code>{shownShort(why.selector)}</code> matches nothing of the last 30 days.
          </p>
          <Button kind="main" act={() => setQuery("")}>
            Show all streams
          </Button>
        </>
      );
    case "elsewhen": {
      const newest = BigInt(why.newest);
      const end = (newest / MINUTE + 1n) * MINUTE;
      return (
        <>
          <h2>No lines in this time</h2>
          <p class="soft">The newest is from {shownMoment(newest)}.</p>
          <Button kind="main" act={() => setRange(range({ start: end - 60n * MINUTE, end }))}>
            Go there
          </Button>
        </>
      );
    }
    case "filtered":
      return (
        <>
          <h2>The filters leave no line</h2>
          <p class="soft">
            Words search the text of a line. For labels and metadata, write <code>name=value</code>.
            For that text itself, put it in quotes.
          </p>
          {why.stages.length > 0 && (
            <Table name="Lines left after each stage" heads={["After", "_Share", "#Lines left"]}>
              {why.stages.map(({ stage, lines }, index) => (
                <tr key={index}>
                  <td>
                    <code>{shownShort(stage)}</code>
                  </td>
                  <td class="share">
                    <Meter share={lines / why.stages[0]!.lines} />
                  </td>
                  <td class="number">{countText(lines)}</td>
                </tr>
              ))}
            </Table>
          )}
          <Button kind="main" act={() => setQuery(withoutStages(query))}>
            Search without filters
          </Button>
        </>
      );
  }
}
