/**
 * The sidebar's list of log patterns: templates that similar lines share, such as `paid by card
 * <_>`. Each shows its share of the lines, with buttons that keep only those lines or hide them.
 */

import { addFilter } from "../state/actions.ts";
import { foldTraces } from "../state/fold-traces.ts";
import { groupLines } from "../state/group-lines.ts";
import { type Line, lineTimeMs } from "../state/line.ts";
import { fetchSample, nameTraces } from "../state/patterns.ts";
import { listGlobalStages } from "../state/query-edit.ts";
import { activeSearch, isLive, isTruncated, lineSample, lines } from "../state/search.ts";
import { hidePattern } from "../state/split-traces.ts";
import { mayBeInTrace } from "../state/trace-patterns.ts";
import { viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatPercent, pluralize } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Sparkline } from "./components.tsx";

const PATTERNS_SHOWN = 50;
const STEPS = 20;

export function Patterns() {
  const result = useAsync(loadPatterns, [lineSample.value]);
  return (
    <AsyncContent result={result}>
      {({ patterns, sample, isComplete }) => (
        <>
          {patterns.map(({ pattern, regex, trace, lines: members }, index) => (
            <div class="pattern" role="group" aria-label={abbreviate(pattern, 80)} key={index}>
              <code>{highlightWildcards(abbreviate(formatPattern(pattern)))}</code>
              {trace?.frame && <code class="muted"> at {abbreviate(trace.frame)}</code>}
              <div class="row">
                <b title={pluralize(members.length, trace ? "trace" : "line")}>
                  {formatPercent(members.length / sample.length)}
                </b>
                <Sparkline counts={countByStep(members, sample)} />
                <Button className="link end" onClick={() => addFilter({ kind: "regex", regex })}>
                  Only these
                </Button>
                <Button className="link" onClick={() => hidePattern(regex, { isTrace: !!trace })}>
                  Hide
                </Button>
              </div>
            </div>
          ))}
          <small>
            {pluralize(patterns.length, "pattern")} in {isComplete ? "" : "a sample of "}
            {pluralize(sample.length, "line")}.{" "}
            <a href={viewUrl({ screen: "storage" })}>Rank all by size</a>
          </small>
        </>
      )}
    </AsyncContent>
  );
}

async function loadPatterns(signal: AbortSignal) {
  const isComplete =
    !isTruncated.peek() && !isLive.peek() && lineSample.peek().length === lines.peek().length;
  // The folder remembers the traces of the list's lines, which a part of them would cut short.
  const copies = lineSample.peek().map((line) => ({ ...line, level: line.level }));
  const rows = foldTraces(copies, isLive.peek() || activeSearch.peek()?.oldestFirst === true);
  const others = isComplete ? [] : foldTraces(await sampleRestOfRange(signal), true);
  const sample = [...rows, ...others].filter(({ isMark, text }) => !isMark && text !== "");
  const patterns = await nameTraces(await groupLines(sample, PATTERNS_SHOWN), mayBeInTrace, signal);
  return { patterns, sample, isComplete };
}

/** The first page of a long result covers only a moment of its range. */
async function sampleRestOfRange(signal: AbortSignal): Promise<Line[]> {
  const request = activeSearch.peek();
  const last = lineSample.peek().at(-1);
  if (request?.kind !== "lines" || !last || listGlobalStages(request.query).length > 0) return [];
  const time = BigInt(last.time);
  const rest = request.oldestFirst ? { ...request, start: time + 1n } : { ...request, end: time };
  return await fetchSample(request.query, rest, signal);
}

function countByStep(members: readonly Line[], sample: readonly Line[]): number[] {
  const times = sample.map(lineTimeMs);
  const [first, last] = [Math.min(...times), Math.max(...times)];
  const counts = Array<number>(STEPS).fill(0);
  for (const line of members)
    counts[Math.floor((STEPS * (lineTimeMs(line) - first)) / (last - first + 1))]!++;
  return counts;
}

function highlightWildcards(pattern: string) {
  return pattern.split(/(<_>)/).map((piece, index) => {
    if (piece !== "<_>") return piece;
    return (
      <span class="syntax-word" key={index}>
        {piece}
      </span>
    );
  });
}
