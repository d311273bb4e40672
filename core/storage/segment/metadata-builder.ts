/**
 * Collects the structured metadata of one row group (the lines of consecutive chunks) of an index
 * segment. Each name-value pair is stored in its name's column if the size limits allow. Otherwise
 * its hash goes into the ID index, which maps hashes to blocks, so that it can still be searched.
 * Incoming names and values are "symbols": indexes into their chunk's string table.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { hashBytes, hashString } from "../../lib/bytes/hash.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { TextBuffer } from "../../lib/bytes/text-buffer.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { Block } from "../../model/block.ts";
import { ABSENT, type Column, UNKNOWN } from "../../ports/chunk-index.ts";
import { ColumnBuilder, NO_VALUE, VERBATIM } from "./column-builder.ts";
import type { IdIndexBuilder } from "./id-index-builder.ts";
import { hasLongId, pairKey } from "./id-keys.ts";

/** A metadata name beyond either limit gets no column in its row group. */
const MAX_NAMES = 512;
const MAX_NAME_LENGTH = 256;

const NOT_INTERNED = -2;

interface NameEntry {
  readonly column: ColumnBuilder | undefined;
  readonly hash: number;
}

export class MetadataBuilder {
  readonly columns = new Map<string, ColumnBuilder>();
  /** Whether every metadata name has a column. */
  isComplete = true;
  /** Whether every name without a column is already in the normalized form that queries use. */
  isOverflowNormalized = true;
  readonly #idIndex: IdIndexBuilder;
  readonly #buffer = new TextBuffer();
  /** The segment-wide block number of each row. */
  readonly #blockByRow = new IntList();
  #symbols: readonly string[] | undefined;
  /** Caches the column and hash of each name, indexed by symbol. */
  #symbolNames: (NameEntry | undefined)[] = [];
  /**
   * Caches the last pair in which each value occurred. Value symbol v has two slots from `2 * v`:
   * the name's symbol plus one (0 if empty), and the value's ID in that name's column.
   */
  #symbolValues = new Int32Array(0);

  /** For each column that rows were copied from, the value ID of each of its codes. */
  readonly #copiedIds = new Map<Column, Int32Array>();

  constructor(ids: IdIndexBuilder) {
    this.#idIndex = ids;
  }

