/**
 * Shows the result of a metric query as a chart and a table. The user selects a time with a click
 * or the slider. The table shows each series' value at that time, and links to the log lines behind
 * it.
 */

import { signal, useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { runSearch } from "../state/actions.ts";
import { saveFile } from "../state/download.ts";
import { formatSelector } from "../state/query-edit.ts";
import { activeSearch, metricResult, searchDurationMs } from "../state/search.ts";
import { showSeriesLines } from "../state/series-lines.ts";
import { buildSeriesTable, isSummable, type SeriesColumn } from "../state/series-table.ts";
import { secondsToNs } from "../state/time-range.ts";
import { abbreviate } from "../text/escape.ts";
import { csvRow } from "../text/file-formats.ts";
import { formatNumber, pluralize } from "../text/format-number.ts";
import { formatDuration, formatRfc3339 } from "../text/format-time.ts";
import { displayTime } from "../text/time-zone.ts";
import { Button, SegmentedControl } from "../view/controls.tsx";
import type { ChartType } from "./chart.ts";
import { Card, Table } from "./components.tsx";
import { MetricAdvice } from "./query-advice.tsx";
import { StepSelect } from "./step-select.tsx";
import { MAX_CHART_SERIES, SeriesColour, TimeChart } from "./time-chart.tsx";

const MAX_TABLE_SERIES = 500;
const AGGREGATES = ["min", "max", "last", "sum"] as const;
const chartType = signal<ChartType>("Line");

export function MetricResult() {
  const { series, step } = metricResult.peek()!;
  const request = activeSearch.peek()!;
  const table = useMemo(() => buildSeriesTable(series, request, step), [series]);
  const { times, columns: allSeries } = table;
  // Select the peak initially, since it is usually the point of interest.
  const selectedIndex = useSignal(Math.max(0, allSeries[0]?.values.indexOf(allSeries[0].max) ?? 0));
  const order = useSignal<(typeof AGGREGATES)[number]>("max");
  const aggregates = AGGREGATES.filter((name) => name !== "sum" || isSummable(request.query, step));
  if (allSeries.length === 0)
    return (
      <section class="card empty">
        <h2>No series in this time range</h2>
        <MetricAdvice isEmpty />
      </section>
    );

  const selectedTime = displayTime(secondsToNs(times[selectedIndex.value]!));
  const showLines = ({ labels, values, max }: SeriesColumn) => {
    // A series without lines at the selected time is opened at its own peak.
    const index = values[selectedIndex.value] === null ? values.indexOf(max) : selectedIndex.value;
    const absent = allSeries.flatMap((other) =>
      Object.keys(other.labels).map((name) => [name, ""]),
    );
    return showSeriesLines({
      query: request.query,
      labels: { ...Object.fromEntries(absent), ...labels },
      seconds: times[index] ?? times[selectedIndex.value]!,
    });
  };
  const saveCsv = () => {
    const rows = times.map((time, timeIndex) => [
      formatRfc3339(secondsToNs(time)),
      ...allSeries.map(({ values }) => String(values[timeIndex] ?? "")),
    ]);
    saveFile(
      [["time", ...allSeries.map(({ labels }) => formatSelector(labels))], ...rows]
        .map(csvRow)
        .join(""),
      "csv",
    );
  };
  // Each row keeps its index in `allSeries` as its rank, which determines its colour in the chart.
  const tableRows = [...allSeries.entries()]
    .sort(([, a], [, b]) => b[order.value] - a[order.value])
    .slice(0, MAX_TABLE_SERIES);
  return (
    <Card
      title={pluralize(allSeries.length, "series", "series")}
      actions={
        <>
          <small>
            {allSeries.length > MAX_CHART_SERIES && `showing the top ${MAX_CHART_SERIES} · `}
            {formatDuration(searchDurationMs.value)}
          </small>
          <StepSelect step={step} reload={() => runSearch({ fromUrl: true, ignoreCost: true })} />
          <SegmentedControl
            name="Chart type"
            state={chartType}
            options={["Line", "Bars", "Stacked"]}
          />
          <Button icon="download" onClick={saveCsv}>
            CSV
          </Button>
        </>
      }
    >
      <MetricAdvice isEmpty={false} />
      <TimeChart
        label="The series of the table below, over time"
        table={table}
        chartType={chartType.value}
        selectedIndex={selectedIndex}
        canZoom
      />
      <div class="row">
        <label class="row grow">
          Time
          <input
            class="grow"
            type="range"
            max={times.length - 1}
            value={selectedIndex.value}
            aria-valuetext={selectedTime}
            onInput={({ currentTarget }) => (selectedIndex.value = currentTarget.valueAsNumber)}
          />
        </label>
        <div class="row">
          <small>Order by</small>
          <SegmentedControl name="Order by" state={order} options={aggregates} />
        </div>
      </div>
      <Table
        name="Series"
        className="series"
        headers={[
          "Series",
          ...aggregates.map((name) => `#${name}`),
          `#at ${selectedTime}`,
          "_Lines",
        ]}
        rows={tableRows.map(([rank, column]) => [
          <>
            <SeriesColour index={rank} />
            <code title={abbreviate(formatSelector(column.labels), 1000)}>
              {abbreviate(column.name)}
            </code>
          </>,
          ...aggregates.map((name) => formatNumber(column[name])),
          <b>{formatNumber(column.values[selectedIndex.value])}</b>,
          <Button className="link" onClick={() => showLines(column)}>
            Show logs
          </Button>,
        ])}
      />
    </Card>
  );
}
