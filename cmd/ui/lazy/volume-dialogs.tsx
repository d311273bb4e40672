/**
 * The two dialogs of the volume chart, the histogram of lines over time. `DifferenceDialog` lists
 * the patterns and field values whose frequency differs between the bars that the user selected and
 * the rest of the time range. `CountsDialog` shows the bars as a table.
 */

import type { ComponentChildren } from "preact";
import { quote } from "../../../core/lib/go/quote.ts";
import { addStage, zoom } from "../state/actions.ts";
import { findDifferences } from "../state/field-differences.ts";
import { extractLogQuery } from "../state/query-edit.ts";
import { activeSearch } from "../state/search.ts";
import { selectedBounds, volume } from "../state/volume.ts";
import { compareWindow } from "../state/window-comparison.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount, formatPercent, pluralize } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { chartLayers } from "../view/bar-geometry.ts";
import { Button, FilterButton } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Meter, Table } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

const FIELDS_SHOWN = 20;
const PATTERNS_SHOWN = 8;
/**
 * A pattern is listed if it has MIN_SELECTED_COUNT lines in the selection, or if its frequency
 * elsewhere predicts MIN_EXPECTED_COUNT lines there.
 */
const MIN_SELECTED_COUNT = 5;
const MIN_EXPECTED_COUNT = 10;

interface Row {
  /** The prefix shown before `text`: the field's name, or how the pattern's frequency changed. */
  readonly prefix: string;
  readonly text: string;
  /** The fraction of sampled lines inside the selection that match this row. */
  readonly shareInside: number;
  /** The same fraction for the lines outside the selection. */
  readonly shareOutside: number;
  readonly filters: ComponentChildren;
}

export function DifferenceDialog() {
  const result = useAsync(compareSelectionWithRest, []);
  return (
    <Dialog title="What is different here?" className="wide-dialog">
      <AsyncContent result={result}>
        {({ selected, selectedLineCount, otherLineCount, patterns, fields }) => (
          <>
            <p class="muted">
              A sample of {pluralize(selectedLineCount, "line")} of {displayRange(selected)},
              compared with {pluralize(otherLineCount, "line")} of the rest.
            </p>
            {selectedLineCount > 0 && otherLineCount > 0 ? (
              <>
                <Differences title="Pattern" rows={patterns} />
                <Differences title="Field value" rows={fields} />
              </>
            ) : (
              <p>A comparison needs lines inside the selection and outside.</p>
            )}
          </>
        )}
      </AsyncContent>
    </Dialog>
  );
}

function Differences({ title, rows }: { title: string; rows: readonly Row[] }) {
  if (rows.length === 0) return <p>No {title.toLowerCase()} differs significantly.</p>;
  const largest = Math.max(
    ...rows.flatMap(({ shareInside, shareOutside }) => [shareInside, shareOutside]),
  );
  return (
    <Table
      name={`${title}s`}
      className="differences"
      headers={[title, "_Shares", "#Here", "#Elsewhere", "_Filters"]}
    >
      {rows.map(({ prefix, text, shareInside, shareOutside, filters }, index) => (
        <tr key={index}>
          <td>
            <code>
              <span class="muted">{prefix}</span> {abbreviate(text, 300)}
            </code>
          </td>
          <td class="share">
            <Meter share={shareInside / largest} />
            <Meter share={shareOutside / largest} className="other" />
          </td>
          <td class="number" data-label="here">
            <b>{formatPercent(shareInside)}</b>
          </td>
          <td class="number muted" data-label="elsewhere">
            {formatPercent(shareOutside)}
          </td>
          <td class="number">{filters}</td>
        </tr>
      ))}
    </Table>
  );
}

async function compareSelectionWithRest(signal: AbortSignal) {
  const request = activeSearch.value!;
  const selected = selectedBounds.value!;
  const { linesInside, linesOutside, patterns } = await compareWindow(
    extractLogQuery(request.query)!,
    request,
    selected,
    signal,
  );
  const getIncrease = (row: Row) => row.shareInside - row.shareOutside;
  const sampleSizeRatio = linesInside.length / linesOutside.length;
  const changes = patterns
    .changes(sampleSizeRatio)
    // A rare line in only one sample is noise, but a new error or warning is worth showing.
    .filter(
      ({ count, baselineCount, level }) =>
        count >= MIN_SELECTED_COUNT ||
        baselineCount * sampleSizeRatio >= MIN_EXPECTED_COUNT ||
        (count > 0 && ["error", "warn"].includes(level)),
    )
    .map(
      ({ change, pattern, count, baselineCount }): Row => ({
        prefix: change,
        text: formatPattern(pattern),
        shareInside: count / linesInside.length,
        shareOutside: baselineCount / linesOutside.length,
        filters: (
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
        ),
      }),
    );
  return {
    selected,
    selectedLineCount: linesInside.length,
    otherLineCount: linesOutside.length,
    patterns: changes.sort((a, b) => getIncrease(b) - getIncrease(a)).slice(0, PATTERNS_SHOWN),
    fields: findDifferences(linesInside, linesOutside)
      .slice(0, FIELDS_SHOWN)
      .map(
        (field): Row => ({
          ...field,
          prefix: field.name,
          text: field.value,
          filters: (
            <>
              <FilterButton field={field} />
              <FilterButton field={field} exclude />
            </>
          ),
        }),
      ),
  };
}

export function CountsDialog() {
  const { bars = [], state } = volume.value ?? {};
  const layers = volume.value ? chartLayers(volume.value) : [];
  const headers = state === "bytes" ? ["bytes"] : layers.map(({ name }) => abbreviate(name, 24));
  return (
    <Dialog title="Lines over time">
      <Table name="Bars" headers={["From", ...headers.map((head) => `#${head}`)]}>
        {bars.map((bar, index) => (
          <tr key={index}>
            <td>
              <Button className="link" onClick={() => zoom(bar)}>
                {displayTime(bar.start)}
              </Button>
            </td>
            {(state === "bytes"
              ? [formatBytes(bar.bytes)]
              : layers.map(({ counts }) => formatCount(counts[index]!))
            ).map((text, column) => (
              <td class="number" key={column}>
                {text}
              </td>
            ))}
          </tr>
        ))}
      </Table>
    </Dialog>
  );
}
