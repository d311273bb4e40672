/**
 * The chunks of one tenant in one index upload. Every pass of every query searches all of them, so
 * what it tests is kept in columns: following the labels of each chunk would take ten times as long.
 */

import { labelValue } from "../../../lib/labels/labels.ts";
import type { CompiledMatcher } from "../../../lib/labels/matcher.ts";
import { hashLabels32, isInPass } from "../../../lib/labels/stream-pass.ts";
import { FlushedChunks } from "../../../model/flushed-chunks.ts";
import type { Labels } from "../../../model/labels.ts";
import type { StreamPass } from "../../../ports/log-source.ts";
import type { Window } from "../../tsdb/chunk-list.ts";
import type { IndexEntry } from "../sink.ts";

export interface UploadedSelect extends Window {
  readonly matchers: readonly CompiledMatcher[];
  readonly pass: StreamPass | undefined;
}

/** The distinct values of a label, and the position of each chunk's value among them. */
interface LabelColumn {
  readonly values: readonly string[];
  readonly codes: Uint32Array;
}

const MAX_COLUMNS = 6;
/** The memory of a chunk with all columns. It shares its labels with its stream. */
export const UPLOADED_CHUNK_BYTES = 100;

export class UploadedList {
  readonly chunks: FlushedChunks;
  readonly labels: readonly Labels[];
  readonly #hashes: Int32Array;
  /** By label name, the oldest first. */
  readonly #columns = new Map<string, LabelColumn>();

  constructor(entries: readonly IndexEntry[]) {
    this.chunks = FlushedChunks.from(entries);
    this.labels = entries.map(({ labels }) => labels);
    this.#hashes = Int32Array.from(entries, hashLabels32);
  }

  /** Returns the ascending positions of the matching chunks. The window includes its end. */
  find({ matchers, pass, fromMs, throughMs }: UploadedSelect): number[] {
    const { chunks } = this;
    let positions: number[] = [];
    for (let position = 0; position < chunks.length; position++) {
      if (chunks.fromMs(position) > throughMs || chunks.throughMs(position) < fromMs) continue;
      if (isInPass(this.#hashes[position]!, pass)) positions.push(position);
    }
    for (const { name, test } of matchers) {
      if (positions.length === 0) break;
      const { values, codes } = this.#getColumn(name);
      const results = new Array<boolean | undefined>(values.length);
      positions = positions.filter((at) => (results[codes[at]!] ??= test(values[codes[at]!]!)));
    }
    return positions;
  }

  #getColumn(name: string): LabelColumn {
    let column = this.#columns.get(name);
    if (column !== undefined) return column;
    const numbers = new Map<string, number>();
    const codes = Uint32Array.from(this.labels, (labels) =>
      numbers.getOrInsert(labelValue(labels, name), numbers.size),
    );
    column = { values: [...numbers.keys()], codes };
    if (this.#columns.size === MAX_COLUMNS)
      this.#columns.delete(this.#columns.keys().next().value!);
    this.#columns.set(name, column);
    return column;
  }
}
