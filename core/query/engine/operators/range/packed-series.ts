/**
 * The partial state of a range aggregation in columnar form. Cloning 100,000 series as objects to
 * another thread would block it for seconds.
 *
 * `text` concatenates the series keys, such as `{app="a", id="1"}`, and label values are slices of
 * it. `states` concatenates the panes and numbers of all series.
 */
import { quote } from "../../../../lib/go/quote.ts";
import type { Label, Labels } from "../../../../model/labels.ts";
import type { Accumulator, States } from "./accumulator.ts";
import { StateWriter } from "./accumulator.ts";

export interface PackedSeries {
  readonly count: number;
  readonly text: string;
  /** Names of labels, each once. */
  readonly names: readonly string[];
  /**
   * For each series: the start and end of its key in `text`, and the ends of its labels, panes and
   * numbers.
   */
  readonly series: Uint32Array;
  /** For each label: the index of its name, and the start and end of its value in `text`. */
  readonly labels: Uint32Array;
  readonly states: States;
}

const SERIES_WIDTH = 5;
const LABEL_WIDTH = 3;

/** Keys are the labels as they are printed. */
export function packSeries(
  all: ReadonlyMap<string, { labels: Labels; accumulator: Accumulator }>,
): PackedSeries {
  const texts: string[] = [];
  const names = new Map<string, number>();
  const series = new Uint32Array(SERIES_WIDTH * all.size);
  const columns: number[] = [];
  const states = new StateWriter();
  let size = 0;
  const add = (text: string) => {
    texts.push(text);
    size += text.length;
    return size - text.length;
  };
  let index = 0;
  for (const [key, { labels, accumulator }] of all) {
    const start = add(key);
    const end = size;
    let at = start + "{".length;
    for (const [name, value] of labels) {
      const quoted = quote(value).length;
      const inKey = at + name.length + '="'.length;
      // A value without escapes appears verbatim in the key.
      const from = quoted === value.length + 2 ? inKey : add(value);
      at += name.length + "=".length + quoted + ", ".length;
      if (!names.has(name)) names.set(name, names.size);
      columns.push(names.get(name)!, from, from + value.length);
    }
    accumulator.write(states);
    const { paneCount, numberCount } = states;
    series.set([start, end, columns.length, paneCount, numberCount], SERIES_WIDTH * index++);
  }
  return {
    count: index,
    text: texts.join(""),
    names: [...names.keys()],
    series,
    labels: Uint32Array.from(columns),
    states: states.take(),
  };
}

/** Whether the count and the offsets, which bound the loops of a merge, agree with the columns. */
export function isConsistent({ count, series, labels, states }: PackedSeries): boolean {
  const columns = [labels, states.panes, states.numbers];
  if (![series, ...columns].every((column) => ArrayBuffer.isView(column))) return false;
  if (!Number.isInteger(count) || series.length !== SERIES_WIDTH * count) return false;
  return columns.every((column, index) => {
    let end = 0;
    // The ends in these columns follow the two bounds of the key.
    for (let at = 2 + index; at < series.length; at += SERIES_WIDTH) {
      if (!(series[at]! >= end)) return false;
      end = series[at]!;
    }
    return end === column.length;
  });
}

/** The labels are decoded on demand, because another part may have brought the series already. */
export function unpackSeries({ text, names, series, labels }: PackedSeries, index: number) {
  const end = (field: number) => series[SERIES_WIDTH * index + field]!;
  const start = (field: number) => (index === 0 ? 0 : end(field - SERIES_WIDTH));
  return {
    key: text.slice(end(0), end(1)),
    stretch: { paneFrom: start(3), paneEnd: end(3), numberFrom: start(4), numberEnd: end(4) },
    labels(): Labels {
      const own: Label[] = [];
      for (let at = start(2); at < end(2); at += LABEL_WIDTH)
        own.push([names[labels[at]!]!, text.slice(labels[at + 1]!, labels[at + 2]!)]);
      return own;
    },
  };
}
