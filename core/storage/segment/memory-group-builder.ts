/**
 * Builds a `MemoryGroup`: the ingester's in-memory index over a batch of recent log lines (rows).
 * Lines are either parsed from text with `addBatch`, or taken from existing groups with `copyRows`,
 * which is how groups are merged. `finish` returns the result.
 */

import { toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { toLanes, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { Block } from "../../model/block.ts";
import { getOrInsert } from "../../model/maps.ts";
import type { Timestamps } from "../../ports/chunk-index.ts";
import { type PackedRows, unpackLines } from "../chunk/packed-rows.ts";
import { MAX_SHORT_VALUE_BYTES, VERBATIM } from "./column-builder.ts";
import { hashBytes, hashString } from "./hash.ts";
import { findRowKeys, pairKey } from "./id-keys.ts";
import { LIST_ITEMS } from "./line-kernel.ts";
import { LineParser, type Pause } from "./line-parser.ts";
import {
  ID_SCHEME,
  type MemoryGroupData,
  type MetadataShape,
  TOO_MANY_IDS,
} from "./memory-group.ts";
import { MAX_NAME_LENGTH, MAX_NAMES } from "./metadata-builder.ts";
import { listStart, packRowLists, type RowCopier, toCodes } from "./row-lists.ts";
import { FieldColumns, NO_SHAPE, type ParsedFields, ShapesBuilder } from "./shapes.ts";

/**
 * The most rows in a group. The numbers of a field's distinct values must fit in 16 bits, and the
 * limit is lower still because a builder takes several times the memory of its result.
 */
export const MAX_ROWS = 40_000;
/** Bounds the builder's memory when lines are long. */
export const MAX_LINE_BYTES = 16 << 20;
/** Rows may be this far (24 days) from the first one, so that their distances fit in 32 bits. */
export const MAX_DISTANCE_MS = 2 ** 31 - 1;
/**
 * Identifiers such as UUIDs are indexed as hashes (keys). A line may have this many keys on top of
 * the number that its size allows.
 */
const KEY_ALLOWANCE = 24;
/** The line bytes that are parsed, and the rows that are copied, between two pauses. */
const PARSE_STEP_BYTES = 32 << 10;
const COPY_STEP_ROWS = 1024;

export class MemoryGroupBuilder {
  readonly #pause: Pause;
  readonly #lines = new LineParser();
  readonly #lengths = new IntList();
  /** The time of the first row in Unix milliseconds, and each row's signed distance from it. */
  #originMs: number | undefined;
  readonly #distancesMs = new IntList();
  /** The ID keys of all rows, concatenated, and the position at which each row's keys end. */
  readonly #keys = new IntList();
  readonly #keyEnds = new IntList();
  readonly #metadata = new MetadataShapes(this.#keys);
  readonly #metadataCopiers = new Map<MemoryGroupData, RowCopier>();
  #lineBytes = 0;

  constructor(pause: Pause) {
    this.#pause = pause;
  }

  get rows(): number {
    return this.#lengths.length;
  }

  get #isFull(): boolean {
    return this.rows === MAX_ROWS || this.#lineBytes >= MAX_LINE_BYTES;
  }

  /** Parses as many rows of a non-empty batch as fit, and returns their number. */
  async addBatch(batch: PackedRows): Promise<number> {
    const block = unpackLines(batch);
    const lanes = toLanes(block.times);
    let row = 0;
    while (row < block.rows && !this.#isFull && !this.#lines.terms.isFull) {
      const first = row;
      const stepEndBytes = this.#lineBytes + PARSE_STEP_BYTES;
      for (; row < block.rows && this.#lineBytes < stepEndBytes && !this.#isFull; row++) {
        const timeMs = toMsCeil(lanes[2 * row]!, lanes[2 * row + 1]! | 0);
        this.#addRow(timeMs, block.ends[row]! - block.starts[row]!);
      }
      this.#addKeysAndMetadata(block, first, row);
      this.#lines.parseRows(block, first, row);
      await this.#pause();
    }
    return row;
  }

  /** Copies the rows [first, end) of another group. They must fit. */
  async copyRows(source: MemoryGroupData, first: number, end: number): Promise<void> {
    const copyMetadata = getOrInsert(this.#metadataCopiers, source, () =>
      this.#metadata.createCopier(source.metadata),
    );
    for (let row = first; row < end; row += COPY_STEP_ROWS) {
      const stepEnd = Math.min(end, row + COPY_STEP_ROWS);
      this.#copyTimesAndKeys(source, row, stepEnd);
      this.#lines.copyRows(source.lines, row, stepEnd);
      copyMetadata(row, stepEnd);
      await this.#pause();
    }
  }

  /** Returns the group, which must have at least one row. */
  async finish(): Promise<MemoryGroupData> {
    const lines = await this.#lines.pack(this.#lineBytes, this.#pause);
    await this.#pause();
    const group = {
      timestamps: toTimestamps(this.#originMs!, this.#distancesMs.view()),
      lengths: toCodes(this.#lengths.view()),
      lineBytes: this.#lineBytes,
      lines,
      metadata: this.#metadata.shapes.pack(),
      idKeys: packRowLists(new Uint32Array(this.#keys.view()), this.#keyEnds.view()),
    };
    for (const list of [this.#lengths, this.#distancesMs, this.#keys, this.#keyEnds])
      list.release();
    return group;
  }

  #addRow(timeMs: number, lineBytes: number): void {
    this.#originMs ??= timeMs;
    this.#distancesMs.push((timeMs - this.#originMs) | 0);
    this.#lengths.push(lineBytes);
    this.#lineBytes += lineBytes;
  }

  #copyTimesAndKeys(source: MemoryGroupData, first: number, end: number): void {
    const { timestamps, lengths, idKeys } = source;
    let position = listStart(idKeys, first);
    for (let row = first; row < end; row++) {
      this.#addRow(timestamps.baseMs + timestamps.offsets[row]!, lengths[row]!);
      const listEnd = position + idKeys.counts[row]!;
      while (position < listEnd) this.#keys.push(idKeys.items[position++]! | 0);
      this.#keyEnds.push(this.#keys.length);
    }
  }

  #addKeysAndMetadata(block: Block, first: number, end: number): void {
    const cursor = new ByteCursor(block.text);
    const view = toDataView(block.text);
    let row = first;
    while (row < end) {
      const { rows, words, firstList } = findRowKeys(ID_SCHEME, block, row, end);
      const batchEnd = row + rows;
      for (let list = firstList; row < batchEnd; row++, list = words[list]!) {
        this.#addLineKeys(words, list, block.ends[row]! - block.starts[row]!);
        cursor.offset = block.ends[row]!;
        this.#metadata.addRow(cursor, view);
        this.#keyEnds.push(this.#keys.length);
      }
    }
  }

  #addLineKeys(words: Int32Array, list: number, lineBytes: number): void {
    const start = list + LIST_ITEMS;
    const end = words[list]!;
    if (end - start > KEY_ALLOWANCE + lineBytes / ID_SCHEME.bytesPerKey) {
      this.#keys.push(TOO_MANY_IDS);
      return;
    }
    for (let position = start; position < end; position++) this.#keys.push(words[position]!);
  }
}

/** The callbacks of a typed array's methods are not inlined, so this uses loops. */
function toTimestamps(originMs: number, distancesMs: Int32Array): Timestamps {
  const offsets = new Uint32Array(distancesMs.length);
  let earliestMs = 0;
  for (let row = 0; row < offsets.length; row++)
    earliestMs = Math.min(earliestMs, distancesMs[row]!);
  for (let row = 0; row < offsets.length; row++) offsets[row] = distancesMs[row]! - earliestMs;
  return { baseMs: originMs + earliestMs, offsets };
}

/** Metadata has only one variant of shape. */
const VALID = 0;

interface MetadataField {
  readonly number: number;
  readonly nameHash: number;
  /** The last row that had this name, which detects duplicates. */
  lastRow: number;
}

/**
 * Records structured metadata like the fields of a parser: a row's shape is its list of names. A
 * row has no shape if it repeats a name or exceeds a limit.
 */
class MetadataShapes {
  readonly #columns = new FieldColumns();
  readonly shapes = new ShapesBuilder<MetadataShape>(this.#columns, [{}]);
  readonly #idKeys: IntList;
  /** The fields by normalized name, and by each name as the chunks spell it. */
  readonly #byName = new Map<string, MetadataField>();
  readonly #bySpelling = new Map<string, MetadataField>();

  /** Each pair with a long value is also added to `idKeys`, since its column may drop it. */
  constructor(idKeys: IntList) {
    this.#idKeys = idKeys;
  }

  /** Adds the packed pairs at the cursor. `view` has the same bytes. */
  addRow(cursor: ByteCursor, view: DataView): void {
    this.shapes.endRow(this.#addPairs(cursor, view), view);
  }

  createCopier(source: ParsedFields<MetadataShape>): RowCopier {
    return this.shapes.createCopier(source, ({ name }) => this.#internName(name)?.number ?? -1);
  }

  #addPairs(cursor: ByteCursor, view: DataView): number {
    for (let left = cursor.uvarint(); left > 0; left--) {
      const nameSize = cursor.uvarint();
      const spelling = sharedTextCache.read(cursor.bytes, cursor.offset, cursor.offset + nameSize);
      cursor.skip(nameSize);
      const field = this.#bySpelling.get(spelling) ?? this.#internSpelling(spelling);
      if (field === undefined || field.lastRow === this.shapes.row) return NO_SHAPE;
      field.lastRow = this.shapes.row;
      const size = cursor.uvarint();
      const start = cursor.offset | 0;
      const end = (start + size) | 0;
      cursor.offset = end;
      if (size > MAX_SHORT_VALUE_BYTES)
        this.#idKeys.push(pairKey(field.nameHash, hashBytes(view, start, end)));
      if (!this.shapes.addField(field.number, start, end, VERBATIM)) return NO_SHAPE;
    }
    return VALID;
  }

  #internSpelling(spelling: string): MetadataField | undefined {
    if (spelling === "" || spelling.length > MAX_NAME_LENGTH) return undefined;
    const field = this.#internName(metadataName(spelling));
    if (field !== undefined) this.#bySpelling.set(spelling, field);
    return field;
  }

  #internName(name: string): MetadataField | undefined {
    if (this.#byName.size === MAX_NAMES) return this.#byName.get(name);
    return getOrInsert(this.#byName, name, () => ({
      number: this.shapes.defineField({ name, column: this.#columns.create(name) }),
      nameHash: hashString(name),
      lastRow: -1,
    }));
  }
}
