/**
 * The ingester's in-memory index over a batch of recent log lines (rows). Through `RowGroup`, the
 * interface that stored indexes also have, a query can search the lines and read their fields
 * without decompressing chunks.
 *
 * These groups are merged often, so nothing is compressed, and each row lists its own words, field
 * values and identifier hashes. A search is one pass over such lists. A group can be spilled to a file,
 * from which each call then reads the sections that it needs.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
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
import type { SpillFile } from "../../ports/spill-file.ts";
import { rowsWithValue, unknownColumn } from "./column.ts";
import { MAX_SHORT_VALUE_BYTES, type ValueDictionary } from "./column-builder.ts";
import { hashBytes, hashString } from "./hash.ts";
import { literalKeys, pairKey, SCHEMES } from "./id-keys.ts";
import { type ParsedLines, parsedLinesBytes } from "./line-parser.ts";
import { type RowLists, rowListsBytes, rowsWithItem, seekList, ZoneIndex } from "./row-lists.ts";
import { addRange, intersect, newBitmap, union } from "./row-set.ts";
import { NO_SHAPE_CODE } from "./shape-table.ts";
import { type AnyShape, expandShapes, type ParsedFields, parsedFieldsBytes } from "./shapes.ts";
import { SpillableSections, type SpillTarget } from "./spillable-sections.ts";
import {
  findTermsContaining,
  hasMarker,
  type TermDictionary,
  TermIndex,
  type TermPostings,
} from "./term-index.ts";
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

/** The numbers of the first sections. Those of the metadata, JSON and logfmt fields follow. */
const SECTION = {
  timestamps: 0,
  lengths: 1,
  idKeys: 2,
  terms: 3,
  rowTerms: 4,
  zones: 5,
  otherLineData: 6,
} as const;
/** The sections of one kind of fields, counted from its first. Each field has one dictionary. */
const FIELD_SECTION = { layout: 0, values: 1, firstDictionary: 2 } as const;

type FieldLayout<Shape extends AnyShape> = Omit<ParsedFields<Shape>, "values" | "dictionaries">;

/** Bounds the sections that one query has loaded, however many groups it searches at once. */
const CONCURRENT_READS = 2;
const readLimits = new WeakMap<IndexAccess, Semaphore>();
/** What is derived from a section lives as long as that section is in memory. */
const expandedShapes = new WeakMap<object, Shapes<unknown>>();
const termDictionaries = new WeakMap<object, TermDictionary>();

export class MemoryGroup implements RowGroup {
  readonly rows: number;
  readonly lineBytes: number;
  /** The memory of the result of `load`. */
  readonly dataBytes: number;
  /** Undefined once the group is spilled. */
  data: MemoryGroupData | undefined;
  readonly #sections: SpillableSections;
  readonly #firstSection: Readonly<Record<"metadata" | "json" | "logfmt", number>>;
  readonly #metadataNames: readonly string[];
  readonly #postings: MemoryPostings;
  readonly #termIndex: TermIndex;
  /** The rows whose metadata has no shape. They may have any pair. */
  readonly #irregularRows: RowSet;
  readonly #rowsWithTooManyIds: RowSet;

  constructor(data: MemoryGroupData) {
    this.rows = data.lengths.length;
    this.lineBytes = data.lineBytes;
    this.dataBytes = measureData(data);
    this.data = data;
    const { sections, firstSection } = splitIntoSections(data);
    this.#sections = new SpillableSections(sections);
    this.#firstSection = firstSection;
    this.#metadataNames = data.metadata.fields.map(({ name }) => name);
    this.#postings = new MemoryPostings(data.lines.terms.markers, this.#sections);
    this.#termIndex = new TermIndex(this.#postings, this.#searchIds.bind(this));
    this.#irregularRows = rowsWithoutShape(data.metadata.codes);
    this.#rowsWithTooManyIds = rowsWithItem(data.idKeys, TOO_MANY_IDS);
  }

