/**
 * The ingester's in-memory index over a batch of recent log lines (rows). Through `RowGroup`, the
 * interface that stored indexes also have, a query can search the lines and read their fields
 * without decompressing chunks.
 *
 * These groups are merged often, so nothing is compressed, and each row lists its own words, field
 * values and identifier hashes. A search is one pass over such lists.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import {
  type Codes,
  type Column,
  type IndexAccess,
  type JsonShape,
  type LogfmtShape,
  type RowGroup,
  type RowMatch,
  type RowSet,
  type Shapes,
  type Timestamps,
  UNKNOWN,
} from "../../ports/chunk-index.ts";
import { rowsWithValue, unknownColumn } from "./column.ts";
import { MAX_SHORT_VALUE_BYTES } from "./column-builder.ts";
import { hashBytes, hashString } from "./hash.ts";
import { literalKeys, pairKey, SCHEMES } from "./id-keys.ts";
import { type ParsedLines, parsedLinesBytes } from "./line-parser.ts";
import { type RowLists, rowListsBytes, rowsWithItem, seekList, ZoneIndex } from "./row-lists.ts";
import { addRange, intersect, newBitmap, union } from "./row-set.ts";
import { NO_SHAPE_CODE } from "./shape-table.ts";
import { type AnyShape, expandShapes, type ParsedFields, parsedFieldsBytes } from "./shapes.ts";
import {
  findTermsContaining,
  hasMarker,
  type TermDictionary,
  TermIndex,
  type TermPostings,
} from "./term-index.ts";
import type { ParsedTerms } from "./term-index-builder.ts";
import { MARKERS } from "./terms.ts";

/**
 * The rule that recognizes long identifiers such as UUIDs. Short ones are not indexed in memory,
 * because a row would have too many.
 */
export const ID_SCHEME = SCHEMES[0]!;
/**
 * Stored instead of a line's identifier hashes if it has too many. Every search for an identifier
 * returns such lines.
 */
export const TOO_MANY_IDS = 0;

/** An estimate of the memory that a group's objects take besides their arrays. */
const GROUP_OVERHEAD_BYTES = 4096;

/** The normalized metadata names of a row. */
export interface MetadataShape {
  readonly fields: readonly { readonly name: string; readonly column: number }[];
}

export interface MemoryGroupData {
  readonly timestamps: Timestamps;
  readonly lengths: Codes;
  readonly lineBytes: number;
  readonly lines: ParsedLines;
  readonly metadata: ParsedFields<MetadataShape>;
  /** The hashes of each row's identifiers, and of its metadata pairs with long values. */
  readonly idKeys: RowLists;
}

export class MemoryGroup implements RowGroup {
  readonly rows: number;
  readonly data: MemoryGroupData;
  readonly #postings: MemoryPostings;
  readonly #termIndex: TermIndex;
  /** The rows whose metadata has no shape. They may have any pair. */
  readonly #irregularRows: RowSet;
  readonly #rowsWithTooManyIds: RowSet;
  #jsonShapes: Shapes<JsonShape> | undefined;
  #logfmtShapes: Shapes<LogfmtShape> | undefined;

  constructor(data: MemoryGroupData) {
    this.rows = data.lengths.length;
    this.data = data;
    this.#postings = new MemoryPostings(data.lines.terms);
    this.#termIndex = new TermIndex(this.#postings, (literal) => this.#searchIds(literal));
    this.#irregularRows = rowsWithoutShape(data.metadata.codes);
    this.#rowsWithTooManyIds = rowsWithItem(data.idKeys, TOO_MANY_IDS);
  }

  get memoryBytes(): number {
    const { timestamps, lengths, lines, metadata, idKeys } = this.data;
    const rowBytes = timestamps.offsets.byteLength + lengths.byteLength + rowListsBytes(idKeys);
    const zoneBytes = Int32Array.BYTES_PER_ELEMENT * lines.terms.ends.length;
    return (
      GROUP_OVERHEAD_BYTES +
      rowBytes +
      zoneBytes +
      parsedLinesBytes(lines) +
      parsedFieldsBytes(metadata)
    );
  }

  async timestamps(): Promise<Timestamps> {
    return this.data.timestamps;
  }

  async lengths(): Promise<Codes> {
    return this.data.lengths;
  }

