/**
 * The labels of many streams in two buffers. Each distinct pair is written once, and a stream is a
 * list of the offsets of its pairs. A reader decodes only the pairs that it asks for.
 */

import type { StreamId } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { joinRecords } from "../../model/records.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { fromUtf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";

export interface EncodedLabelTable {
  readonly names: readonly string[];
  /** For each pair: the position of its name, and the size and text of its value. Numbers are varints. */
  readonly pairs: Uint8Array;
  /** For each stream: the number of its pairs, and their offsets. Numbers are little-endian u32. */
  readonly lists: Uint8Array;
}

/** Pairs are recognized by identity, since the series of an index file share them. */
export function encodeLabelTable(sets: readonly Labels[]): EncodedLabelTable {
  const names = new Map<string, number>();
  const offsets = new Map<Label, number>();
  const pairs = new ByteWriter();
  const lists = new Uint32Array(sets.reduce((sum, { length }) => sum + 1 + length, 0));
  let position = 0;
  for (const labels of sets) {
    lists[position++] = labels.length;
    for (let index = 0; index < labels.length; index++) {
      const label = labels[index]!;
      let offset = offsets.get(label);
      if (offset === undefined) {
        offset = pairs.size;
        offsets.set(label, offset);
        pairs.uvarint(names.getOrInsertComputed(label[0], () => names.size));
        pairs.string(label[1]);
      }
      lists[position++] = offset;
    }
  }
  return { names: [...names.keys()], pairs: pairs.view(), lists: new Uint8Array(lists.buffer) };
}

export class LabelTable {
  readonly #names: readonly string[];
  readonly #cursor: ByteCursor;
  readonly #lists: Uint32Array;
  readonly #decoded = new Map<number, Label>();
  #nextList = 0;

  /** It copies the buffers, which may be views of a larger message. Throws Corrupt. */
  constructor({ names, pairs, lists }: EncodedLabelTable) {
    this.#names = names;
    this.#cursor = new ByteCursor(new Uint8Array(pairs));
    this.#lists = new Uint32Array(joinRecords([lists], Uint32Array.BYTES_PER_ELEMENT));
  }

  get hasNext(): boolean {
    return this.#nextList < this.#lists.length;
  }

  /** Returns the next stream of the table. Throws Corrupt. */
  nextStream(fingerprint: bigint): StreamId {
    const start = this.#nextList;
    this.#nextList += 1 + this.#lists[start]!;
    if (!(this.#nextList <= this.#lists.length))
      throw new Corrupt("a table of labels is cut short");
    return new TableStream(this, start, fingerprint);
  }

  /** Returns the pairs of the list at `start`: all, or those with one of the names. */
  read(start: number, names?: ReadonlySet<string>): Labels {
    const cursor = this.#cursor;
    const labels: Label[] = [];
    const end = start + 1 + this.#lists[start]!;
    for (let position = start + 1; position < end && labels.length !== names?.size; position++) {
      const offset = this.#lists[position]!;
      cursor.offset = offset;
      const name = this.#names[cursor.uvarint()];
      if (name === undefined) throw new Corrupt("a table of labels has a pair without a name");
      if (names !== undefined && !names.has(name)) continue;
      let label = this.#decoded.get(offset);
      if (label === undefined) {
        label = [name, fromUtf8(cursor.take(cursor.uvarint()))];
        this.#decoded.set(offset, label);
      }
      labels.push(label);
    }
    return labels;
  }
}

/** A copy of its own properties has no labels. */
class TableStream implements StreamId {
  readonly fingerprint: bigint;
  readonly #table: LabelTable;
  readonly #start: number;
  #labels: Labels | undefined;

  constructor(table: LabelTable, start: number, fingerprint: bigint) {
    this.fingerprint = fingerprint;
    this.#table = table;
    this.#start = start;
  }

  get labels(): Labels {
    this.#labels ??= this.#table.read(this.#start);
    return this.#labels;
  }

  pickLabels(names: ReadonlySet<string>): Labels {
    return this.#labels ?? this.#table.read(this.#start, names);
  }
}
