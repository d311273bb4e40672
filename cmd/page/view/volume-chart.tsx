/** Lines over time. For keyboards and screen readers the bars are one slider: each alone would be too small a target. */

import { useSignal } from "@preact/signals";
import { openDialog } from "../state/dialog.ts";
import { sum } from "../state/health.ts";
import { selectedLevels, withLevels } from "../state/level-filter.ts";
import { searched } from "../state/search.ts";
import { setQuery, zoom, zoomBack, zoomedFrom } from "../state/steps.ts";
import { show } from "../state/view.ts";
import {
  loadVolume,
  selectedBounds,
  selection,
  streamLabels,
  type Volume,
  volume,
} from "../state/volume.ts";
import { type Level, SHOWN_LEVELS } from "../text/level.ts";
import { shownShort } from "../text/marks.ts";
import { compactText, countOf, countText, sizeText } from "../text/sizes.ts";
import { shownBounds, shownMoment } from "../text/zone.ts";
import { axisMax, chartLayers, type Layer, levelName, stacked, ticksOf } from "./bar-shapes.ts";
import { Button, Check, FilterButton, Select } from "./controls.tsx";
import { StepSelect } from "./step-select.tsx";

export function VolumeChart() {
  const { value: shown } = volume;
  const { value: bounds } = selectedBounds;
  const layers = shown ? chartLayers(shown) : [];
  const reload = () => void loadVolume({ atAnyCost: shown?.state !== "bytes" });
  return (
    <section class="card volume" aria-label="Lines over time">
      {shown && <Bars shown={shown} layers={layers} />}
      {shown && (
        <div class="row">
          {shown.state === "bytes" ? (
            <>
              <Button act={() => loadVolume({ atAnyCost: true })}>
                Count lines ({sizeText(searched.value!.cost.bytes)})
              </Button>
              <small>{shown.problem ?? "Bars are all bytes of these streams"}</small>
            </>
          ) : shown.state === "counting" ? (
            <small class="pending">Counting …</small>
          ) : shown.by ? (
            <GroupLegend by={shown.by} layers={layers} />
          ) : (
            <LevelLegend shown={shown} />
          )}
          <div class="row end">
            {bounds ? (
              <>
                <span>{shownBounds(bounds)}</span>
                <Button act={() => zoom(bounds)}>Zoom</Button>
                <Button kind="main" act={() => openDialog("DifferenceDialog")}>
                  What is different here?
                </Button>
                <Button icon="x" name="Select nothing" act={() => (selection.value = undefined)} />
              </>
            ) : (
              <>
                <small class="wide">Drag to select</small>
                <Select
                  name="Group by"
                  value={shown.by}
                  among={["", ...streamLabels.value]}
                  text={(each) => each || "log level"}
                  set={(by) => {
                    show({ by }, { replace: true });
                    reload();
                  }}
                />
                <StepSelect step={shown.step} reload={reload} />
              </>
            )}
            {zoomedFrom.value.length > 0 && (
              <Button kind="link" act={zoomBack}>
                Zoom out
              </Button>
            )}
            <Button kind="link" act={() => openDialog("CountsDialog")}>
              Table
            </Button>
          </div>
        </div>
      )}
    </section>
  );
}

function LevelLegend({ shown: { bars } }: { shown: Volume }) {
  const query = searched.value?.query ?? "";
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
            <Check
              on={isOn}
              set={(on) =>
                select(on ? [...selected, level] : selected.filter((each) => each !== level))
              }
            >
              {levelName(level)} {isOn && <b>{countText(count)}</b>}
            </Check>
            {isOn && selected.length > 1 && (
              <Button kind="link" name={`Only ${levelName(level)}`} act={() => select([level])}>
                only
              </Button>
            )}
          </div>
        );
      })}
      {selected.length < SHOWN_LEVELS.length && (
        <Button kind="link" act={() => select(SHOWN_LEVELS)}>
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
                {shownShort(name, 24)} <b>{countText(sum(counts))}</b>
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

function Bars({
  shown: { bars, state, step },
  layers,
}: {
  shown: Volume;
  layers: readonly Layer[];
}) {
  const isCounted = state === "counted";
  const drawn = isCounted ? layers : [{ kind: "bytes", counts: bars.map(({ bytes }) => bytes) }];
  const heights = bars.map((_, index) => drawn.map(({ counts }) => counts[index]!));
  const top = axisMax(Math.max(...heights.map(sum)));
  /** `14:05, 103 lines: 91 error, 12 warn` */
  const barText = (index: number) => {
    const { start, bytes, lines } = bars[index]!;
    const parts = layers.flatMap(({ name, counts }) =>
      counts[index] ? `${countText(counts[index])} ${shownShort(name, 24)}` : [],
    );
    return `${shownMoment(start)}, ${isCounted ? countOf(lines, "line") : sizeText(bytes)}${parts.length > 0 ? ": " : ""}${parts.join(", ")}`;
  };
  const hovered = useSignal<number | undefined>(undefined);
  const { value: ends } = selection;
  const last = bars.length - 1;
  const at = ends?.[1] ?? last;
  const told = Math.min(last, hovered.value ?? at);
  const percent = (count: number) => `${(100 * count) / bars.length}%`;
  const within = (index: number) => Math.max(0, Math.min(last, index));
  const select = (index: number, widens: boolean) => {
    selection.value = [widens ? (selection.value?.[0] ?? at) : within(index), within(index)];
  };
  const under = ({ clientX, currentTarget }: PointerEvent) => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    return within(Math.floor(((clientX - left) / width) * bars.length));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const by = {
      ArrowLeft: -1,
      ArrowDown: -1,
      ArrowRight: 1,
      ArrowUp: 1,
      PageDown: -10,
      PageUp: 10,
      Home: -at,
      End: last,
    }[event.key];
    if (by !== undefined && !event.altKey) select(at + by, event.shiftKey);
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
      aria-label="Bars; arrows move, with Shift they select, Enter zooms"
      aria-valuemin={0}
      aria-valuemax={last}
      aria-valuenow={at}
      aria-valuetext={barText(at)}
      onKeyDown={onKeyDown}
      onPointerDown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        select(under(event), event.shiftKey);
      }}
      onPointerMove={(event) => {
        hovered.value = under(event);
        if (event.currentTarget.hasPointerCapture(event.pointerId)) select(under(event), true);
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
        {stacked(heights, top).map((path, index) => (
          <path key={index} class={drawn[index]!.kind} d={path} />
        ))}
      </svg>
      <div class="axis">
        {[top, top / 2, 0].map((tick) => (
          <div key={tick}>{(isCounted ? compactText : sizeText)(tick)}</div>
        ))}
      </div>
      {ticksOf(bars, step).map(([place, text]) => (
        <small key={place} style={{ left: percent(place) }}>
          {text}
        </small>
      ))}
      <span style={{ left: percent(told + 0.5), translate: `-${percent(told)}` }}>
        {barText(told)}
      </span>
    </div>
  );
}
