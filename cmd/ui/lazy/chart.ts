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
  readonly shape: ChartType;
  readonly zone: string;
  /** Names of theme colours, assigned to the series cyclically. */
  readonly colours: readonly string[];
  /** The index into `times` that a click selects and a vertical line marks. */
  readonly point: Signal<number>;
  readonly tooltip: (index: number) => string;
  readonly zoom: (start: number, end: number) => void;
}

/** Tick label formats, by the number of seconds between ticks. */
const TICK_FORMATS = [
  [86_400, "{MM}-{DD}"],
  [3600, "{MM}-{DD} {HH}:{mm}"],
  [60, "{HH}:{mm}"],
  [0.001, "{HH}:{mm}:{ss}"],
];
const COMPACT_FORMAT = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

/** Draws the chart into `container` and returns a function that destroys the chart. */
export function drawChart(
  container: HTMLElement,
  { times, series, shape, zone, colours, point, tooltip, zoom }: ChartOptions,
): () => void {
  const colour = (name: string) => () => {
    container.style.color = `var(--${name})`;
    return getComputedStyle(container).color;
  };
  const axis = {
    stroke: colour("muted"),
    font: `12px ${getComputedStyle(container).fontFamily}`,
    grid: { stroke: colour("border"), width: 1 },
    ticks: { show: false },
  };
  const size = () => ({ width: container.clientWidth, height: container.clientHeight });
  const styles = series.map((_, index): uPlot.Series => {
    const stroke = colour(colours[index % colours.length]!);
    if (shape === "Line") return { stroke, width: 1.5, points: { filter: findIsolatedPoints } };
    return {
      fill: stroke,
      width: 0,
      points: { show: false },
      ...(shape === "Bars" && { paths: uPlot.paths.bars!({ size: [0.8] }) }),
    };
  });
  const marker = document.createElement("i");
  const positionMarker = (plot: uPlot) => {
    marker.style.left = `${plot.valToPos(times[point.peek()]!, "x")}px`;
  };
  const tip = document.createElement("pre");
  tip.className = "tooltip";
  const showTip = ({ cursor: { idx, left = 0 }, over }: uPlot) => {
    tip.textContent = typeof idx === "number" ? tooltip(idx) : "";
    const fitsRight = left + tip.offsetWidth + 8 < over.clientWidth;
    tip.style.left = `${fitsRight ? left + 8 : Math.max(0, left - tip.offsetWidth - 8)}px`;
  };
  const onSelect = (plot: uPlot) => {
    const { left, width } = plot.select;
    if (width > 0) zoom(plot.posToVal(left, "x"), plot.posToVal(left + width, "x"));
  };
  // Stacked series are cumulative, so the tallest is drawn first and the lower ones are painted
  // over it.
  const data: uPlot.AlignedData = [
    times,
    ...(shape === "Line" ? series : stackSeries(series)).toReversed(),
  ];
  const plot = new uPlot(
    {
      ...size(),
      tzDate: (seconds) => uPlot.tzDate(new Date(1000 * seconds), zone),
      legend: { show: false },
      cursor: { y: false, points: { show: false }, drag: { setScale: false, dist: 8 } },
      scales: { y: { range: (_, min, max) => [Math.min(0, min), Math.max(0, 1.05 * max) || 1] } },
      axes: [
        { ...axis, space: 90, size: 28, values: TICK_FORMATS },
        { ...axis, values: (_, ticks) => ticks.map(COMPACT_FORMAT.format) },
      ],
      series: [{}, ...styles.reverse()],
      hooks: { setSelect: [onSelect], setCursor: [showTip], draw: [positionMarker] },
    },
    data,
    container,
  );
  plot.over.append(marker, tip);
  plot.over.addEventListener("click", () => (point.value = plot.cursor.idx ?? point.value));
  const unsubscribe = point.subscribe(() => positionMarker(plot));
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(container);
  // A canvas does not follow the system's theme by itself.
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.onchange = () => plot.redraw(false);
  return () => {
    scheme.onchange = null;
    unsubscribe();
    observer.disconnect();
    plot.destroy();
  };
}

/** Returns the indexes of values without neighbours, which no line segment would show. */
function findIsolatedPoints({ data }: uPlot, series: number): number[] {
  const values = data[series] as Values;
  return [...values.keys()].filter(
    (pointIndex) =>
      values[pointIndex] !== null &&
      (values[pointIndex - 1] ?? values[pointIndex + 1] ?? null) === null,
  );
}

function stackSeries(series: readonly Values[]): Values[] {
  let below: number[] = [];
  return series.map(
    (values) =>
      (below = values.map((value, pointIndex) => (value ?? 0) + (below[pointIndex] ?? 0))),
  );
}