  get memoryBytes(): number {
    return GROUP_OVERHEAD_BYTES + (this.data ? this.dataBytes : this.#sections.directoryBytes);
  }

  /** Moves the data to a file, and returns that file. */
  async spill<File extends SpillFile>(target: SpillTarget<File>): Promise<File> {
    const file = await this.#sections.spill(target);
    this.data = undefined;
    return file;
  }

  /** Returns the data. That of a spilled group is read anew by every call. */
  async load(): Promise<MemoryGroupData> {
    if (this.data !== undefined) return this.data;
    const sections = await this.#sections.getAll();
    const { metadata, json, logfmt } = this.#firstSection;
    const joinFields = (first: number, end: number) => ({
      ...(sections[first + FIELD_SECTION.layout] as object),
      values: sections[first + FIELD_SECTION.values],
      dictionaries: sections.slice(first + FIELD_SECTION.firstDictionary, end),
    });
    return {
      timestamps: sections[SECTION.timestamps],
      lengths: sections[SECTION.lengths],
      lineBytes: this.lineBytes,
      idKeys: sections[SECTION.idKeys],
      metadata: joinFields(metadata, json),
      lines: {
        ...(sections[SECTION.otherLineData] as object),
        terms: { ...(sections[SECTION.terms] as object), rowTerms: sections[SECTION.rowTerms] },
        json: joinFields(json, logfmt),
        logfmt: joinFields(logfmt, sections.length),
      },
    } as unknown as MemoryGroupData;
  }

  async timestamps(): Promise<Timestamps> {
    return await this.#sections.get<Timestamps>(SECTION.timestamps);
  }

  async lengths(): Promise<Codes> {
    return await this.#sections.get<Codes>(SECTION.lengths);
  }

  async metadataNames(): Promise<readonly string[] | undefined> {
    return this.#irregularRows === "none" ? this.#metadataNames : undefined;
  }

  async metadata(
    name: string,
    access?: IndexAccess,
    rows?: Uint32Array,
  ): Promise<Column | undefined> {
    const field = this.#metadataNames.indexOf(name);
    const isRegular = this.#irregularRows === "none";
    if (field < 0 && isRegular) return undefined;
    const column = await this.#readColumn(this.#firstSection.metadata, field, access, rows);
    return { ...column, hasExactPresence: isRegular };
  }

  jsonShapes(): Promise<Shapes<JsonShape>> {
    return this.#readShapes(this.#firstSection.json);
  }

  logfmtShapes(): Promise<Shapes<LogfmtShape>> {
    return this.#readShapes(this.#firstSection.logfmt);
  }

  async field(column: number, access?: IndexAccess, rows?: Uint32Array): Promise<Column> {
    for (const first of [this.#firstSection.json, this.#firstSection.logfmt]) {
      const { fields } = await this.#readLayout(first);
      const field = fields.findIndex((candidate) => candidate.column === column);
      if (field >= 0)
        return { ...(await this.#readColumn(first, field, access, rows)), hasExactPresence: true };
    }
    return unknownColumn(this.rows);
  }

  searchLines(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    return this.#limitReads(access, () => this.#termIndex.search(literal, ignoreCase, access));
  }

  async searchMetadata(name: string, value: string, access?: IndexAccess): Promise<RowSet> {
    const bytes = utf8(value);
    if (bytes.length > MAX_SHORT_VALUE_BYTES) {
      const key = pairKey(hashString(name), hashBytes(toDataView(bytes), 0, bytes.length));
      const search = async () => rowsWithAllKeys(await this.#readIdKeys(), [key]);
      return union(this.#irregularRows, await this.#limitReads(access, search));
    }
    const column = await this.metadata(name, access);
    return union(this.#irregularRows, column ? rowsWithValue(column, bytes) : "none");
  }

  escapedRows(access?: IndexAccess): Promise<RowSet> {
    return this.#limitReads(access, () => this.#postings.rowsWithMarker(MARKERS.escaped));
  }

  #limitReads<T>(access: IndexAccess | undefined, read: () => Promise<T>): Promise<T> {
    if (this.data !== undefined || access === undefined) return read();
    const limit = readLimits.get(access) ?? new Semaphore(CONCURRENT_READS);
    readLimits.set(access, limit);
    return limit.run(() => {
      access.signal?.throwIfAborted();
      return read();
    });
  }

  #readLayout(first: number) {
    return this.#sections.get<FieldLayout<AnyShape>>(first + FIELD_SECTION.layout);
  }

  async #readIdKeys(): Promise<RowLists> {
    return await this.#sections.get<RowLists>(SECTION.idKeys);
  }

  async #readShapes<Shape>(first: number): Promise<Shapes<Shape>> {
    const layout = await this.#readLayout(first);
    const shapes = expandedShapes.get(layout) ?? expandShapes(layout, layout.codes);
    expandedShapes.set(layout, shapes);
    return shapes as Shapes<Shape>;
  }

  /** A `field` of -1 is one that no shape has. */
  #readColumn(first: number, field: number, access?: IndexAccess, rows?: Uint32Array) {
    return this.#limitReads(access, async (): Promise<Column> => {
      const layout = await this.#readLayout(first);
      const values = await this.#sections.get<RowLists>(first + FIELD_SECTION.values);
      const section = first + FIELD_SECTION.firstDictionary + field;
      const dictionary =
        field < 0 ? undefined : await this.#sections.get<ValueDictionary | undefined>(section);
      // A missing field gets an empty dictionary.
      const { text, offsets } = dictionary ?? unknownColumn(0);
      return { codes: gatherCodes(layout, values, field, rows), text, offsets };
    });
  }

