/** An expanded row of the overview: the service's most frequent errors and warnings, or its last lines. */
import { quote } from "../../../core/golang/quote.ts";
import { compareWindow } from "../state/comparison.ts";
import { fetchLines } from "../state/fetch-lines.ts";
import { withLevels } from "../state/level-filter.ts";
import { incidentBounds, type Overview, type Service } from "../state/overview.ts";
import { searchAddress } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText } from "../text/sizes.ts";
import { useAnswer } from "../view/use-answer.ts";
import { Awaited, SomeLines } from "./pieces.tsx";

const SHOWN = 4;

interface Props {
  readonly service: Service;
  readonly overview: Overview;
}

export function ServiceMessages(props: Props) {
  const { incident, errors, warnings } = props.service;
  const hasProblems = incident?.kind !== "silence" && [...errors, ...warnings].some(Boolean);
  return (
    <div class="messages">{hasProblems ? <Problems {...props} /> : <LastLines {...props} />}</div>
  );
}

function LastLines({ service, overview: { start, end } }: Props) {
  const answer = useAnswer(
    (signal) => fetchLines({ query: service.selector, start, end, limit: SHOWN }, signal),
    [service],
  );
  return <Awaited answer={answer}>{(lines) => <SomeLines lines={lines} />}</Awaited>;
}

function Problems({ service, overview }: Props) {
  const { selector, incident, errors } = service;
  // Warnings may announce an incident; without one they would only crowd out the errors.
  const hasWarnings = incident !== undefined || !errors.some(Boolean);
  const query = withLevels(selector, hasWarnings ? ["error", "warn"] : ["error"]);
  const window = incident
    ? incidentBounds(overview, { ...incident, from: incident.from - 1 })
    : overview;
  const answer = useAnswer((signal) => compareWindow(query, window, window, signal), [service]);
  return (
    <Awaited answer={answer}>
      {({ here, patterns }) => (
        <>
          {patterns
            .patterns()
            .filter(({ count }) => count > 0)
            .slice(0, SHOWN)
            .map(({ pattern, example, level, count }) => (
              <a
                class={`message ${level}`}
                key={level + pattern}
                href={searchAddress(`${query} |> ${quote(pattern)}`)}
              >
                <b>
                  {countText(count)}× {level}
                </b>
                <code>{shownShort(example.split("\n", 1)[0]!, 400)}</code>
              </a>
            ))}
          <small>
            The most frequent messages in a sample of {countOf(here.length, "line")}.{" "}
            <a href={searchAddress(query)}>All errors{hasWarnings && " and warnings"}</a>
          </small>
        </>
      )}
    </Awaited>
  );
}
