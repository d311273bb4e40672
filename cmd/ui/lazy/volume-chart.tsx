/** The volume chart: a histogram of log lines over time, with its legend and controls. */

import { editSearch, searchInput, zoom, zoomHistory, zoomOut } from "../state/actions.ts";
import { openDialog } from "../state/dialog.ts";
import { formatNumericField, parseNumericField } from "../state/numeric-field.ts";
import { hasFilter } from "../state/outliers.ts";
import { activeSearch } from "../state/search.ts";
import { selectedLevels, withLevels } from "../state/search-terms.ts";
import { sum } from "../state/service-health.ts";
import { updateView } from "../state/view.ts";
import {
  loadVolume,
  resolveField,
  selectedBars,
  selectedBounds,
  type Volume,
  volume,
} from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCompact, formatCount, pluralize } from "../text/format-number.ts";
import { type Level, SHOWN_LEVELS } from "../text/level.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { chartLayers, computeTicks, type Layer, levelName } from "../view/bar-geometry.ts";
import { Button, Checkbox, LegendFilterButton, Select } from "../view/controls.tsx";
import { BarChart } from "./bar-chart.tsx";
import { groupingFields, numericFields } from "./field-sidebar.tsx";
import { StepSelect } from "./step-select.tsx";

/** The sidebar offers a chart for the other numeric fields. */
const MAX_CHART_CHOICES = 8;

export function VolumeChart() {
  const { value: data } = volume;
  const { value: bounds } = selectedBounds;
  const layers = data ? chartLayers(data) : [];
  // The state "bytes" means that lines are not being counted. In any other state, the cost of
  // counting has already been accepted.
  const reload = () => void loadVolume({ ignoreCost: data?.state !== "bytes" });
  return (
    <section class="card volume" aria-label="Lines over time">
      {data && <Bars data={data} layers={layers} />}
      {data && (
        <div class="row">
          <Legend data={data} layers={layers} />
          {!bounds && hasFilter.value && (
            <Button className="link" onClick={() => openDialog("DifferenceDialog")}>
              Compare with other lines
            </Button>
          )}
          <div class={bounds || zoomHistory.value.length > 0 ? "row end" : "row end secondary"}>
            {bounds ? (
              <>
                <span>{displayRange(bounds)}</span>
                <Button onClick={() => zoom(bounds)}>Zoom</Button>
                <Button className="main" onClick={() => openDialog("DifferenceDialog")}>
                  What is different here?
                </Button>
                <Button
                  icon="x"
                  name="Clear selection"
                  onClick={() => (selectedBars.value = undefined)}
                />
              </>
            ) : (
              <>
                <small class="wide">Drag to select</small>
                {numericFields.value.length > 0 && (
                  <Select
                    name="Chart"
                    value=""
                    options={[
                      "",
                      ...numericFields.value.slice(0, MAX_CHART_CHOICES).map(formatNumericField),
                    ]}
                    format={(text) => parseNumericField(text).name || "line count"}
                    onChange={(chart) => updateView({ chart, chartBy: "" })}
                  />
                )}
                <Select
                  name="Group by"
                  value={data.by}
                  options={["", ...groupingFields.value]}
                  format={(item) => item || "log level"}
                  onChange={(by) => {
                    updateView({ by }, { replace: true });
                    reload();
                  }}
                />
                <StepSelect step={data.step} reload={reload} />
              </>
            )}
            {zoomHistory.value.length > 0 && (
              <Button className="link" onClick={zoomOut}>
                Zoom out
              </Button>
            )}
            <Button className="link" onClick={() => openDialog("CountsDialog")}>
              Table
            </Button>
          </div>
        </div>
      )}
    </section>
  );
}

function Legend({ data, layers }: { data: Volume; layers: readonly Layer[] }) {
  if (data.state === "counting") return <small class="pending">Counting…</small>;
  if (data.state === "counted")
    return data.by ? <GroupLegend by={data.by} layers={layers} /> : <LevelLegend data={data} />;
  return (
    <>
      <Button onClick={() => loadVolume({ ignoreCost: true })}>
        Count lines ({formatBytes(activeSearch.value!.cost.bytes)})
      </Button>
      <small>{data.errorText ?? "Bars show the total bytes of these streams"}</small>
    </>
  );
}

function LevelLegend({ data: { bars } }: { data: Volume }) {
  const selected = selectedLevels(searchInput.value.words);
  const select = (levels: readonly Level[]) =>
    editSearch(({ words }) => ({ words: withLevels(words, levels) }));
  return (
    <>
      {SHOWN_LEVELS.map((level) => {
        const isOn = selected.includes(level);
        const count = sum(bars.map(({ levels }) => levels[level]));
        if (isOn && count === 0 && selected.length > 1) return null;
        return (
          <div class={`legend ${level}`} key={level}>
            <Checkbox
              checked={isOn}
              onChange={(on) =>
                select(on ? [...selected, level] : selected.filter((item) => item !== level))
              }
            >
              {levelName(level)} {isOn && <b>{formatCount(count)}</b>}
            </Checkbox>
            {isOn && selected.length > 1 && (
              <Button
                className="link secondary"
                name={`Only ${levelName(level)}`}
                onClick={() => select([level])}
              >
                only
              </Button>
            )}
          </div>
        );
      })}
      {selected.length < SHOWN_LEVELS.length && (
        <Button className="link" onClick={() => select(SHOWN_LEVELS)}>
          All levels
        </Button>
      )}
    </>
  );
}

/** The layer with the class "none" collects all other values, so it has no filter button. */
function GroupLegend({ by, layers }: { by: string; layers: readonly Layer[] }) {
  return (
    <>
      {layers.map(
        ({ name, className, counts }) =>
          sum(counts) > 0 && (
            <div class="legend" key={className}>
              <i class={`dot ${className}`} />
              <span>
                {abbreviate(name, 24)} <b>{formatCount(sum(counts))}</b>
              </span>
              {className !== "none" && (
                <LegendFilterButton field={{ ...resolveField(by), value: name }} />
              )}
            </div>
          ),
      )}
    </>
  );
}

function Bars({ data: { bars, state, step }, layers }: { data: Volume; layers: readonly Layer[] }) {
  const isCounted = state === "counted";
  const drawn = isCounted
    ? layers
    : [{ className: "bytes", counts: bars.map(({ bytes }) => bytes) }];
  /** Describes a bar in words, such as `14:05, 103 lines: 91 error, 12 warn`. */
  const describeBar = (index: number) => {
    const { start, bytes, lines } = bars[index]!;
    const layerCounts = layers.flatMap(({ name, counts }) =>
      counts[index] ? `${formatCount(counts[index])} ${abbreviate(name, 24)}` : [],
    );
    const total = isCounted ? pluralize(lines, "line") : formatBytes(bytes);
    const summary = `${displayTime(start)}, ${total}`;
    return layerCounts.length > 0 ? `${summary}: ${layerCounts.join(", ")}` : summary;
  };
  return (
    <BarChart
      label="Histogram: arrow keys move, Shift+arrow selects, Enter zooms"
      layers={drawn}
      ticks={computeTicks(bars, step)}
      formatHeight={isCounted ? formatCompact : formatBytes}
      describeBar={describeBar}
      selection={selectedBars}
      onConfirm={() => zoom(selectedBounds.value!)}
    />
  );
}