  async metadataNames(): Promise<readonly string[] | undefined> {
    if (this.#irregularRows !== "none") return undefined;
    return this.data.metadata.fields.map(({ name }) => name);
  }

  async metadata(
    name: string,
    _access?: IndexAccess,
    rows?: Uint32Array,
  ): Promise<Column | undefined> {
    const { metadata } = this.data;
    const field = metadata.fields.findIndex((candidate) => candidate.name === name);
    const isRegular = this.#irregularRows === "none";
    if (field < 0 && isRegular) return undefined;
    return { ...gatherColumn(metadata, field, rows), hasExactPresence: isRegular };
  }

  async jsonShapes(): Promise<Shapes<JsonShape>> {
    const { json } = this.data.lines;
    this.#jsonShapes ??= expandShapes(json, json.codes);
    return this.#jsonShapes;
  }

  async logfmtShapes(): Promise<Shapes<LogfmtShape>> {
    const { logfmt } = this.data.lines;
    this.#logfmtShapes ??= expandShapes(logfmt, logfmt.codes);
    return this.#logfmtShapes;
  }

  async field(column: number, _access?: IndexAccess, rows?: Uint32Array): Promise<Column> {
    const { json, logfmt } = this.data.lines;
    for (const parsed of [json, logfmt]) {
      const field = parsed.fields.findIndex((candidate) => candidate.column === column);
      if (field >= 0) return { ...gatherColumn(parsed, field, rows), hasExactPresence: true };
    }
    return unknownColumn(this.rows);
  }

  searchLines(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    return this.#termIndex.search(literal, ignoreCase, access);
  }

  async searchMetadata(name: string, value: string): Promise<RowSet> {
    const bytes = utf8(value);
    if (bytes.length > MAX_SHORT_VALUE_BYTES) {
      const key = pairKey(hashString(name), hashBytes(toDataView(bytes), 0, bytes.length));
      return union(this.#irregularRows, this.#rowsWithAllKeys([key]));
    }
    const column = await this.metadata(name);
    return union(this.#irregularRows, column ? rowsWithValue(column, bytes) : "none");
  }

  escapedRows(): Promise<RowSet> {
    return this.#postings.rowsWithMarker(MARKERS.escaped);
  }

  #searchIds(literal: Uint8Array): RowSet | undefined {
    const rowsByToken = literalKeys(ID_SCHEME, literal).map((alternatives) =>
      alternatives.map((keys) => this.#rowsWithAllKeys(keys)).reduce(union),
    );
    if (rowsByToken.length === 0) return undefined;
    return union(this.#rowsWithTooManyIds, rowsByToken.reduce(intersect));
  }

  #rowsWithAllKeys(keys: readonly number[]): RowSet {
    let rows: RowSet = "all";
    for (const key of keys) {
      if (rows !== "none") rows = intersect(rows, rowsWithItem(this.data.idKeys, key >>> 0));
    }
    return rows;
  }
}

/** Finds the rows of terms by scanning the rows' lists of terms. */
class MemoryPostings implements TermPostings {
  readonly markers: number;
  readonly #rowTerms: RowLists;
  readonly #zones: ZoneIndex;
  readonly #dictionary: TermDictionary;

  constructor({ text, ends, rowTerms, markers }: ParsedTerms) {
    this.markers = markers;
    this.#rowTerms = rowTerms;
    this.#zones = new ZoneIndex(rowTerms, ends.length);
    this.#dictionary = { text, ends };
  }

  async rowsWithMarker(marker: number): Promise<RowSet> {
    return hasMarker(this, marker) ? rowsWithItem(this.#rowTerms, marker) : "none";
  }

  async rowsContaining(needle: Uint8Array, ignoreCase: boolean): Promise<RowSet> {
    const terms = findTermsContaining(this.#dictionary, needle, ignoreCase);
    return terms.length === 0 ? "none" : this.#zones.rowsWithAnyItem(terms);
  }

  rowsWithDroppedWord(): Promise<RowSet> {
    return this.rowsWithMarker(MARKERS.dropped);
  }
}

/**
 * Collects the value of one field from the given rows, or from all. A `field` of -1 is one that no
 * shape has.
 */
function gatherColumn(parsed: ParsedFields<AnyShape>, field: number, rows?: Uint32Array): Column {
  const { shapes, codes: shapeCodes, values, dictionaries } = parsed;
  // A shape starts with its variant, so the field in slot s has the row's value s - 1. The leading
  // -1 is the entry for NO_SHAPE_CODE.
  const slotByShape = Int32Array.from([-1, ...shapes.map((shape) => shape.indexOf(field, 1))]);
  const { items, counts } = values;
  const codes = new Uint16Array(shapeCodes.length);
  let start = 0;
  let nextRow = 0;
  const count = rows?.length ?? codes.length;
  for (let position = 0; position < count; position++) {
    const row = rows === undefined ? position : rows[position]!;
    if (row !== nextRow) start = seekList(values, nextRow, start, row);
    nextRow = row + 1;
    const shape = shapeCodes[row]!;
    const slot = slotByShape[shape]!;
    if (slot > 0) codes[row] = items[start + slot - 1]!;
    else if (shape === NO_SHAPE_CODE) codes[row] = UNKNOWN;
    start += counts[row]!;
  }
  // A missing field gets an empty dictionary.
  const { text, offsets } = dictionaries[field] ?? unknownColumn(0);
  return { codes, text, offsets };
}

function rowsWithoutShape(shapeCodes: Codes): RowSet {
  if (!shapeCodes.includes(NO_SHAPE_CODE)) return "none";
  const bitmap = newBitmap(shapeCodes.length);
  for (let row = 0; row < shapeCodes.length; row++)
    if (shapeCodes[row] === NO_SHAPE_CODE) addRange(bitmap, row, row + 1);
  return bitmap;
}
