/** One row of the line list: gap marker, timestamp, columns, text, and details when expanded. */

import { useEffect } from "preact/hooks";
import type { Line } from "../state/line.ts";
import { extractFields } from "../state/line-fields.ts";
import { timestampsNeedDate } from "../state/list-layout.ts";
import { showsRawLines } from "../state/preferences.ts";
import { selectLine, toggleExpanded } from "../state/rows.ts";
import { completeTrace } from "../state/split-traces.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount } from "../text/format-number.ts";
import { formatClock, formatDuration, formatMonthDay } from "../text/format-time.ts";
import { LEVEL_LETTERS } from "../text/level.ts";
import { zone } from "../text/time-zone.ts";
import { LineContent } from "./line-content.tsx";
import { LineDetail } from "./line-detail.tsx";

interface RowProps {
  readonly line: Line;
  readonly index: number;
  /** Set if the row is rendered only because it has the focus. */
  readonly isOffscreen: boolean;
  /** Whether the URL links to this line. */
  readonly isLinked: boolean;
  readonly isCurrent: boolean;
  readonly isOpen: boolean;
  /** The label by which streams differ; "" when there is one stream. */
  readonly sourceLabel: string;
  /** Milliseconds without lines before this one; 0 if the gap is too short to show. */
  readonly gapMs: number;
  /** The number of repeated lines that are collapsed into this row. */
  readonly repeats: number | undefined;
}

export function LineRow({
  line,
  index,
  isOffscreen,
  isLinked,
  isCurrent,
  isOpen,
  sourceLabel,
  gapMs,
  repeats,
}: RowProps) {
  useEffect(() => {
    const controller = new AbortController();
    if (!showsRawLines.value) completeTrace(line, controller.signal);
    return () => controller.abort();
  }, [line, showsRawLines.value]);
  const { columns } = view.value;
  const fields = columns.length > 0 ? extractFields(line) : [];
  const time = BigInt(line.time);
  // A mark is a separator that the user inserted into a live tail.
  let classes = `line ${line.isMark ? "flag" : line.level}`;
  if (isOffscreen) classes += " visually-hidden";
  if (isLinked) classes += " marked";
  if (isCurrent) classes += " current";
  if (isOpen) classes += " open";
  const onClick = (event: MouseEvent) => {
    const isControl = (target: EventTarget) =>
      target instanceof Element && target.matches("a, button, summary, .detail");
    if (event.composedPath().some(isControl)) return;
    selectLine(line);
    // Selecting text with the mouse must not toggle the row.
    if (getSelection()?.isCollapsed !== false) toggleExpanded(line);
  };
  return (
    <div
      class={classes}
      id={`line-${index}`}
      role="row"
      aria-rowindex={index + 1}
      aria-selected={isCurrent}
      onClick={onClick}
    >
      {gapMs > 0 && (
        <div class="gap" role="gridcell">
          {formatDuration(gapMs)} without lines
        </div>
      )}
      <time role="gridcell">
        {(timestampsNeedDate.value ? `${formatMonthDay(time, zone.value)} ` : "") +
          formatClock(time, zone.value)}
      </time>
      <b role="gridcell" aria-label={line.level === "none" ? undefined : line.level}>
        {LEVEL_LETTERS[line.level]}
      </b>
      {sourceLabel !== "" && (
        <span class="source" role="gridcell">
          {abbreviate(line.labels.stream[sourceLabel] ?? "")}
        </span>
      )}
      {columns.map(({ name, width }) => (
        <span
          class="column"
          role="gridcell"
          key={name}
          title={name}
          style={{ width: `${width}ch` }}
        >
          {abbreviate(fields.find((field) => field.name === name)?.value ?? "")}
        </span>
      ))}
      <span class="text" role="gridcell" aria-expanded={isOpen}>
        {repeats && <em>×{formatCount(repeats)}</em>}
        <LineContent line={line} extent={isOpen ? "all" : "preview"} />
      </span>
      {isOpen && !line.isMark && <LineDetail line={line} />}
    </div>
  );
}
