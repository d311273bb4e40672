/**
 * The sidebar's list of log patterns: templates that similar lines share, such as `paid by card
 * <_>`. Each shows its share of the lines, with buttons that keep only those lines or hide them.
 */

import { quote } from "../../../core/lib/go/quote.ts";
import { addStage } from "../state/actions.ts";
import { loadPatterns } from "../state/patterns.ts";
import { foldedLines } from "../state/rows.ts";
import { activeSearch, lineSample } from "../state/search.ts";
import { viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatPercent, pluralize } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Sparkline } from "./components.tsx";

const PATTERNS_SHOWN = 50;

export function Patterns() {
  const { value: request } = activeSearch;
  const result = useAsync(
    async (signal) => request && (await loadPatterns(request, getFoldedSample(), signal)),
    [lineSample.value],
  );
  // The operator `|>` keeps the lines that match a pattern, and `!>` drops them.
  const filter = (operator: string, pattern: string) => addStage(`${operator} ${quote(pattern)}`);
  return (
    <AsyncContent result={result}>
      {(found) =>
        found && (
          <>
            {found.patterns
              .slice(0, PATTERNS_SHOWN)
              .map(({ pattern, frame, share, counts }, index) => (
                <div class="pattern" role="group" aria-label={abbreviate(pattern, 80)} key={index}>
                  <code>{highlightWildcards(abbreviate(formatPattern(pattern)))}</code>
                  {frame && <code class="muted"> at {abbreviate(frame)}</code>}
                  <div class="row">
                    <b>{formatPercent(share)}</b>
                    <Sparkline counts={counts} />
                    <Button className="link end" onClick={() => filter("|>", pattern)}>
                      Only these
                    </Button>
                    <Button className="link" onClick={() => filter("!>", pattern)}>
                      Hide
                    </Button>
                  </div>
                </div>
              ))}
            <small>
              {pluralize(found.patterns.length, "pattern")} in{" "}
              {found.fromServer
                ? "recently ingested lines, without very long ones"
                : pluralize(lineSample.value.length, "loaded line")}
              . <a href={viewUrl({ screen: "storage" })}>Rank all by size</a>
            </small>
          </>
        )
      }
    </AsyncContent>
  );
}

function getFoldedSample() {
  const sample = new Set(lineSample.peek());
  return foldedLines.peek().filter((line) => sample.has(line.parts?.[0] ?? line));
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
