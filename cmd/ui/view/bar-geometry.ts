/**
 * Computes the SVG paths and axis ticks of the volume chart, a stacked histogram of log lines over
 * time. A layer is one colour of the stack, with a count for each bar. In SVG coordinates, each bar
 * takes one unit of width and the chart is one unit high.
 */

import { sum } from "../state/service-health.ts";
import { chooseStepSeconds, secondsToNs } from "../state/time-range.ts";
import { windowWidth } from "../state/view.ts";
import type { Bar, Volume } from "../state/volume.ts";
import { formatTick } from "../text/format-time.ts";
import { type Level, SHOWN_LEVELS } from "../text/level.ts";
import { zone } from "../text/time-zone.ts";

const TICK_PIXELS = 100;
/** A label that is closer to the edge of the chart would be cut off. */
const EDGE_MARGIN_PIXELS = 16;
/**
 * The minimum height of a bar segment, as a fraction of the chart. It keeps one error among a
 * million lines visible.
 */
const MIN_SEGMENT_HEIGHT = 0.025;

export const COLOURS = ["blue", "yellow", "green", "magenta", "red", "cyan"];

export const levelName = (level: Level) => (level === "none" ? "no level" : level);

export interface Layer {
  readonly name: string;
  /** A CSS class that gives the colour. */
  readonly className: string;
  readonly counts: readonly number[];
}

/**
 * Returns the stacked layers of the chart: one per log level or, when grouping by a label, one per
 * top value plus one for all other lines.
 */
export function chartLayers({ bars, by }: Volume): Layer[] {
  if (by === "")
    return SHOWN_LEVELS.map((level) => ({
      name: levelName(level),
      className: level,
      counts: bars.map(({ levels }) => levels[level]),
    }));
  const totals = new Map<string, number>();
  for (const [value, lines] of bars.flatMap(({ groups }) => [...groups]))
    if (value !== "") totals.set(value, (totals.get(value) ?? 0) + lines);
  const top = [...totals]
    .sort(([, a], [, b]) => b - a)
    .slice(0, COLOURS.length)
    .map(([name], rank) => ({
      name,
      className: `ansi-${COLOURS[rank]}`,
      counts: bars.map(({ groups }) => groups.get(name) ?? 0),
    }));
  const rest = bars.map(
    ({ lines }, barIndex) => lines - sum(top.map(({ counts }) => counts[barIndex]!)),
  );
  return [...top, { name: "other", className: "none", counts: rest }];
}

/**
 * Rounds the highest value up to an even round number, so that the middle tick of the y axis is an
 * integer.
 */
export function axisMax(highest: number): number {
  const unit = 2 * 10 ** Math.floor(Math.log10(Math.max(1, highest / 4)));
  return Math.ceil(highest / unit) * unit || unit;
}

/**
 * Builds one SVG path per layer, with the first layer at the bottom. `bars[i][j]` is the count of
 * layer j in bar i, and `max` is the count that fills the chart's height.
 */
export function buildStackedPaths(
  bars: readonly (readonly number[])[],
  max = Math.max(...bars.map(sum)),
): string[] {
  const paths = bars[0]!.map(() => "");
  for (const [index, layers] of bars.entries()) {
    let top = 1;
    for (const [layer, count] of layers.entries()) {
      if (count === 0) continue;
      const height = Math.max(MIN_SEGMENT_HEIGHT, count / max);
      top -= height;
      // Each segment is a rectangle 0.8 units wide, centred in its bar.
      paths[layer] += `M${index + 0.1} ${top}h.8v${height}h-.8z`;
    }
  }
  return paths;
}

/** Returns round times in the user's zone, each with its position measured in bars. */
export function computeTicks(bars: readonly Bar[], step: number): [number, string][] {
  const start = bars[0]!.start;
  const end = bars.at(-1)!.end;
  const interval = chooseStepSeconds({ start, end }, windowWidth.value / TICK_PIXELS);
  const firstBarSeconds = Math.floor(Number(start) / 1e9 / step) * step;
  const ticks: [number, string][] = [];
  // Round down to a multiple of the interval in local time.
  const firstTick =
    firstBarSeconds -
    ((firstBarSeconds + zone.value.getOffset(firstBarSeconds).seconds) % interval);
  for (let tickSeconds = firstTick; tickSeconds < Number(end) / 1e9; tickSeconds += interval) {
    const position = (tickSeconds - firstBarSeconds) / step;
    const barsFromEdge = Math.min(position, bars.length - position);
    if (barsFromEdge / bars.length < EDGE_MARGIN_PIXELS / windowWidth.value) continue;
    ticks.push([position, formatTick(secondsToNs(tickSeconds), interval, zone.value)]);
  }
  return ticks;
}
