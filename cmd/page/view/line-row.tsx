/** One line of the list, with what stands before it and, when it is open, below it. */

import type { Line } from "../state/line.ts";
import { fieldsOf } from "../state/line-fields.ts";
import { showsDay } from "../state/list-shape.ts";
import { choose, toggle } from "../state/rows.ts";
import { view } from "../state/view.ts";
import { LETTERS } from "../text/level.ts";
import { shownShort } from "../text/marks.ts";
import { countText } from "../text/sizes.ts";
import { clockText, dayText, spanText } from "../text/times.ts";
import { zone } from "../text/zone.ts";
import { Later } from "./later.tsx";
import { LineText } from "./line-text.tsx";

interface RowProps {
  readonly line: Line;
  readonly index: number;
  /** More classes. */
  readonly state: string;
  readonly isCurrent: boolean;
  readonly isOpen: boolean;
  /** The label by which streams differ; "" when there is one stream. */
  readonly source: string;
  /** Milliseconds without lines before this one, when they are worth telling. */
  readonly gapMs: number;
  readonly repeats: number | undefined;
}

export function LineRow({
  line,
  index,
  state,
  isCurrent,
  isOpen,
  source,
  gapMs,
  repeats,
}: RowProps) {
  const { columns } = view.value;
  const fields = columns.length > 0 ? fieldsOf(line) : [];
  const time = BigInt(line.time);
  const onClick = (event: MouseEvent) => {
    if (event.composedPath().some((each) => (each as Element).matches?.("a, button, .detail")))
      return;
    choose(line);
    // Whoever marks a piece of a line with the mouse does not want to open it.
    if (getSelection()?.isCollapsed !== false) toggle(line);
  };
  return (
    <div
      class={`line ${line.isMark ? "flag" : line.level}${state}${isCurrent ? " current" : ""}${isOpen ? " open" : ""}`}
      id={`line-${index}`}
      role="row"
      aria-rowindex={index + 1}
      aria-selected={isCurrent}
      onClick={onClick}
    >
      {gapMs > 0 && (
        <div class="gap" role="gridcell">
          {spanText(gapMs)} without lines
        </div>
      )}
      <time role="gridcell">
        {(showsDay.value ? `${dayText(time, zone.value).slice(5)} ` : "") +
          clockText(time, zone.value)}
      </time>
      <b role="gridcell" aria-label={line.level === "none" ? undefined : line.level}>
        {LETTERS[line.level]}
      </b>
      {source !== "" && (
        <span class="source" role="gridcell">
          {shownShort(line.labels.stream[source] ?? "")}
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
          {shownShort(fields.find((field) => field.name === name)?.value ?? "")}
        </span>
      ))}
      <span class="text" role="gridcell" aria-expanded={isOpen}>
        {repeats && <em>×{countText(repeats)}</em>}
        <LineText text={line.text} isOpen={isOpen} />
      </span>
      {isOpen && !line.isMark && <Later part="LineDetail" props={{ line }} />}
    </div>
  );
}
