/**
 * The charts of a numeric field, which replace the volume chart: its average and percentiles over
 * time, and its distribution. Selecting a part of the distribution adds a range of values to the
 * search. That range filters only the lines, so that the charts keep showing all values.
 */

import { useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { editSearch, searchInput, toLogQl, zoomHistory, zoomOut } from "../state/actions.ts";
import { formatCost } from "../state/cost.ts";
import {
  CHARTED_STATISTICS,
  countLeftOut,
  type Distribution,
  loadDistribution,
  loadTimeline,
  type NumericSource,
} from "../state/numeric-chart-data.ts";
import {
  formatQuantity,
  type NumericField,
  parseNumericField,
  type Statistic,
  splitValueRange,
  withValueRange,
} from "../state/numeric-field.ts";
import { listGlobalStages } from "../state/query-edit.ts";
import { activeSearch } from "../state/search.ts";
import { mayRunUnconfirmed } from "../state/session.ts";
import { updateView, view } from "../state/view.ts";
import { resolveField } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCompact, pluralize } from "../text/format-number.ts";
import { COLOURS } from "../view/bar-geometry.ts";
import { Button, ErrorMessage, LegendFilterButton, Select } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { BarChart, type BarSelection } from "./bar-chart.tsx";
import { AsyncContent } from "./components.tsx";
import { groupingFields } from "./field-sidebar.tsx";
import { SeriesColour, TimeChart } from "./time-chart.tsx";

const MAX_TICKS = 6;

export function NumericPanel() {
  const { chart } = view.value;
  const field = parseNumericField(chart);
  const { logql } = searchInput.value;
  const { words } = splitValueRange(searchInput.value.words, field);
  // No search is active while the next one starts. The charts stay in place meanwhile.
  const lastSearch = useRef(activeSearch.value);
  lastSearch.current = activeSearch.value ?? lastSearch.current;
  const request = lastSearch.current;
  // The expensive search that the user has agreed to chart.
  const confirmedRequest = useSignal<typeof request>(undefined);
  const mayRun = request && (confirmedRequest.value === request || mayRunUnconfirmed(request.cost));
  const { value: source, errorText } = useAsync(
    async (signal) =>
      mayRun && { ...request, field, logQuery: await toLogQl({ logql, words }, signal) },
    [chart, request, mayRun],
  );
  const [globalStage] = listGlobalStages(logql);
  return (
    <section class="card volume numeric" aria-label={`Values of ${field.name}`}>
      {request && !mayRun && (
        <Button onClick={() => (confirmedRequest.value = request)}>
          Chart {field.name} ({formatCost(request.cost)})
        </Button>
      )}
      <ErrorMessage text={errorText} />
      {source && <Timeline key={`timeline ${source.field.name}`} source={source} />}
      {source && <DistributionSection key={source.field.name} source={source} />}
      {source && <LeftOutLines source={source} />}
      {globalStage && <small>The charts include all lines before | {globalStage}.</small>}
      <Button icon="x" name="Close the chart" onClick={() => updateView({ chart: "" })} />
    </section>
  );
}

function LeftOutLines({ source }: { source: NumericSource }) {
  const { field, logQuery, start, end } = source;
  const { value } = useAsync(
    (signal) => countLeftOut(source, signal),
    [logQuery, field.name, field.unit, start, end],
  );
  const example = value?.values[0];
  if (example === undefined) return null;
  return (
    <p class="warning">
      The charts leave out {pluralize(value!.lines, "line")} whose {abbreviate(field.name)} is not a{" "}
      {field.unit === "bytes" ? "size" : field.unit}, such as{" "}
      <code>{abbreviate(example.value, 40)}</code>.
    </p>
  );
}

