/** The parts of the overview screen that load on demand: firing alerts and a service's messages. */

import { quote } from "../../../core/lib/go/quote.ts";
import { toLogQl } from "../state/actions.ts";
import { fetchLines } from "../state/fetch-lines.ts";
import type { Line } from "../state/line.ts";
import { formatLineRef, toLineRef } from "../state/line-ref.ts";
import { sampleMessages } from "../state/message-sample.ts";
import { incidentBounds, type Overview, type Service } from "../state/overview.ts";
import { loadRules } from "../state/rules.ts";
import { withLevels } from "../state/search-terms.ts";
import { hasMultipleTenants } from "../state/session.ts";
import { secondsToNs, toTimeRange } from "../state/time-range.ts";
import { searchUrl, viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, LineExcerpt } from "./components.tsx";
import { LineContent } from "./line-content.tsx";

const MESSAGES_SHOWN = 4;

interface Props {
  readonly service: Service;
  readonly overview: Overview;
}

/** A banner on the overview screen that names the firing alerts. */
export function FiringAlerts({ refreshCount }: { refreshCount: number }) {
  const { value } = useAsync(
    async (signal) => (hasMultipleTenants() ? undefined : await loadRules(signal)),
    [refreshCount],
  );
  const names =
    value?.rules.filter(({ state }) => state === "firing").map(({ name }) => name) ?? [];
  if (names.length === 0) return null;
  return (
    <p class="error-message">
      <a href={viewUrl({ screen: "alerts" })}>{pluralize(names.length, "alert")} firing</a>:{" "}
      {abbreviate(names.join(", "))}
    </p>
  );
}

/**
 * The expanded part of a service's row. It shows the most frequent errors and warnings, sampled
 * around the service's incident if it has one. For a service without errors or warnings, or whose
 * logs have stopped, it shows the last lines instead.
 */
export function ServiceMessages(props: Props) {
  const { incident, errors, warnings } = props.service;
  // `errors` and `warnings` hold a count for each time step.
  const hasProblems = incident?.kind !== "silence" && [...errors, ...warnings].some(Boolean);
  return (
    <div class="messages">
      {hasProblems ? <TopMessages {...props} /> : <LastLines {...props} />}
    </div>
  );
}

function LastLines({ service, overview: { start, end } }: Props) {
  const result = useAsync(
    (signal) => fetchLines({ query: service.selector, start, end, limit: MESSAGES_SHOWN }, signal),
    [service],
  );
  return <AsyncContent result={result}>{(lines) => <LineExcerpt lines={lines} />}</AsyncContent>;
}

function TopMessages({ service, overview }: Props) {
  const { selector, incident, errors } = service;
  // Warnings often precede an incident, so include them if there is one, or if there are no errors.
  // Otherwise they would crowd out the errors.
  const includesWarnings = incident !== undefined || !errors.some(Boolean);
  const words = withLevels("", includesWarnings ? ["error", "warn"] : ["error"]);
  // The sample begins one step before the incident.
  const sampleRange = incident
    ? incidentBounds(overview, { ...incident, from: incident.from - 1 })
    : overview;
  const result = useAsync(
    async (signal) =>
      sampleMessages(await toLogQl({ logql: selector, words }, signal), sampleRange, signal),
    [service],
  );
  return (
    <AsyncContent result={result}>
      {({ lines: sampledLines, patterns }) => (
        <>
          {patterns
            .slice(0, MESSAGES_SHOWN)
            .map(({ pattern, example, example: { level }, count, trace }, index) => (
              <a
                class={`message ${level}`}
                key={index}
                href={
                  trace?.line.parts
                    ? traceUrl(selector, trace.line)
                    : searchUrl(`${selector} |> ${quote(pattern)} ${words}`)
                }
              >
                <b>
                  {formatCount(count)}× {level}
                </b>
                <code class="text">
                  <LineContent line={trace?.line ?? example} extent="preview" />
                </code>
              </a>
            ))}
          <small>
            The most frequent messages in a sample of {pluralize(sampledLines.length, "line")}.{" "}
            <a href={searchUrl(`${selector} ${words}`)}>
              All errors{includesWarnings && " and warnings"}
            </a>
          </small>
        </>
      )}
    </AsyncContent>
  );
}

/** A pattern filter would drop the frames of a split trace, so this links to it among its neighbours. */
function traceUrl(query: string, trace: Line): string {
  const time = BigInt(trace.time);
  const range = toTimeRange({ start: time - secondsToNs(300), end: time + secondsToNs(2) });
  const line = formatLineRef(toLineRef(trace));
  return viewUrl({ screen: "search", query, range, line, oldestFirst: false, by: "", chart: "" });
}
