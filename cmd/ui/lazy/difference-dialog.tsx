/** Lists the field values and patterns that set the selected bars, or the matching lines, apart. */

import type { FieldOutlier, PatternOutlier, SideCounts } from "../../../core/ports/analysis.ts";
import { addFilter } from "../state/actions.ts";
import { countLines } from "../state/counts.ts";
import { applyFilter, type Filter } from "../state/filter.ts";
import { fetchOutliers } from "../state/outliers.ts";
import { SERVICE_LABELS } from "../state/overview.ts";
import { extractLogQuery, formatSelector } from "../state/query-edit.ts";
import { activeSearch } from "../state/search.ts";
import { hidePattern } from "../state/split-traces.ts";
import { selectedBounds } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, formatPercent, pluralize } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Meter, Table } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

interface Row extends SideCounts {
  /** The field's name, or how the pattern's frequency changed. */
  readonly prefix: string;
  readonly text: string;
  readonly note?: string;
  readonly filter: Filter;
  readonly isTrace?: boolean;
  /** Set for a cause of errors, whose share of all lines may not differ. */
  readonly errorShares?: SideCounts | undefined;
}

export function DifferenceDialog() {
  return (
    <Dialog title="What is different here?" className="wide-dialog">
      <AsyncContent result={useAsync(fetchOutliers, [])}>
        {({ selected, warnings, fields, sample, patterns, ...totals }) => (
          <>
            <p class="muted">
              {pluralize(totals.lines, "line")}{" "}
              {selected ? `of ${displayRange(selected)}` : "matching the search"}, compared with the
              other {formatCount(totals.baselineLines)}.
            </p>
            {warnings.map((warning) => (
              <p class="warning" key={warning}>
                {abbreviate(warning, 500)}
              </p>
            ))}
            {totals.lines > 0 && totals.baselineLines > 0 ? (
              <>
                <FirstSeen patterns={patterns.filter(({ onset }) => onset)} />
                <Differences title="Field value" rows={fields.map(toFieldRow)} totals={totals} />
                <Differences
                  title="Pattern"
                  rows={patterns
                    .filter(({ onset }) => !onset)
                    .map((pattern) => toPatternRow(pattern, sample, selected !== undefined))}
                  totals={sample}
                />
                <small>
                  The shares of patterns are those in a uniform sample of{" "}
                  {pluralize(sample.lines + sample.baselineLines, "line")}.
                </small>
              </>
            ) : (
              <p>A comparison needs lines on both sides.</p>
            )}
          </>
        )}
      </AsyncContent>
    </Dialog>
  );
}

function Differences({
  title,
  rows,
  totals,
}: {
  title: string;
  rows: readonly Row[];
  totals: SideCounts;
}) {
  if (rows.length === 0) return <p>No {title.toLowerCase()} differs significantly.</p>;
  const largest = Math.max(...rows.flatMap((row) => getShares(row, totals)));
  return (
    <Table
      name={`${title}s`}
      className="differences"
      headers={[title, "%Shares", "#Here", "#Elsewhere", "_Filters"]}
      rows={rows.map((row) => {
        const [here, elsewhere] = getShares(row, totals);
        return [
          <>
            <Button className="entry" onClick={() => showLines(row)}>
              <code>
                <span class="muted">{row.prefix}</span> {abbreviate(row.text, 300)}
              </code>
            </Button>
            <small>
              {" "}
              <LineCount {...row} />
              {row.lines === 0 && " elsewhere"}
              {row.note && ` · ${abbreviate(row.note, 300)}`}
            </small>
          </>,
          <>
            <Meter share={here / largest} />
            <Meter share={elsewhere / largest} className="other" />
          </>,
          <b>{formatShare(here)}</b>,
          <span class="muted">{formatShare(elsewhere)}</span>,
          <FilterButtons {...row} />,
        ];
      })}
    />
  );
}

/** A pattern's share is that of the sample, so the lines that its click opens are counted here. */
function LineCount({ filter, lines, baselineLines }: Target & SideCounts) {
  const { value } = useAsync(async (signal) => {
    if (filter.kind !== "regex") return lines || baselineLines;
    const request = activeSearch.value!;
    const { logql } = applyFilter({ logql: extractLogQuery(request.query)!, words: "" }, filter);
    return await countLines(logql, (lines > 0 && selectedBounds.value) || request, signal);
  }, []);
  return <span class="count">{value === undefined ? "…" : pluralize(value, "line")}</span>;
}

