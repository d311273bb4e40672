/** Draws time series on a canvas. It is a separate chunk, loaded for the first metric query. */
// uPlot draws thousands of points quickly, takes 23 kB, and injects no HTML strings:
// https://github.com/leeoniya/uPlot.

import type { Signal } from "@preact/signals";
import uPlot from "uplot";

export type ChartType = "Line" | "Bars" | "Stacked";
type Values = (number | null)[];

export interface ChartOptions {
  /** Unix seconds. */
  readonly times: number[];
  readonly series: readonly Values[];
  readonly chartType: ChartType;
  readonly zone: string;
  /** The CSS colour of each series. */
  readonly colours: readonly string[];
  /** The index into `times` that a click selects and a vertical line marks. */
  readonly selectedIndex?: Signal<number>;
  /** A value that a horizontal line marks. */
  readonly threshold?: number | undefined;
  /** Time ranges, in Unix seconds, that get a red background. */
  readonly shaded?: readonly { start: number; end: number }[];
  readonly formatValue?: (value: number) => string;
  readonly formatTime: (seconds: number, intervalSeconds: number) => string;
  readonly tooltip: (index: number) => string;
  readonly zoom?: (start: number, end: number) => void;
}

const AXIS_HEADROOM = 1.05;
const TOOLTIP_GAP_PIXELS = 8;
const COMPACT_FORMAT = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

/** Draws the chart into `container` and returns a function that destroys the chart. */
export function drawChart(container: HTMLElement, options: ChartOptions): () => void {
  const { times, series, chartType, zone, colours, selectedIndex, tooltip, zoom, formatTime } =
    options;
  const { threshold, shaded = [], formatValue = COMPACT_FORMAT.format } = options;
  // A canvas cannot use CSS variables, so each redraw resolves them through the container.
  const resolveColour = (colour: string) => () => {
    container.style.color = colour;
    return getComputedStyle(container).color;
  };
  const themeColour = (name: string) => resolveColour(`var(--${name})`);
  const axis = {
    stroke: themeColour("muted"),
    font: `12px ${getComputedStyle(container).fontFamily}`,
    grid: { stroke: themeColour("border"), width: 1 },
    ticks: { show: false },
  };
  const size = () => ({ width: container.clientWidth, height: container.clientHeight });
  const styles = series.map((_, index): uPlot.Series => {
    const stroke = resolveColour(colours[index]!);
    if (chartType === "Line") return { stroke, width: 1.5, points: { filter: findIsolatedPoints } };
    return {
      fill: stroke,
      width: 0,
      points: { show: false },
      ...(chartType === "Bars" && { paths: uPlot.paths.bars!({ size: [0.8] }) }),
    };
  });
  // The vertical line at `selectedIndex`.
  const marker = document.createElement("i");
  const positionMarker = (plot: uPlot) => {
    if (selectedIndex) marker.style.left = `${plot.valToPos(times[selectedIndex.peek()]!, "x")}px`;
  };
  // Draws the threshold and the shaded ranges. Passing `true` to `valToPos` selects canvas pixels
  // instead of CSS pixels.
  const drawAnnotations = (plot: uPlot) => {
    const { ctx: canvas, bbox: area } = plot;
    canvas.save();
    canvas.fillStyle = themeColour("red")();
    if (threshold !== undefined)
      canvas.fillRect(area.left, plot.valToPos(threshold, "y", true), area.width, devicePixelRatio);
    canvas.globalAlpha = 0.16;
    for (const { start, end } of shaded) {
      const left = plot.valToPos(start, "x", true);
      const right = Math.min(plot.valToPos(end, "x", true), area.left + area.width);
      canvas.fillRect(left, area.top, Math.max(1, right - left), area.height);
    }
    canvas.restore();
  };
  // The y axis always includes zero and the threshold. If its top would be 0, it is 1 instead.
  const valueRange = (min: number, max: number): uPlot.Range.MinMax => [
    Math.min(0, min, threshold ?? 0),
    AXIS_HEADROOM * Math.max(0, max, threshold ?? 0) || 1,
  ];
  const tip = document.createElement("pre");
  tip.className = "tooltip";
  const showTip = ({ cursor: { idx, left = 0 }, over }: uPlot) => {
    tip.textContent = typeof idx === "number" ? tooltip(idx) : "";
    const fitsRight = left + tip.offsetWidth + TOOLTIP_GAP_PIXELS < over.clientWidth;
    tip.style.left = `${fitsRight ? left + TOOLTIP_GAP_PIXELS : Math.max(0, left - tip.offsetWidth - TOOLTIP_GAP_PIXELS)}px`;
  };
  const onSelect = (plot: uPlot) => {
    const { left, width } = plot.select;
    if (width > 0) zoom?.(plot.posToVal(left, "x"), plot.posToVal(left + width, "x"));
  };
  // Stacked series are cumulative, so the tallest is drawn first and the lower ones are painted
  // over it.
  const data: uPlot.AlignedData = [
    times,
    ...(chartType === "Line" ? series : stackSeries(series)).toReversed(),
  ];
  const plot = new uPlot(
    {
      ...size(),
      tzDate: (seconds) => uPlot.tzDate(new Date(1000 * seconds), zone),
      legend: { show: false },
      cursor: {
        y: false,
        points: { show: false },
        drag: { x: zoom !== undefined, setScale: false, dist: 8 },
      },
      scales: { y: { range: (_, min, max) => valueRange(min, max) } },
      axes: [
        {
          ...axis,
          space: 70,
          size: 24,
          values: (_plot, ticks, _axis, _space, interval) =>
            ticks.map((seconds) => formatTime(seconds, interval)),
        },
        { ...axis, size: 56, values: (_, ticks) => ticks.map(formatValue) },
      ],
      // uPlot's first series is the x axis. The styles are reversed to match `data`.
      series: [{}, ...styles.reverse()],
      hooks: {
        setSelect: [onSelect],
        setCursor: [showTip],
        draw: [drawAnnotations, positionMarker],
      },
    },
    data,
    container,
  );
  if (selectedIndex) {
    plot.over.append(marker);
    plot.over.addEventListener(
      "click",
      () => (selectedIndex.value = plot.cursor.idx ?? selectedIndex.value),
    );
  }
  plot.over.append(tip);
  const unsubscribe = selectedIndex?.subscribe(() => positionMarker(plot));
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(container);
  // A canvas does not follow the system's theme by itself.
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.onchange = () => plot.redraw(false);
  return () => {
    scheme.onchange = null;
    unsubscribe?.();
    observer.disconnect();
    plot.destroy();
  };
}

/** Returns the indexes of values without neighbours, which no line segment would show. */
function findIsolatedPoints({ data }: uPlot, series: number): number[] {
  const values = data[series] as Values;
  const hasValue = (index: number) => typeof values[index] === "number";
  return [...values.keys()].filter(
    (index) => hasValue(index) && !hasValue(index - 1) && !hasValue(index + 1),
  );
}

function stackSeries(series: readonly Values[]): Values[] {
  const stacked: number[][] = [];
  for (const values of series) {
    const below = stacked.at(-1) ?? [];
    stacked.push(values.map((value, index) => (value ?? 0) + (below[index] ?? 0)));
  }
  return stacked;
}