  addBlock({ rows, metadata }: Block, blockNumber: number): void {
    const firstRow = this.#blockByRow.length;
    for (let row = 0; row < rows; row++) this.#blockByRow.push(blockNumber);
    if (metadata === undefined) return;
    const { symbols, pairStarts, pairs } = metadata;
    if (symbols !== this.#symbols) {
      this.#symbols = symbols;
      this.#symbolNames = new Array(symbols.length + 1).fill(undefined);
      this.#symbolValues = new Int32Array(2 * (symbols.length + 1));
    }
    for (let row = 0; row < rows; row++) {
      for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
        // Out-of-range symbols share one extra slot and are read as empty strings.
        const name = Math.min(pairs[2 * pair]!, symbols.length);
        const value = Math.min(pairs[2 * pair + 1]!, symbols.length);
        this.#addPair(symbols, firstRow + row, name, value);
      }
    }
  }

  /** Whether the names would all get a column. */
  hasRoomFor(names: Iterable<string>): boolean {
    let count = this.columns.size;
    for (const name of names) if (!this.columns.has(name)) count++;
    return count <= MAX_NAMES;
  }

  /**
   * Appends the rows [first, end) of another group's columns as one block. The ID index must get
   * that block's keys, which stand for its UNKNOWN values.
   */
  copyBlock(source: ReadonlyMap<string, Column>, first: number, end: number, block: number): void {
    const shift = this.#blockByRow.length - first;
    for (let row = first; row < end; row++) this.#blockByRow.push(block);
    for (const [name, column] of source) this.#copyColumn(name, column, first, end, shift);
  }

  #copyColumn(name: string, source: Column, first: number, end: number, shift: number): void {
    const { codes, firstRow = 0, text, offsets } = source;
    const endIndex = Math.min(codes.length, end - firstRow);
    let index = Math.max(0, first - firstRow);
    while (index < endIndex && codes[index] === ABSENT) index++;
    if (index >= endIndex) return;
    const column = this.columns.get(name) ?? this.#resolveName(name).column!;
    let idByCode = this.#copiedIds.get(source);
    if (idByCode === undefined) {
      idByCode = new Int32Array(offsets.length).fill(NOT_INTERNED);
      idByCode[UNKNOWN] = NO_VALUE;
      this.#copiedIds.set(source, idByCode);
    }
    column.hasExactPresence &&= source.hasExactPresence === true;
    for (; index < endIndex; index++) {
      const code = codes[index]!;
      if (code === ABSENT) continue;
      if (idByCode[code] === NOT_INTERNED) {
        const view = toDataView(text);
        idByCode[code] = column.values.intern(view, offsets[code]!, offsets[code + 1]!, VERBATIM);
      }
      column.add(firstRow + index + shift, idByCode[code]!);
    }
  }

  /**
   * Adds to the ID index the values that `keptIds` leaves out of a column, and those that have a
   * long ID. A search for one then needs no column to rule out a block.
   */
  indexValues(name: string, keptIds: Int32Array): void {
    const { rows, ids, values } = this.columns.get(name)!;
    const { bytes, offsets, hashes } = values;
    const isId = new Uint8Array(values.count);
    for (let id = 0; id < isId.length; id++)
      if (hasLongId(bytes, offsets[id]!, offsets[id + 1]!)) isId[id] = 1;
    if (!isId.includes(1) && !keptIds.includes(NO_VALUE)) return;
    const nameHash = hashString(name);
    for (let index = 0; index < keptIds.length; index++) {
      const id = ids.values[index]!;
      if (id === NO_VALUE || (id === keptIds[index] && isId[id] === 0)) continue;
      this.#addToIdIndex(nameHash, hashes[id]!, rows.values[index]!);
    }
  }

  #addPair(symbols: readonly string[], row: number, name: number, value: number): void {
    const { column, hash } = (this.#symbolNames[name] ??= this.#resolveName(symbols[name] ?? ""));
    const text = symbols[value] ?? "";
    if (column === undefined || this.#evictIfRepeated(column, hash, row)) {
      this.#addToIdIndex(hash, hashString(text, this.#buffer), row);
      return;
    }
    const cache = this.#symbolValues;
    if (cache[2 * value] === name + 1) {
      column.add(row, cache[2 * value + 1]!);
      return;
    }
    const size = this.#buffer.encode(text);
    const id = column.intern(this.#buffer.view, 0, size, VERBATIM);
    column.add(row, id);
    if (id === NO_VALUE) this.#addToIdIndex(hash, hashBytes(this.#buffer.view, 0, size), row);
    else {
      cache[2 * value] = name + 1;
      cache[2 * value + 1] = id;
    }
  }

  /**
   * Returns whether the row already has a value for this name. A column cannot hold two values for
   * a row, so the earlier one then moves to the ID index.
   */
  #evictIfRepeated(column: ColumnBuilder, nameHash: number, row: number): boolean {
    const { rows, ids, values } = column;
    const last = rows.length - 1;
    if (last < 0 || rows.values[last] !== row) return false;
    const earlier = ids.values[last]!;
    if (earlier !== NO_VALUE) this.#addToIdIndex(nameHash, values.hashes[earlier]!, row);
    ids.values[last] = NO_VALUE;
    column.hasExactPresence = false;
    return true;
  }

  #addToIdIndex(nameHash: number, valueHash: number, row: number): void {
    this.#idIndex.add(pairKey(nameHash, valueHash), this.#blockByRow.values[row]!);
  }

  #resolveName(name: string): NameEntry {
    const isAllowed =
      name !== "" && name.length <= MAX_NAME_LENGTH && this.columns.size < MAX_NAMES;
    if (isAllowed && !this.columns.has(name)) this.columns.set(name, new ColumnBuilder());
    const column = this.columns.get(name);
    if (column === undefined) {
      this.isComplete = false;
      this.isOverflowNormalized &&= name === "" || metadataName(name) === name;
    }
    return { column, hash: hashString(name, this.#buffer) };
  }
}
