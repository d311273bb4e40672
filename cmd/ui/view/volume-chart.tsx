/**
 * The volume chart: a histogram of log lines over time, with its legend and controls. For keyboards
 * and screen readers all bars form one slider, because a single bar is too small a target.
 */

import { useSignal } from "@preact/signals";
import { setQuery, zoom, zoomHistory, zoomOut } from "../state/actions.ts";
import { openDialog } from "../state/dialog.ts";
import { sum } from "../state/health.ts";
import { selectedLevels, withLevels } from "../state/level-filter.ts";
import { activeSearch } from "../state/search.ts";
import { updateView } from "../state/view.ts";
import {
  loadVolume,
  selectedBounds,
  selection,
  streamLabels,
  type Volume,
  volume,
} from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCompact, formatCount, pluralize } from "../text/format-number.ts";
import { type Level, SHOWN_LEVELS } from "../text/level.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import {
  axisMax,
  buildStackedPaths,
  chartLayers,
  computeTicks,
  type Layer,
  levelName,
} from "./bar-geometry.ts";
import { Button, Checkbox, FilterButton, Select } from "./controls.tsx";
import { StepSelect } from "./step-select.tsx";

export function VolumeChart() {
  const { value: data } = volume;
  const { value: bounds } = selectedBounds;
  const layers = data ? chartLayers(data) : [];
  const reload = () => void loadVolume({ ignoreCost: data?.state !== "bytes" });
  return (
    <section class="card volume" aria-label="Lines over time">
      {data && <Bars data={data} layers={layers} />}
      {data && (
        <div class="row">
          {data.state === "bytes" ? (
            <>
              <Button onClick={() => loadVolume({ ignoreCost: true })}>
                Count lines ({formatBytes(activeSearch.value!.cost.bytes)})
              </Button>
              <small>{data.problem ?? "Bars show the total bytes of these streams"}</small>
            </>
          ) : data.state === "counting" ? (
            <small class="pending">Counting…</small>
          ) : data.by ? (
            <GroupLegend by={data.by} layers={layers} />
          ) : (
            <LevelLegend data={data} />
          )}
          <div class="row end">
            {bounds ? (
              <>
                <span>{displayRange(bounds)}</span>
                <Button onClick={() => zoom(bounds)}>Zoom</Button>
                <Button kind="main" onClick={() => openDialog("DifferenceDialog")}>
                  What is different here?
                </Button>
                <Button
                  icon="x"
                  name="Clear selection"
                  onClick={() => (selection.value = undefined)}
                />
              </>
            ) : (
              <>
                <small class="wide">Drag to select</small>
                <Select
                  name="Group by"
                  value={data.by}
                  options={["", ...streamLabels.value]}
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
              <Button kind="link" onClick={zoomOut}>
                Zoom out
              </Button>
            )}
            <Button kind="link" onClick={() => openDialog("CountsDialog")}>
              Table
            </Button>
          </div>
        </div>
      )}
    </section>
  );
}

function LevelLegend({ data: { bars } }: { data: Volume }) {
  const query = activeSearch.value?.query ?? "";
  const selected = selectedLevels(query);
  const select = (levels: readonly Level[]) => setQuery(withLevels(query, levels));
  return (
    <>
      {SHOWN_LEVELS.map((level) => {
        const isOn = selected.includes(level);
        const count = sum(bars.map(({ levels }) => levels[level]));
        if (isOn && count === 0) return null;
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
              <Button kind="link" name={`Only ${levelName(level)}`} onClick={() => select([level])}>
                only
              </Button>
            )}
          </div>
        );
      })}
      {selected.length < SHOWN_LEVELS.length && (
        <Button kind="link" onClick={() => select(SHOWN_LEVELS)}>
          All levels
        </Button>
      )}
    </>
  );
}

