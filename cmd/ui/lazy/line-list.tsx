/**
 * The scrolling list of log lines. It may hold hundreds of thousands, so only the rows near the
 * viewport are in the DOM. They sit in one block, offset by the total height of the rows before
 * them.
 *
 * Rows vary in height, which is known only once they are rendered. After each render, the list
 * measures them, corrects its scroll position, and renders again until the heights are stable.
 * During live tail, it sticks to the bottom until the user scrolls up.
 */

import { useLayoutEffect, useMemo, useReducer, useRef } from "preact/hooks";
import { gapMsBefore, sourceColumn, timestampsNeedDate } from "../state/list-layout.ts";
import { foldsRepeats, showsRawLines } from "../state/preferences.ts";
import { ROW_HEIGHT, RowHeights } from "../state/row-heights.ts";
import {
  collapsedLines,
  currentRow,
  expandedLines,
  goToRow,
  linkedLine,
  rows,
  scrollRequestCount,
  traceFolder,
} from "../state/rows.ts";
import { isLive, isPaused, loadMore, searchPhase } from "../state/search.ts";
import { foldAndCompleteTraces } from "../state/split-traces.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { LineRow } from "./line-row.tsx";

/** The number of rows rendered above and below the viewport. */
const OVERSCAN_ROWS = 3;
/** Browsers clamp taller elements, so beyond this height the scroll position is scaled. */
const MAX_CONTENT_HEIGHT = 15_000_000;
/** The next page is requested this many rows before the end. */
const PREFETCH_ROWS = 200;

traceFolder.value = foldAndCompleteTraces;

