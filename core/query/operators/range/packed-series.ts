/**
 * What a range aggregation has collected of many series, in a few columns: a hundred thousand series as so many
 * objects take seconds to cross to another thread, and that in one turn of it.
 *
 *     text       {app="a", id="1"}{app="a", id="2"}…      their keys; values of labels are parts of them
 *     states     panes and numbers of one series after the other
 */
import { quote } from "../../../golang/quote.ts";
import type { Label, Labels } from "../../../model/labels.ts";
import type { Accumulator } from "./accumulator.ts";
import { type States, StateWriter, type Stretch } from "./states.ts";

export interface PackedSeries {
  readonly count: number;
  readonly text: string;
  /** Names of labels, each once. */
  readonly names: readonly string[];
  /** Of each series where its key starts and ends in the text, and where its labels, panes and numbers end. */
  readonly series: Uint32Array;
  /** Of each label its name, and where its value starts and ends in the text. */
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
      // Escapes make a text longer; without them the value is there as it is.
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

/** Reads packed series one after the other. Its stretch is that of the last key that it gave. */
export class SeriesReader {
  readonly #packed: PackedSeries;
  readonly stretch: Stretch = { paneFrom: 0, paneEnd: 0, numberFrom: 0, numberEnd: 0 };
  #next = 0;
  #labelFrom = 0;
  #labelEnd = 0;

  constructor(packed: PackedSeries) {
    this.#packed = packed;
  }

  /** Undefined after the last. */
  next(): string | undefined {
    const { count, text, series } = this.#packed;
    if (this.#next === count) return undefined;
    const at = SERIES_WIDTH * this.#next++;
    const { stretch } = this;
    this.#labelFrom = this.#labelEnd;
    this.#labelEnd = series[at + 2]!;
    stretch.paneFrom = stretch.paneEnd;
    stretch.paneEnd = series[at + 3]!;
    stretch.numberFrom = stretch.numberEnd;
    stretch.numberEnd = series[at + 4]!;
    return text.slice(series[at]!, series[at + 1]!);
  }

  /** Of the same series. Made only when they are asked for: other parts may have brought them. */
  labels(): Labels {
    const { text, names, labels } = this.#packed;
    const own: Label[] = [];
    for (let at = this.#labelFrom; at < this.#labelEnd; at += LABEL_WIDTH) {
      own.push([names[labels[at]!]!, text.slice(labels[at + 1]!, labels[at + 2]!)]);
    }
    return own;
  }
}
