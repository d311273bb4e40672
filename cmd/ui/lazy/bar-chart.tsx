/**
 * A stacked bar chart in which the user can select adjacent bars. For keyboards and screen readers
 * all bars form one slider, because a single bar is too small a target.
 */
import { type Signal, useSignal } from "@preact/signals";
import { sum } from "../state/service-health.ts";
import { axisMax, buildStackedPaths, type Layer } from "../view/bar-geometry.ts";

/** The indexes of the bars at which a selection starts and ends, in either order. */
export type BarSelection = readonly [anchor: number, cursor: number] | undefined;

interface BarChartProps {
  readonly label: string;
  readonly layers: readonly Pick<Layer, "className" | "counts">[];
  /** The labels of the x axis, each with its position measured in bars. */
  readonly ticks: readonly (readonly [position: number, text: string])[];
  readonly formatHeight: (height: number) => string;
  readonly describeBar: (index: number) => string;
  readonly selection: Signal<BarSelection>;
  /** Called when the user presses Enter on a selection. */
  readonly onConfirm: () => void;
  /** Called when the user has selected bars with the pointer. */
  readonly onRelease?: () => void;
}

export function BarChart(props: BarChartProps) {
  const { label, layers, ticks, formatHeight, describeBar, selection, onConfirm, onRelease } =
    props;
  // `bars[i]` holds the count of each layer in bar `i`.
  const bars = layers[0]!.counts.map((_, index) => layers.map(({ counts }) => counts[index]!));
  const axisMaximum = axisMax(Math.max(...bars.map(sum)));
  const hovered = useSignal<number | undefined>(undefined);
  const selectedRange = selection.value;
  const lastIndex = bars.length - 1;
  const cursorIndex = selectedRange?.[1] ?? lastIndex;
  const tooltipIndex = Math.min(lastIndex, hovered.value ?? cursorIndex);
  const barsToPercent = (count: number) => `${(100 * count) / bars.length}%`;
  const clamp = (index: number) => Math.max(0, Math.min(lastIndex, index));
  const select = (index: number, extendsSelection: boolean) => {
    const anchor = extendsSelection ? (selection.value?.[0] ?? cursorIndex) : clamp(index);
    selection.value = [anchor, clamp(index)];
  };
  const barAtPointer = ({ clientX, currentTarget }: PointerEvent) => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    return clamp(Math.floor(((clientX - left) / width) * bars.length));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const delta = {
      ArrowLeft: -1,
      ArrowDown: -1,
      ArrowRight: 1,
      ArrowUp: 1,
      PageDown: -10,
      PageUp: 10,
      Home: -cursorIndex,
      // This may overshoot, but `select` clamps the index.
      End: lastIndex,
    }[event.key];
    if (delta !== undefined && !event.altKey) select(cursorIndex + delta, event.shiftKey);
    else if (event.key === "Enter" && selection.value) onConfirm();
    else if (event.key === "Escape") selection.value = undefined;
    else return;
    event.preventDefault();
  };
  return (
    <div
      class="bars"
      role="slider"
      tabIndex={0}
      aria-label={label}
      aria-valuemin={0}
      aria-valuemax={lastIndex}
      aria-valuenow={cursorIndex}
      aria-valuetext={describeBar(cursorIndex)}
      onKeyDown={onKeyDown}
      onPointerDown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        select(barAtPointer(event), event.shiftKey);
      }}
      onPointerMove={(event) => {
        hovered.value = barAtPointer(event);
        // The pointer is captured only while the user is dragging.
        if (event.currentTarget.hasPointerCapture(event.pointerId))
          select(barAtPointer(event), true);
      }}
      onPointerUp={({ currentTarget, pointerId }) =>
        currentTarget.hasPointerCapture(pointerId) && onRelease?.()
      }
      onPointerLeave={() => (hovered.value = undefined)}
    >
      {selectedRange && (
        <i
          style={{
            left: barsToPercent(Math.min(...selectedRange)),
            width: barsToPercent(Math.abs(selectedRange[1] - selectedRange[0]) + 1),
          }}
        />
      )}
      <svg viewBox={`0 0 ${bars.length} 1`} preserveAspectRatio="none" aria-hidden="true">
        {buildStackedPaths(bars, axisMaximum).map((path, index) => (
          <path key={index} class={layers[index]!.className} d={path} />
        ))}
      </svg>
      <div class="axis">
        {[axisMaximum, axisMaximum / 2, 0].map((tick) => (
          <div key={tick}>{formatHeight(tick)}</div>
        ))}
      </div>
      {ticks.map(([position, text]) => (
        <small key={position} style={{ left: barsToPercent(position) }}>
          {text}
        </small>
      ))}
      <span
        style={{
          left: barsToPercent(tooltipIndex + 0.5),
          translate: `-${barsToPercent(tooltipIndex)}`,
        }}
      >
        {describeBar(tooltipIndex)}
      </span>
    </div>
  );
}