export function LineList() {
  const container = useRef<HTMLDivElement>(null);
  const [, forceRender] = useReducer<number, void>((count) => count + 1, 0);
  const viewport = useRef({
    scrollOffset: 0,
    // A guess in pixels, used until the list has been measured.
    height: 600,
    handledScrollRequest: scrollRequestCount.peek(),
  }).current;
  const { isWrapped, columns } = view.value;
  const allRows = rows.value;
  const selectedRow = currentRow.value;
  // This counter changes whenever the selected row should be scrolled into view.
  const scrollRequest = scrollRequestCount.value;
  const isFollowingTail = isLive.value && !isPaused.value;
  // Heights are stored by row index, so they are reset when the first row or the folding changes.
  const heights = useMemo(
    () => new RowHeights(ROW_HEIGHT),
    [allRows[0]?.time, foldsRepeats.value, showsRawLines.value],
  );
  heights.resize(allRows.length);

  const { total } = heights;
  const contentHeight = Math.min(total, MAX_CONTENT_HEIGHT);
  const scrollScale =
    contentHeight === total ? 1 : (total - viewport.height) / (contentHeight - viewport.height);
  const scrollOffset = isFollowingTail
    ? Math.max(0, contentHeight - viewport.height)
    : viewport.scrollOffset;
  const viewportTop = scrollOffset * scrollScale;
  const firstVisibleRow = heights.findRowAt(viewportTop);
  const firstRow = Math.max(0, firstVisibleRow - OVERSCAN_ROWS);
  const endRow = Math.min(
    allRows.length,
    heights.findRowAt(viewportTop + viewport.height) + OVERSCAN_ROWS + 1,
  );
  const renderedRows = Array.from({ length: endRow - firstRow }, (_, index) => firstRow + index);
  // The focused row is always rendered.
  if (selectedRow >= endRow) renderedRows.push(selectedRow);
  if (selectedRow >= 0 && selectedRow < firstRow) renderedRows.unshift(selectedRow);

  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => requestAnimationFrame(() => forceRender()));
    observer.observe(container.current!);
    observer.observe(container.current!.querySelector(".drawn")!);
    return () => observer.disconnect();
  }, []);

  const needsMore = endRow >= allRows.length - PREFETCH_ROWS && searchPhase.value === "ready";
  useLayoutEffect(() => {
    if (needsMore) void loadMore();
  }, [needsMore, allRows.length]);

  useLayoutEffect(() => {
    const list = container.current!;
    const topBeforeMeasuring = heights.getRowTop(firstVisibleRow);
    for (const row of list.querySelectorAll<HTMLElement>(".line:not(.visually-hidden)"))
      heights.set(Number(row.ariaRowIndex) - 1, row.offsetHeight);
    const isSettled = heights.total === total && viewport.height === list.clientHeight;
    viewport.height = list.clientHeight;
    // Keep the visible rows in place when the heights above them change.
    let scrollDelta = heights.getRowTop(firstVisibleRow) - topBeforeMeasuring;
    if (isFollowingTail) scrollDelta = list.scrollHeight;
    else if (viewport.handledScrollRequest !== scrollRequest && selectedRow >= 0)
      scrollDelta = scrollDistance(
        heights.getRowTop(selectedRow) - viewportTop,
        heights.height(selectedRow),
        viewport.height,
      );
    const previousScrollTop = list.scrollTop;
    if (scrollDelta !== 0) {
      list.scrollTop += scrollDelta / scrollScale;
      viewport.scrollOffset = list.scrollTop;
    }
    // Render again if the sizes or the scroll position changed. Otherwise the layout is final, and
    // any request to reveal a row is complete.
    if (!isSettled || (!isFollowingTail && list.scrollTop !== previousScrollTop)) forceRender();
    else viewport.handledScrollRequest = scrollRequest;
  });

  // Only a live tail can be paused.
  const pause = () => (isPaused.value = isLive.value);
  const widths = {
    "--source": `${sourceColumn.value.width}ch`,
    "--time": timestampsNeedDate.value ? "19ch" : "12ch",
  };
  return (
    <>
      {columns.length > 0 && (
        <div class="line column-headers" style={widths} aria-hidden="true">
          <time>time</time>
          <b />
          {sourceColumn.value.name && <span class="source">{sourceColumn.value.name}</span>}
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
        aria-rowcount={allRows.length}
        aria-activedescendant={selectedRow >= 0 ? `line-${selectedRow}` : undefined}
        onFocus={({ currentTarget }) => {
          const isByKeyboard = currentTarget.matches(":focus-visible");
          if (isByKeyboard && currentRow.value < 0 && !isFollowingTail) goToRow(firstVisibleRow);
        }}
        onWheel={isFollowingTail ? ({ deltaY }) => deltaY < 0 && pause() : undefined}
        onScroll={({ currentTarget: { scrollTop, scrollHeight } }) => {
          const isScrollingUp = scrollTop < viewport.scrollOffset;
          const isAtBottom = scrollHeight - scrollTop - viewport.height <= 2;
          if (isScrollingUp && !isAtBottom) pause();
          viewport.scrollOffset = scrollTop;
          forceRender();
        }}
      >
        <div class="scroll-content" role="presentation" style={{ height: `${contentHeight}px` }}>
          <div
            class="drawn"
            role="rowgroup"
            style={{
              top: `${Math.round(heights.getRowTop(firstRow) - viewportTop + scrollOffset)}px`,
            }}
          >
            {renderedRows.map((row) => {
              const line = allRows[row]!;

              return (
                <LineRow
                  key={row}
                  line={line}
                  index={row}
                  isOffscreen={row < firstRow || row >= endRow}
                  isLinked={line === linkedLine.value}
                  isCurrent={row === selectedRow}
                  isOpen={expandedLines.value.has(line)}
                  sourceLabel={sourceColumn.value.name}
                  gapMs={gapMsBefore(row)}
                  repeats={collapsedLines.value.repeats.get(line)}
                />
              );
            })}
          </div>
        </div>
      </div>
    </>
  );
}

/**
 * Returns how far to scroll to show a row with some neighbours, or the top of a tall row. `top` is
 * relative to the viewport. Distances below 4 px are ignored.
 */
function scrollDistance(top: number, height: number, viewportHeight: number): number {
  const margin = Math.min(3 * ROW_HEIGHT, Math.floor(viewportHeight / 4));
  const distance = Math.min(top - margin, Math.max(0, top + height + margin - viewportHeight));
  return Math.abs(distance) < 4 ? 0 : distance;
}