function getShares(
  { lines, baselineLines, errorShares }: Pick<Row, "errorShares"> & SideCounts,
  totals: SideCounts,
): [number, number] {
  if (errorShares) return [errorShares.lines, errorShares.baselineLines];
  return [lines / totals.lines, baselineLines / (totals.baselineLines || 1)];
}

/** Rare errors differ below one percent. */
function formatShare(share: number): string {
  if (share > 0 && share < 0.0001) return "<0.01%";
  return share > 0 && share < 0.01 ? `${(100 * share).toPrecision(1)}%` : formatPercent(share);
}

function toFieldRow({
  name,
  value,
  isStreamLabel,
  correlated,
  errorShares,
  ...counts
}: FieldOutlier): Row {
  const others = correlated.map((other) => `${other.name}=${other.value}`).join(", ");
  return {
    ...counts,
    prefix: name,
    text: value,
    errorShares,
    note: [errorShares && "share of the failures", others && `with ${others}`]
      .filter(Boolean)
      .join(" · "),
    filter: { kind: "field", field: { name, value, origin: isStreamLabel ? "stream" : "text" } },
  };
}

function toPatternRow(
  { pattern, regex, frame, ...counts }: PatternOutlier,
  sample: SideCounts,
  isOverTime: boolean,
): Row {
  const [here, elsewhere] = getShares(counts, sample);
  const [ifAbsent, otherwise] =
    here > elsewhere ? [isOverTime ? "new" : "only here", "more"] : ["gone", "fewer"];
  return {
    ...counts,
    prefix: here === 0 || elsewhere === 0 ? ifAbsent : otherwise,
    text: formatPattern(pattern),
    note: frame ? `at ${frame}` : "",
    filter: { kind: "regex", regex },
    isTrace: frame !== undefined,
  };
}

function FirstSeen({ patterns }: { patterns: readonly PatternOutlier[] }) {
  if (patterns.length === 0) return null;
  return (
    <section aria-label="First seen near the start">
      <small>First seen near the start</small>
      {patterns.map(({ pattern, regex, frame, onset }, index) => {
        const { timeMs, stream } = onset!;
        const source =
          SERVICE_LABELS.map((name) => stream[name]).find(Boolean) ?? formatSelector(stream);
        return (
          <div class="row" key={index}>
            <p class="grow">
              <code>{abbreviate(formatPattern(pattern), 300)}</code>{" "}
              <small>
                {frame && `at ${abbreviate(frame, 300)} · `}
                {abbreviate(source)} · {displayTime(BigInt(timeMs) * 1_000_000n)} ·{" "}
                <LineCount filter={{ kind: "regex", regex }} lines={0} baselineLines={0} />
              </small>
            </p>
            {/* The message may precede the selection. */}
            <FilterButtons
              filter={{ kind: "regex", regex }}
              isTrace={frame !== undefined}
              lines={0}
            />
          </div>
        );
      })}
    </section>
  );
}

type Target = Pick<Row, "filter" | "isTrace" | "lines">;

/** A row counts the lines of the selected time. If it has none there, the whole range shows them. */
function showLines({ filter, lines }: Target): void {
  void addFilter(filter, { bounds: lines > 0 ? selectedBounds.value : undefined });
}

function FilterButtons(target: Target) {
  const { filter, isTrace = false } = target;
  const subject =
    filter.kind === "field"
      ? `lines with ${filter.field.name} ${abbreviate(filter.field.value, 40)}`
      : "this pattern";
  const bounds = selectedBounds.value;
  const exclude = () =>
    filter.kind === "regex"
      ? hidePattern(filter.regex, { isTrace, bounds })
      : addFilter(filter, { exclude: true, bounds });
  return (
    <>
      <Button icon="equal" name={`Only ${subject}`} onClick={() => showLines(target)} />
      <Button icon="equalNot" name={`Exclude ${subject}`} onClick={exclude} />
    </>
  );
}
