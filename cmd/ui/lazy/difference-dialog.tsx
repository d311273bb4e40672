/** Lists the field values and patterns that set the selected bars, or the matching lines, apart. */

import type { ComponentChildren } from "preact";
import { quote } from "../../../core/lib/go/quote.ts";
import type { FieldOutlier, PatternOutlier, SideCounts } from "../../../core/ports/analysis.ts";
import { addStage } from "../state/actions.ts";
import type { Field } from "../state/line-fields.ts";
import { fetchOutliers } from "../state/outliers.ts";
import { SERVICE_LABELS } from "../state/overview.ts";
import { formatSelector } from "../state/query-edit.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, formatPercent, pluralize } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { Button, FilterButton } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Meter, Table } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

interface Row extends SideCounts {
  /** The field's name, or how the pattern's frequency changed. */
  readonly prefix: string;
  readonly text: string;
  readonly note?: string;
  readonly filters: ComponentChildren;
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
                  Field values are counted in all lines, and patterns in a uniform sample of{" "}
                  {formatCount(sample.lines + sample.baselineLines)}.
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
      headers={[title, "_Shares", "#Here", "#Elsewhere", "_Filters"]}
    >
      {rows.map((row, index) => {
        const [here, elsewhere] = getShares(row, totals);
        return (
          <tr key={index}>
            <td>
              <code>
                <span class="muted">{row.prefix}</span> {abbreviate(row.text, 300)}
              </code>
              {row.note && <small> {abbreviate(row.note, 300)}</small>}
            </td>
            <td class="share">
              <Meter share={here / largest} />
              <Meter share={elsewhere / largest} className="other" />
            </td>
            <td class="number" data-label="here" title={pluralize(row.lines, "line")}>
              <b>{formatShare(here)}</b>
            </td>
            <td
              class="number muted"
              data-label="elsewhere"
              title={pluralize(row.baselineLines, "line")}
            >
              {formatShare(elsewhere)}
            </td>
            <td class="number">{row.filters}</td>
          </tr>
        );
      })}
    </Table>
  );
}

function getShares({ lines, baselineLines }: SideCounts, totals: SideCounts): [number, number] {
  return [lines / totals.lines, baselineLines / (totals.baselineLines || 1)];
}

/** Rare errors differ below one percent. */
function formatShare(share: number): string {
  if (share > 0 && share < 0.0001) return "<0.01%";
  return share > 0 && share < 0.01 ? `${(100 * share).toPrecision(1)}%` : formatPercent(share);
}

function toFieldRow({ name, value, isStreamLabel, correlated, ...counts }: FieldOutlier): Row {
  const field: Field = { name, value, origin: isStreamLabel ? "stream" : "json-or-logfmt" };
  return {
    ...counts,
    prefix: name,
    text: value,
    note: correlated
      .map((other, index) => `${index === 0 ? "with " : ""}${other.name}=${other.value}`)
      .join(", "),
    filters: (
      <>
        <FilterButton field={field} />
        <FilterButton field={field} exclude />
      </>
    ),
  };
}

function toPatternRow(
  { pattern, frame, ...counts }: PatternOutlier,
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
    filters: <PatternFilters pattern={pattern} />,
  };
}

function FirstSeen({ patterns }: { patterns: readonly PatternOutlier[] }) {
  if (patterns.length === 0) return null;
  return (
    <section aria-label="First seen near the start">
      <small>First seen near the start</small>
      {patterns.map(({ pattern, frame, onset }, index) => {
        const { timeMs, lines, stream } = onset!;
        const source =
          SERVICE_LABELS.map((name) => stream[name]).find(Boolean) ?? formatSelector(stream);
        return (
          <div class="row" key={index}>
            <p class="grow">
              <code>{abbreviate(formatPattern(pattern), 300)}</code>{" "}
              <small>
                {frame && `at ${abbreviate(frame, 300)} · `}
                {abbreviate(source)} · {displayTime(BigInt(timeMs) * 1_000_000n)} ·{" "}
                {pluralize(lines, "line")}
              </small>
            </p>
            <PatternFilters pattern={pattern} />
          </div>
        );
      })}
    </section>
  );
}

function PatternFilters({ pattern }: { pattern: string }) {
  return (
    <>
      <Button
        icon="equal"
        name="Only this pattern"
        onClick={() => addStage(`|> ${quote(pattern)}`)}
      />
      <Button
        icon="equalNot"
        name="Exclude this pattern"
        onClick={() => addStage(`!> ${quote(pattern)}`)}
      />
    </>
  );
}