function Timeline({ source }: { source: NumericSource }) {
  const { field, logQuery, start, end } = source;
  const by = view.value.chartBy;
  const statistic = useSignal<Statistic>("p95");
  const result = useAsync(
    (signal) => loadTimeline(source, { by, statistic: statistic.value }, signal),
    [logQuery, start, end, by, statistic.value],
  );
  const columns = result.value?.columns ?? [];
  return (
    <div>
      <div class="row">
        <h2>{abbreviate(field.name)}</h2>
        {by && (
          <Select
            name="Statistic"
            value={statistic.value}
            options={CHARTED_STATISTICS}
            onChange={(name) => (statistic.value = name)}
          />
        )}
        <Select
          name="Group by"
          value={by}
          options={["", ...groupingFields.value]}
          format={(name) => name || "nothing"}
          onChange={(chartBy) => updateView({ chartBy }, { replace: true })}
        />
        {zoomHistory.value.length > 0 && (
          <Button className="link" onClick={zoomOut}>
            Zoom out
          </Button>
        )}
      </div>
      <AsyncContent result={result}>
        {(table) => (
          <TimeChart
            label={`${field.name} over time`}
            table={table}
            formatValue={(value) => formatAxisValue(value, field)}
            canZoom
          />
        )}
      </AsyncContent>
      <div class="row">
        {columns.slice(0, COLOURS.length).map(({ name, max, labels }, index) => (
          <span class="legend" key={name}>
            <SeriesColour index={index} />
            <span>
              {abbreviate(name, 24)}{" "}
              {by && (
                <>
                  up to <b>{formatQuantity(max, field)}</b>
                </>
              )}
            </span>
            {by && columns.length > 1 && (
              <LegendFilterButton field={{ ...resolveField(by), value: labels[by] ?? "" }} />
            )}
          </span>
        ))}
        {columns.length > COLOURS.length && (
          <small>and {columns.length - COLOURS.length} lower</small>
        )}
      </div>
    </div>
  );
}

function DistributionSection({ source }: { source: NumericSource }) {
  const { field, logQuery, start, end } = source;
  const result = useAsync((signal) => loadDistribution(source, signal), [logQuery, start, end]);
  const { range } = splitValueRange(searchInput.value.words, field);
  const summary = result.value?.summary;
  return (
    <div>
      <div class="row">
        <h2>Distribution</h2>
        {range ? (
          <Button
            className="link"
            onClick={() =>
              editSearch(({ words }) => ({ words: splitValueRange(words, field).words }))
            }
          >
            All values
          </Button>
        ) : (
          <small>Select bars to filter the lines</small>
        )}
      </div>
      <AsyncContent result={result}>
        {(distribution) => (
          <DistributionChart
            key={String(distribution.edges)}
            field={field}
            distribution={distribution}
          />
        )}
      </AsyncContent>
      <div class="row">
        {summary &&
          [...CHARTED_STATISTICS, "max" as const].map((name) => (
            <span class="muted" key={name}>
              {name} <b>{formatQuantity(summary[name], field)}</b>
            </span>
          ))}
      </div>
    </div>
  );
}

function DistributionChart({
  field,
  distribution: { edges, counts },
}: {
  field: NumericField;
  distribution: Distribution;
}) {
  const { range } = splitValueRange(searchInput.value.words, field);
  const selection = useSignal<BarSelection>(undefined);
  // Select the bars that overlap the search's value range. Bar `i` spans `edges[i]` to `edges[i +
  // 1]`.
  useLayoutEffect(() => {
    const selected = [...counts.keys()].filter(
      (bucket) => range && edges[bucket + 1]! > range.from && edges[bucket]! < range.to,
    );
    selection.value = selected.length > 0 ? [selected[0]!, selected.at(-1)!] : undefined;
  }, [range?.from, range?.to]);
  const filterLines = () => {
    const first = Math.min(...selection.value!);
    const end = Math.max(...selection.value!) + 1;
    const values = { from: edges[first]!, to: edges[end]! };
    editSearch(({ words }) => ({
      words: withValueRange(splitValueRange(words, field).words, field, values),
    }));
  };
  const formatEdge = (index: number) => formatQuantity(edges[index]!, field);
  const tickInterval = Math.ceil(counts.length / MAX_TICKS);
  const ticks = [...counts.keys()].filter((index) => index % tickInterval === 0);
  return (
    <BarChart
      label="Distribution: arrow keys move, Shift+arrow selects, Enter filters the lines"
      layers={[{ className: "info", counts }]}
      ticks={ticks.map((index) => [index, formatAxisValue(edges[index]!, field)])}
      formatHeight={formatCompact}
      describeBar={(index) =>
        `${formatEdge(index)} to ${formatEdge(index + 1)}: ${pluralize(counts[index]!, "line")}`
      }
      selection={selection}
      onConfirm={filterLines}
      onRelease={filterLines}
    />
  );
}

/** Shortens large numbers, which would not fit beside an axis. */
function formatAxisValue(value: number, field: NumericField): string {
  return field.unit === "number" && Math.abs(value) >= 1e5
    ? formatCompact(value)
    : formatQuantity(value, field);
}
