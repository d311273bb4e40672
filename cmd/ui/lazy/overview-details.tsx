/** The parts of the overview screen that load on demand: firing alerts and a service's messages. */

import type { SearchInput } from "../../../core/logql/search/input.ts";
import { toLogQl } from "../state/actions.ts";
import { countLines } from "../state/counts.ts";
import { fetchLines } from "../state/fetch-lines.ts";
import { applyFilter } from "../state/filter.ts";
import { groupLines, type Pattern } from "../state/group-lines.ts";
import { incidentBounds, type Overview, type Service } from "../state/overview.ts";
import { fetchSample, nameTraces } from "../state/patterns.ts";
import { loadRules } from "../state/rules.ts";
import { joinInput, withLevels } from "../state/search-terms.ts";
import { hasMultipleTenants } from "../state/session.ts";
import { type TimeBounds, toTimeRange } from "../state/time-range.ts";
import { searchUrl, viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, LineExcerpt } from "./components.tsx";
import { LineContent } from "./line-content.tsx";

const MESSAGES_SHOWN = 4;
/** A trace can take several patterns. */
const MAX_PATTERNS = 12;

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
    async (signal) => {
      const query = await toLogQl({ logql: selector, words }, signal);
      const sample = await fetchSample(query, sampleRange, signal);
      // The logger's message may be the only line of a trace that has a level.
      const patterns = await nameTraces(await groupLines(sample, MAX_PATTERNS), () => true, signal);
      // Frequent warnings must not crowd out the errors that the row reports.
      const isError = ({ lines }: Pattern) => Number(lines[0]!.level === "error");
      if (incident?.kind === "errors") patterns.sort((a, b) => isError(b) - isError(a));
      return { size: sample.length, patterns };
    },
    [service],
  );
  return (
    <AsyncContent result={result}>
      {({ size, patterns }) => (
        <>
          {patterns.slice(0, MESSAGES_SHOWN).map((pattern) => (
            <Message
              key={pattern.regex}
              pattern={pattern}
              search={{ logql: selector, words }}
              bounds={overview}
            />
          ))}
          <small>
            The most frequent messages in a sample of {pluralize(size, "line")}
            {incident && " of the incident"}, with their counts in the whole range.{" "}
            <a href={searchUrl(`${selector} ${words}`)}>
              All errors{includesWarnings && " and warnings"}
            </a>
          </small>
        </>
      )}
    </AsyncContent>
  );
}

/** The count and the link come from one search. */
function Message({
  pattern: { regex, lines, trace },
  search,
  bounds,
}: {
  pattern: Pattern;
  search: SearchInput;
  bounds: TimeBounds;
}) {
  const example = lines[0]!;
  const input = applyFilter(search, { kind: "regex", regex });
  const { value: count } = useAsync(
    async (signal) => await countLines(await toLogQl(input, signal), bounds, signal),
    [regex, bounds.start, bounds.end],
  );
  return (
    <a class={`message ${example.level}`} href={searchUrl(joinInput(input)!, toTimeRange(bounds))}>
      <b>
        {count !== undefined && `${formatCount(count)}× `}
        {example.level}
      </b>
      <code class="text">
        <LineContent line={trace?.line ?? example} extent="preview" />
      </code>
    </a>
  );
}