  #searchIds(literal: Uint8Array): Promise<RowSet> | undefined {
    const tokens = literalKeys(ID_SCHEME, literal);
    if (tokens.length === 0) return undefined;
    return this.#readIdKeys().then((idKeys) => {
      const rowsByToken = tokens.map((alternatives) =>
        alternatives.map((keys) => rowsWithAllKeys(idKeys, keys)).reduce(union),
      );
      return union(this.#rowsWithTooManyIds, rowsByToken.reduce(intersect));
    });
  }
}

function measureData({ timestamps, lengths, lines, metadata, idKeys }: MemoryGroupData): number {
  const rowBytes = timestamps.offsets.byteLength + lengths.byteLength + rowListsBytes(idKeys);
  const zoneBytes = Int32Array.BYTES_PER_ELEMENT * lines.terms.ends.length;
  return rowBytes + zoneBytes + parsedLinesBytes(lines) + parsedFieldsBytes(metadata);
}

function splitIntoSections({ timestamps, lengths, idKeys, lines, metadata }: MemoryGroupData) {
  const {
    terms: { rowTerms, ...terms },
    json,
    logfmt,
    ...otherLineData
  } = lines;
  const zones = new ZoneIndex(rowTerms, terms.ends.length).zonesByItem;
  const sections: unknown[] = [timestamps, lengths, idKeys, terms, rowTerms, zones, otherLineData];
  const addFields = ({ values, dictionaries, ...layout }: ParsedFields<AnyShape>) => {
    const first = sections.length;
    sections.push(layout, values, ...layout.fields.map((_, field) => dictionaries[field]));
    return first;
  };
  const firstSection = {
    metadata: addFields(metadata),
    json: addFields(json),
    logfmt: addFields(logfmt),
  };
  return { sections, firstSection };
}

function rowsWithAllKeys(idKeys: RowLists, keys: readonly number[]): RowSet {
  let rows: RowSet = "all";
  for (const key of keys) {
    if (rows !== "none") rows = intersect(rows, rowsWithItem(idKeys, key >>> 0));
  }
  return rows;
}

/** Finds the rows of terms by scanning the rows' lists of terms. */
class MemoryPostings implements TermPostings {
  readonly markers: number;
  readonly #sections: SpillableSections;

  constructor(markers: number, sections: SpillableSections) {
    this.markers = markers;
    this.#sections = sections;
  }

  async rowsWithMarker(marker: number): Promise<RowSet> {
    if (!hasMarker(this, marker)) return "none";
    return rowsWithItem(await this.#sections.get<RowLists>(SECTION.rowTerms), marker);
  }

  async rowsContaining(needle: Uint8Array, ignoreCase: boolean): Promise<RowSet> {
    const section = await this.#sections.get<TermDictionary>(SECTION.terms);
    // A search adds to the dictionary, and a section must not change.
    const dictionary = termDictionaries.get(section) ?? { ...section };
    termDictionaries.set(section, dictionary);
    const terms = findTermsContaining(dictionary, needle, ignoreCase);
    if (terms.length === 0) return "none";
    const rowTerms = await this.#sections.get<RowLists>(SECTION.rowTerms);
    const zones = await this.#sections.get<Int32Array>(SECTION.zones);
    return new ZoneIndex(rowTerms, zones.length, zones).rowsWithAnyItem(terms);
  }

  rowsWithDroppedWord(): Promise<RowSet> {
    return this.rowsWithMarker(MARKERS.dropped);
  }
}

/** Collects the code of one field from the given rows, or from all. */
function gatherCodes(
  { shapes, codes: shapeCodes }: FieldLayout<AnyShape>,
  values: RowLists,
  field: number,
  rows?: Uint32Array,
): Codes {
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
  return codes;
}

function rowsWithoutShape(shapeCodes: Codes): RowSet {
  if (!shapeCodes.includes(NO_SHAPE_CODE)) return "none";
  const bitmap = newBitmap(shapeCodes.length);
  for (let row = 0; row < shapeCodes.length; row++)
    if (shapeCodes[row] === NO_SHAPE_CODE) addRange(bitmap, row, row + 1);
  return bitmap;
}
