/**
 * The expanded part of a service's row on the overview screen. It shows the service's most frequent
 * errors and warnings, sampled around its incident (a spike of errors or warnings) if it has one.
 * For a service that has no errors or warnings, or whose logs have stopped, it shows the last lines
 * instead.
 */
import { quote } from "../../../core/lib/go/quote.ts";
import { compareWindow } from "../state/comparison.ts";
import { fetchLines } from "../state/fetch-lines.ts";
import { withLevels } from "../state/level-filter.ts";
import { incidentBounds, type Overview, type Service } from "../state/overview.ts";
import { searchUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, LineExcerpt } from "./components.tsx";

const MESSAGES_SHOWN = 4;

interface Props {
  readonly service: Service;
  readonly overview: Overview;
}

export function ServiceMessages(props: Props) {
  const { incident, errors, warnings } = props.service;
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
  const query = withLevels(selector, includesWarnings ? ["error", "warn"] : ["error"]);
  const sampleRange = incident
    ? incidentBounds(overview, { ...incident, from: incident.from - 1 })
    : overview;
  const result = useAsync(
    (signal) => compareWindow(query, sampleRange, sampleRange, signal),
    [service],
  );
  return (
    <AsyncContent result={result}>
      {({ here: sampledLines, patterns }) => (
        <>
          {patterns
            .patterns()
            .filter(({ count }) => count > 0)
            .slice(0, MESSAGES_SHOWN)
            .map(({ pattern, example, level, count }) => (
              <a
                class={`message ${level}`}
                key={level + pattern}
                href={searchUrl(`${query} |> ${quote(pattern)}`)}
              >
                <b>
                  {formatCount(count)}× {level}
                </b>
                <code>{abbreviate(example.split("\n", 1)[0]!, 400)}</code>
              </a>
            ))}
          <small>
            The most frequent messages in a sample of {pluralize(sampledLines.length, "line")}.{" "}
            <a href={searchUrl(query)}>All errors{includesWarnings && " and warnings"}</a>
          </small>
        </>
      )}
    </AsyncContent>
  );
}