function GroupLegend({ by, layers }: { by: string; layers: readonly Layer[] }) {
  return (
    <>
      {layers.map(
        ({ name, kind, counts }) =>
          sum(counts) > 0 && (
            <div class="legend" key={kind}>
              <i class={`dot ${kind}`} />
              <span>
                {abbreviate(name, 24)} <b>{formatCount(sum(counts))}</b>
              </span>
              {kind !== "none" && (
                <FilterButton field={{ name: by, value: name, origin: "stream" }} />
              )}
            </div>
          ),
      )}
    </>
  );
}

function Bars({ data: { bars, state, step }, layers }: { data: Volume; layers: readonly Layer[] }) {
  const isCounted = state === "counted";
  const drawn = isCounted ? layers : [{ kind: "bytes", counts: bars.map(({ bytes }) => bytes) }];
  const heights = bars.map((_, index) => drawn.map(({ counts }) => counts[index]!));
  const top = axisMax(Math.max(...heights.map(sum)));
  /** Describes a bar in words, such as `14:05, 103 lines: 91 error, 12 warn`. */
  const describeBar = (index: number) => {
    const { start, bytes, lines } = bars[index]!;
    const parts = layers.flatMap(({ name, counts }) =>
      counts[index] ? `${formatCount(counts[index])} ${abbreviate(name, 24)}` : [],
    );
    return `${displayTime(start)}, ${isCounted ? pluralize(lines, "line") : formatBytes(bytes)}${parts.length > 0 ? ": " : ""}${parts.join(", ")}`;
  };
  const hovered = useSignal<number | undefined>(undefined);
  const { value: ends } = selection;
  const last = bars.length - 1;
  const cursorIndex = ends?.[1] ?? last;
  const tooltipIndex = Math.min(last, hovered.value ?? cursorIndex);
  const percent = (count: number) => `${(100 * count) / bars.length}%`;
  const clamp = (index: number) => Math.max(0, Math.min(last, index));
  const select = (index: number, extendsSelection: boolean) => {
    selection.value = [
      extendsSelection ? (selection.value?.[0] ?? cursorIndex) : clamp(index),
      clamp(index),
    ];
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
      End: last,
    }[event.key];
    if (delta !== undefined && !event.altKey) select(cursorIndex + delta, event.shiftKey);
    else if (event.key === "Enter" && selectedBounds.value) zoom(selectedBounds.value);
    else if (event.key === "Escape") selection.value = undefined;
    else return;
    event.preventDefault();
  };
  return (
    <div
      class="bars"
      role="slider"
      tabIndex={0}
      aria-label="Histogram: arrow keys move, Shift+arrow selects, Enter zooms"
      aria-valuemin={0}
      aria-valuemax={last}
      aria-valuenow={cursorIndex}
      aria-valuetext={describeBar(cursorIndex)}
      onKeyDown={onKeyDown}
      onPointerDown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        select(barAtPointer(event), event.shiftKey);
      }}
      onPointerMove={(event) => {
        hovered.value = barAtPointer(event);
        if (event.currentTarget.hasPointerCapture(event.pointerId))
          select(barAtPointer(event), true);
      }}
      onPointerLeave={() => (hovered.value = undefined)}
    >
      {ends && (
        <i
          style={{
            left: percent(Math.min(...ends)),
            width: percent(Math.abs(ends[1] - ends[0]) + 1),
          }}
        />
      )}
      <svg viewBox={`0 0 ${bars.length} 1`} preserveAspectRatio="none" aria-hidden="true">
        {buildStackedPaths(heights, top).map((path, index) => (
          <path key={index} class={drawn[index]!.kind} d={path} />
        ))}
      </svg>
      <div class="axis">
        {[top, top / 2, 0].map((tick) => (
          <div key={tick}>{(isCounted ? formatCompact : formatBytes)(tick)}</div>
        ))}
      </div>
      {computeTicks(bars, step).map(([position, text]) => (
        <small key={position} style={{ left: percent(position) }}>
          {text}
        </small>
      ))}
      <span style={{ left: percent(tooltipIndex + 0.5), translate: `-${percent(tooltipIndex)}` }}>
        {describeBar(tooltipIndex)}
      </span>
    </div>
  );
}
