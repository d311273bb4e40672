/** Series over time on a canvas. A file of its own in the browser too, loaded for the first query that gives numbers. */
// Draws thousands of points at once in 23 kB, and puts no HTML text into the document: https://github.com/leeoniya/uPlot.

import type { Signal } from "@preact/signals";
import uPlot from "uplot";

export type Shape = "Line" | "Bars" | "Stacked";
type Values = (number | null)[];

export interface ChartOptions {
  /** Unix seconds. */
  readonly times: number[];
  readonly series: readonly Values[];
  readonly shape: Shape;
  readonly zone: string;
  /** Names of the theme's colours, taken in turn. */
  readonly colours: readonly string[];
  /** The place among the times that a click chooses and a line shows. */
  readonly point: Signal<number>;
  readonly tooltip: (index: number) => string;
  readonly zoom: (start: number, end: number) => void;
}

/** By the seconds between two ticks. */
const TICKS = [
  [86_400, "{MM}-{DD}"],
  [3600, "{MM}-{DD} {HH}:{mm}"],
  [60, "{HH}:{mm}"],
  [0.001, "{HH}:{mm}:{ss}"],
];
const SHORT = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** Gives back what removes it. */
export function drawChart(
  box: HTMLElement,
  { times, series, shape, zone, colours, point, tooltip, zoom }: ChartOptions,
): () => void {
  const colour = (name: string) => () => {
    box.style.color = `var(--${name})`;
    return getComputedStyle(box).color;
  };
  const axis = {
    stroke: colour("soft"),
    font: `12px ${getComputedStyle(box).fontFamily}`,
    grid: { stroke: colour("line"), width: 1 },
    ticks: { show: false },
  };
  const size = () => ({ width: box.clientWidth, height: box.clientHeight });
  const styles = series.map((_, index): uPlot.Series => {
    const stroke = colour(colours[index % colours.length]!);
    if (shape === "Line") return { stroke, width: 1.5, points: { filter: lonePoints } };
    return {
      fill: stroke,
      width: 0,
      points: { show: false },
      ...(shape === "Bars" && { paths: uPlot.paths.bars!({ size: [0.8] }) }),
    };
  });
  const line = document.createElement("i");
  const place = (plot: uPlot) => {
    line.style.left = `${plot.valToPos(times[point.peek()]!, "x")}px`;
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
  // The highest sum is drawn first, and the others over it.
  const data: uPlot.AlignedData = [
    times,
    ...(shape === "Line" ? series : summedUp(series)).toReversed(),
  ];
  const plot = new uPlot(
    {
      ...size(),
      tzDate: (seconds) => uPlot.tzDate(new Date(1000 * seconds), zone),
      legend: { show: false },
      cursor: { y: false, points: { show: false }, drag: { setScale: false, dist: 8 } },
      scales: { y: { range: (_, min, max) => [Math.min(0, min), Math.max(0, 1.05 * max) || 1] } },
      axes: [
        { ...axis, space: 90, size: 28, values: TICKS },
        { ...axis, values: (_, ticks) => ticks.map(SHORT.format) },
      ],
      series: [{}, ...styles.reverse()],
      hooks: { setSelect: [onSelect], setCursor: [showTip], draw: [place] },
    },
    data,
    box,
  );
  plot.over.append(line, tip);
  plot.over.addEventListener("click", () => (point.value = plot.cursor.idx ?? point.value));
  const forget = point.subscribe(() => place(plot));
  const watch = new ResizeObserver(() => plot.setSize(size()));
  watch.observe(box);
  // A canvas does not follow the system's theme by itself.
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.onchange = () => plot.redraw(false);
  return () => {
    scheme.onchange = null;
    forget();
    watch.disconnect();
    plot.destroy();
  };
}

/** A value without neighbours is part of no line. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = data[series] as Values;
  return [...values.keys()].filter(
    (at) => values[at] !== null && (values[at - 1] ?? values[at + 1] ?? null) === null,
  );
}

function summedUp(series: readonly Values[]): Values[] {
  let below: number[] = [];
  return series.map(
    (values) => (below = values.map((value, at) => (value ?? 0) + (below[at] ?? 0))),
  );
}
