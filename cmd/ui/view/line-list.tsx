/**
 * The virtualized line list: only visible rows are in the document. They use normal flow, offset by
 * the height of the rows before them. A row that was never rendered counts as the default height.
 */
import { useLayoutEffect, useMemo, useReducer, useRef } from "preact/hooks";
import { gapBefore, showsDay, source } from "../state/list-layout.ts";
import { foldsRepeats } from "../state/preferences.ts";
import { RowHeights } from "../state/row-heights.ts";
import {
  currentRow,
  expandedLines,
  folded,
  goToRow,
  markedLine,
  revealCount,
  rows,
} from "../state/rows.ts";
import { isLive, isPaused, loadMore, phase } from "../state/search.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { LineRow } from "./line-row.tsx";

export const ROW_HEIGHT = 24;
/** The number of rows rendered above and below the viewport. */
const OVERSCAN_ROWS = 4;
/** Browsers clamp taller elements, so beyond this height the scroll position is scaled. */
const HEIGHT_MAX = 15_000_000;
/** The next page is requested this many rows before the end. */
const PREFETCH_ROWS = 200;

export function LineList() {
  const container = useRef<HTMLDivElement>(null);
  const [, redraw] = useReducer<number, void>((count) => count + 1, 0);
  const viewport = useRef({ scrolled: 0, height: 600, revealed: revealCount.peek() }).current;
  const { isWrapped, columns } = view.value;
  const all = rows.value;
  const selected = currentRow.value;
  const toReveal = revealCount.value;
  const follows = isLive.value && !isPaused.value;
  const heights = useMemo(() => new RowHeights(ROW_HEIGHT), [all[0], foldsRepeats.value]);
  heights.resize(all.length);

  const { total } = heights;
  const contentHeight = Math.min(total, HEIGHT_MAX);
  const scale =
    contentHeight === total ? 1 : (total - viewport.height) / (contentHeight - viewport.height);
  const scrolled = follows ? Math.max(0, contentHeight - viewport.height) : viewport.scrolled;
  const from = scrolled * scale;
  const topmost = heights.at(from);
  const first = Math.max(0, topmost - OVERSCAN_ROWS);
  const last = Math.min(all.length, heights.at(from + viewport.height) + OVERSCAN_ROWS + 1);
  const shown = Array.from({ length: last - first }, (_, index) => first + index);
  // The focused row is always rendered.
  if (selected >= last) shown.push(selected);
  if (selected >= 0 && selected < first) shown.unshift(selected);

  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => requestAnimationFrame(() => redraw()));
    observer.observe(container.current!);
    observer.observe(container.current!.querySelector(".drawn")!);
    return () => observer.disconnect();
  }, []);

  const needsMore = last >= all.length - PREFETCH_ROWS && phase.value === "ready";
  useLayoutEffect(() => void (needsMore && loadMore()), [needsMore, all.length]);

  useLayoutEffect(() => {
    const list = container.current!;
    const before = heights.top(topmost);
    for (const row of list.querySelectorAll<HTMLElement>(".line:not(.visually-hidden)"))
      heights.set(Number(row.ariaRowIndex) - 1, row.offsetHeight);
    const isSettled = heights.total === total && viewport.height === list.clientHeight;
    viewport.height = list.clientHeight;
    // Keep the visible rows in place when the heights above them change.
    let move = heights.top(topmost) - before;
    if (follows) move = list.scrollHeight;
    else if (viewport.revealed !== toReveal && selected >= 0)
      move = scrollDistance(
        heights.top(selected) - from,
        heights.height(selected),
        viewport.height,
      );
    const previousScrollTop = list.scrollTop;
    if (move !== 0) {
      list.scrollTop += move / scale;
      viewport.scrolled = list.scrollTop;
    }
    if (!isSettled || (!follows && list.scrollTop !== previousScrollTop)) redraw();
    else viewport.revealed = toReveal;
  });

  const pause = () => (isPaused.value = isLive.value);
  const widths = {
    "--source": `${source.value.width}ch`,
    "--time": showsDay.value ? "18ch" : "12ch",
  };
  return (
    <>
      {columns.length > 0 && (
        <div class="line column-headers" style={widths} aria-hidden="true">
          <time>time</time>
          <b />
          {source.value.name && <span class="source">{source.value.name}</span>}
          {columns.map(({ name, width }) => (
            <span class="column" key={name} style={{ width: `${width}ch` }}>
              {abbreviate(name)}
            </span>
          ))}
          line
        </div>
      )}
      <div
        class={isWrapped ? "lines wrapped" : "lines"}
        id="lines"
        ref={container}
        style={widths}
        role="grid"
        tabIndex={0}
        aria-label="Lines"
        aria-rowcount={all.length}
        aria-activedescendant={selected >= 0 ? `line-${selected}` : undefined}
        onFocus={({ currentTarget }) =>
          currentRow.value < 0 &&
          !follows &&
          currentTarget.matches(":focus-visible") &&
          goToRow(topmost)
        }
        onWheel={follows ? ({ deltaY }) => deltaY < 0 && pause() : undefined}
        onScroll={({ currentTarget: { scrollTop, scrollHeight } }) => {
          if (scrollTop < viewport.scrolled && scrollHeight - scrollTop - viewport.height > 2)
            pause();
          viewport.scrolled = scrollTop;
          redraw();
        }}
      >
        <div class="scroll-content" role="presentation" style={{ height: `${contentHeight}px` }}>
          <div
            class="drawn"
            role="rowgroup"
            style={{ top: `${Math.round(heights.top(first) - from + scrolled)}px` }}
          >
            {shown.map((row) => {
              const line = all[row]!;
              const state = `${row < first || row >= last ? " visually-hidden" : ""}${line === markedLine.value ? " marked" : ""}`;
              return (
                <LineRow
                  key={row}
                  line={line}
                  index={row}
                  state={state}
                  isCurrent={row === selected}
                  isOpen={expandedLines.value.has(line)}
                  source={source.value.name}
                  gapMs={gapBefore(row)}
                  repeats={folded.value.repeats.get(line)}
                />
              );
            })}
          </div>
        </div>
      </div>
    </>
  );
}

/** Returns how far to scroll to show a row with some neighbours, or the top of a tall row. */
function scrollDistance(top: number, height: number, viewportHeight: number): number {
  const margin = Math.min(3 * ROW_HEIGHT, Math.floor(viewportHeight / 4));
  const distance = Math.min(top - margin, Math.max(0, top + height + margin - viewportHeight));
  return Math.abs(distance) < 4 ? 0 : distance;
}
