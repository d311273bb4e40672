/**
 * Serializes the partial state of a range aggregation as a few flat arrays, because cloning 100,000
 * series as objects to another thread would block it for seconds.
 *
 * `text` concatenates the series keys, such as `{app="a", id="1"}`, and label values are stored as
 * offsets into it. `states` concatenates the accumulated state of all series in two arrays: `panes`
 * (the IDs of time buckets) and `numbers` (the accumulated values).
 */
import { quote } from "../../../../lib/go/quote.ts";
import type { Label, Labels } from "../../../../model/labels.ts";
import type { SampleSink, States } from "./accumulator.ts";
import { StateWriter } from "./accumulator.ts";

export interface PackedSeries {
  readonly count: number;
  readonly text: string;
  /** The distinct label names. */
  readonly names: readonly string[];
  /** One record per series, with the fields listed below. */
  readonly series: Uint32Array;
  /** For each label: the index of its name, and the start and end of its value in `text`. */
  readonly labels: Uint32Array;
  readonly states: States;
}

const FIELDS_PER_SERIES = 5;
/** The bounds of the series' key in `text`. */
const KEY_START_FIELD = 0;
const KEY_END_FIELD = 1;
/** Where the series ends in `labels`, `states.panes` and `states.numbers`. The next starts there. */
const LABEL_END_FIELD = 2;
const PANE_END_FIELD = 3;
const NUMBER_END_FIELD = 4;
const FIELDS_PER_LABEL = 3;

/** Packs the series of a map whose keys are their printed labels. */
export function packSeries(
  seriesByKey: ReadonlyMap<string, { labels: Labels; accumulator: SampleSink }>,
): PackedSeries {
  const texts: string[] = [];
  const names = new Map<string, number>();
  const series = new Uint32Array(FIELDS_PER_SERIES * seriesByKey.size);
  const labelFields: number[] = [];
  const states = new StateWriter();
  let size = 0;
  // Appends to the text, and returns the offset at which the new part starts.
  const appendText = (text: string) => {
    texts.push(text);
    size += text.length;
    return size - text.length;
  };
  let index = 0;
  for (const [key, { labels, accumulator }] of seriesByKey) {
    const start = appendText(key);
    const end = size;
    let offset = start + "{".length;
    for (const [name, value] of labels) {
      const quotedLength = quote(value).length;
      const offsetInKey = offset + name.length + '="'.length;
      // If quoting adds only the two quotes, the value appears verbatim in the key. Otherwise it is
      // stored separately.
      const valueStart = quotedLength === value.length + 2 ? offsetInKey : appendText(value);
      offset += name.length + "=".length + quotedLength + ", ".length;
      labelFields.push(names.getOrInsert(name, names.size), valueStart, valueStart + value.length);
    }
    accumulator.write(states);
    const { paneCount, numberCount } = states;
    series.set(
      [start, end, labelFields.length, paneCount, numberCount],
      FIELDS_PER_SERIES * index++,
    );
  }
  return {
    count: index,
    text: texts.join(""),
    names: [...names.keys()],
    series,
    labels: Uint32Array.from(labelFields),
    states: states.take(),
  };
}

/**
 * Validates data from another process: the count and the offsets must agree with the array lengths.
 */
export function isConsistent({ count, series, labels, states }: PackedSeries): boolean {
  const columns = [labels, states.panes, states.numbers];
  if (![series, ...columns].every((column) => ArrayBuffer.isView(column))) return false;
  if (!Number.isInteger(count) || series.length !== FIELDS_PER_SERIES * count) return false;
  // The columns are in the order of their end fields. Each column's ends must never decrease, and
  // must finish at its length.
  return columns.every((column, index) => {
    let end = 0;
    for (
      let offset = LABEL_END_FIELD + index;
      offset < series.length;
      offset += FIELDS_PER_SERIES
    ) {
      if (!(series[offset]! >= end)) return false;
      end = series[offset]!;
    }
    return end === column.length;
  });
}

/**
 * Reads one series. Its labels are decoded lazily, because the caller may already know the series
 * from another partial result.
 */
export function unpackSeries({ text, names, series, labels }: PackedSeries, index: number) {
  const readField = (field: number) => series[FIELDS_PER_SERIES * index + field]!;
  const readPreviousEnd = (field: number) =>
    index === 0 ? 0 : readField(field - FIELDS_PER_SERIES);
  return {
    key: text.slice(readField(KEY_START_FIELD), readField(KEY_END_FIELD)),
    stateRange: {
      paneFrom: readPreviousEnd(PANE_END_FIELD),
      paneEnd: readField(PANE_END_FIELD),
      numberFrom: readPreviousEnd(NUMBER_END_FIELD),
      numberEnd: readField(NUMBER_END_FIELD),
    },
    labels(): Labels {
      const decoded: Label[] = [];
      const end = readField(LABEL_END_FIELD);
      for (let offset = readPreviousEnd(LABEL_END_FIELD); offset < end; offset += FIELDS_PER_LABEL)
        decoded.push([
          names[labels[offset]!]!,
          text.slice(labels[offset + 1]!, labels[offset + 2]!),
        ]);
      return decoded;
    },
  };
}

/** Estimates the memory that the packed series take. */
export function packedBytes({ text, series, labels, states }: PackedSeries): number {
  const arrays = [series, labels, states.panes, states.numbers];
  return arrays.reduce((sum, array) => sum + array.byteLength, 2 * text.length);
}

/** Selects the panes [first, end), and renumbers them by adding `shift`. */
export interface PaneShift {
  readonly first: number;
  readonly end: number;
  readonly shift: number;
}

/**
 * Returns a copy with only the selected panes, in which some series may have none. Every pane must
 * have the same count of numbers, as in folds and quantiles.
 */
export function shiftPanes(packed: PackedSeries, { first, end, shift }: PaneShift): PackedSeries {
  const series = packed.series.slice();
  const panes = packed.states.panes.slice();
  const numbers = packed.states.numbers.slice();
  const stateSize = numbers.length / Math.max(1, panes.length);
  let source = 0;
  let kept = 0;
  for (let offset = 0; offset < series.length; offset += FIELDS_PER_SERIES) {
    for (; source < series[offset + PANE_END_FIELD]!; source++) {
      if (panes[source]! < first || panes[source]! >= end) continue;
      for (let index = 0; index < stateSize; index++)
        numbers[kept * stateSize + index] = numbers[source * stateSize + index]!;
      panes[kept++] = panes[source]! + shift;
    }
    series[offset + PANE_END_FIELD] = kept;
    series[offset + NUMBER_END_FIELD] = kept * stateSize;
  }
  const states = { panes: panes.subarray(0, kept), numbers: numbers.subarray(0, kept * stateSize) };
  return { ...packed, series, states };
}
