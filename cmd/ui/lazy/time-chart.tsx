/** A chart of time series. It loads the drawing library on first use. */
import { useEffect, useRef } from "preact/hooks";
import { zoom } from "../state/actions.ts";
import { theme } from "../state/preferences.ts";
import type { SeriesTable } from "../state/series-table.ts";
import { secondsToNs } from "../state/time-range.ts";
import { abbreviate } from "../text/escape.ts";
import { formatNumber } from "../text/format-number.ts";
import { formatTick } from "../text/format-time.ts";
import { displayTime, zone } from "../text/time-zone.ts";
import { COLOURS } from "../view/bar-geometry.ts";
import { ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import type { ChartOptions } from "./chart.ts";

export const MAX_CHART_SERIES = 24;
/** After the theme's colours come hues a golden angle apart, in three shades that suit both themes. */
const SERIES_COLOURS = Array.from({ length: MAX_CHART_SERIES }, (_, index) =>
  index < COLOURS.length
    ? `var(--${COLOURS[index]})`
    : `hsl(${(137.5 * index + 280) % 360} ${[85, 35, 60][index % 3]}% ${[50, 62, 40][index % 3]}%)`,
);
const MAX_TOOLTIP_SERIES = 8;

interface TimeChartProps
  extends Partial<
    Pick<ChartOptions, "chartType" | "selectedIndex" | "threshold" | "shaded" | "formatValue">
  > {
  readonly label: string;
  readonly table: SeriesTable;
  /** Whether dragging over the chart sets the time range of the search. */
  readonly canZoom?: boolean;
}

export function TimeChart({
  label,
  table,
  canZoom,
  chartType = "Line",
  ...options
}: TimeChartProps) {
  const container = useRef<HTMLDivElement>(null);
  const library = useAsync(() => import("./chart.ts"), []);
  const draw = () =>
    library.value?.drawChart(container.current!, {
      ...options,
      chartType,
      times: table.times,
      series: table.columns.slice(0, MAX_CHART_SERIES).map(({ values }) => values),
      zone: zone.value.name,
      colours: SERIES_COLOURS,
      formatTime: (seconds, interval) => formatTick(secondsToNs(seconds), interval, zone.value),
      tooltip: (timeIndex) => formatTooltip(table, timeIndex, options.formatValue ?? formatNumber),
      ...(canZoom && { zoom: zoomToSeconds }),
    });
  useEffect(draw, [
    library.value,
    table,
    chartType,
    options.threshold,
    options.shaded,
    theme.value,
    zone.value,
  ]);
  return (
    <>
      <ErrorMessage text={library.errorText} />
      <div class="chart" ref={container} role="img" aria-label={label} />
    </>
  );
}

/** Shows the colour of the series with this index, if it is drawn. */
export function SeriesColour({ index }: { index: number }) {
  return index < MAX_CHART_SERIES ? (
    <i class="dot" style={{ color: SERIES_COLOURS[index] }} />
  ) : null;
}

function zoomToSeconds(start: number, end: number): void {
  zoom({ start: secondsToNs(start), end: secondsToNs(end) });
}

function formatTooltip(
  { times, columns }: SeriesTable,
  timeIndex: number,
  formatValue: (value: number) => string,
): string {
  const rows = columns
    .filter(({ values }) => values[timeIndex] !== null)
    .map(({ labels, values }) => ({
      name: Object.values(labels).join(" "),
      value: values[timeIndex]!,
    }))
    .sort((a, b) => b.value - a.value)
    .slice(0, MAX_TOOLTIP_SERIES)
    .map(({ name, value }) => `${formatValue(value)}  ${abbreviate(name, 60)}`);
  return [displayTime(secondsToNs(times[timeIndex]!)), ...rows].join("\n");
}
