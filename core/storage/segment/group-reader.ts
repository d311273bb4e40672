/**
 * Reads one row group of a stored index segment. A row group indexes the log lines ("rows") of
 * consecutive chunks. It has columns of their timestamps, lengths, metadata and parsed fields, and
 * each line's "shape": the list of fields that a parser finds in it.
 *
 * A text search combines the term index (words and phrases) with the ID index (tokens with digits),
 * and returns the rows that certainly match and those that possibly do. Data is fetched on demand
 * and cached; `access` carries the query's abort signal and statistics. See FORMAT.md.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { mayBeRewritten, metadataName } from "../../lib/labels/metadata-name.ts";
import type { Digests } from "../../model/digests.ts";
import type {
  Codes,
  Column,
  IndexAccess,
  JsonShape,
  LogfmtShape,
  RowGroup,
  RowMatch,
  RowSet,
  Shapes,
  Timestamps,
} from "../../ports/chunk-index.ts";
import { type BlockRanges, decodeBlockRanges } from "./block-ranges.ts";
import { joinPlanes, sumPlanes } from "./byte-planes.ts";
import { ChunkRecords } from "./chunk-records.ts";
import { decodeColumn, expandColumn, rowsWithValue, unknownColumn } from "./column.ts";
import { decodeDigests } from "./digests.ts";
import type { GroupEntry, MetadataEntry } from "./footer.ts";
import type { IdIndex, IdLayout } from "./id-index.ts";
import { hasLongId } from "./id-keys.ts";
import { union } from "./row-set.ts";
import type { SectionReader } from "./section-reader.ts";
import { decodeShapes } from "./shapes.ts";
import { StoredPostings, TermIndex } from "./term-index.ts";
import { MARKERS } from "./terms.ts";

type GroupPlace = NonNullable<RowGroup["place"]>;

export class GroupReader implements RowGroup {
  readonly rows: number;
  readonly place: GroupPlace | undefined;
  readonly #entry: GroupEntry;
  readonly #sections: SectionReader;
  readonly #idIndex: IdIndex;
  readonly #postings: StoredPostings;
  readonly #termIndex: TermIndex;
  #metadataByName: Map<string, MetadataEntry[]> | undefined;

  constructor(entry: GroupEntry, sections: SectionReader, ids: IdIndex, place?: GroupPlace) {
    this.place = place;
    this.rows = entry.rows;
    this.#entry = entry;
    this.#sections = sections;
    this.#idIndex = ids;
    this.#postings = new StoredPostings(entry, sections);
    this.#termIndex = new TermIndex(this.#postings, (literal, access) =>
      ids.searchLines(entry, literal, access),
    );
  }

  /** Returns what another thread needs to open the group. */
  describe(): { entry: GroupEntry; sections: SectionReader; ids: IdLayout } {
    return { entry: this.#entry, sections: this.#sections, ids: this.#idIndex.layout };
  }

  timestamps(access: IndexAccess): Promise<Timestamps> {
    return this.#sections.readDecoded(this.#entry.timestamps, access, (parts) => {
      const offsets = sumPlanes(parts, 0, this.rows);
      return { value: { baseMs: this.#entry.baseMs, offsets }, bytes: offsets.byteLength };
    });
  }

  lengths(access: IndexAccess): Promise<Codes> {
    return this.#sections.readDecoded(this.#entry.lengths, access, (parts) => {
      const value = joinPlanes(parts, 0, this.rows);
      return { value, bytes: value.byteLength };
    });
  }

  async digests(chunkOrdinal: number, access: IndexAccess): Promise<Digests> {
    const records = await this.#readRecords(this.#entry.digests, access);
    return decodeDigests(records.get(chunkOrdinal));
  }

  async blockRanges(chunkOrdinal: number, access: IndexAccess): Promise<BlockRanges | undefined> {
    const section = this.#entry.blockRanges;
    if (section === undefined) return undefined;
    return decodeBlockRanges((await this.#readRecords(section, access)).get(chunkOrdinal));
  }

  #readRecords(section: number, access: IndexAccess): Promise<ChunkRecords> {
    return this.#sections.readDecoded(section, access, (parts) => {
      const value = new ChunkRecords(parts);
      return { value, bytes: value.memoryBytes };
    });
  }

  async metadataNames(): Promise<readonly string[] | undefined> {
    return this.#entry.hasAllMetadata ? [...this.#metadata.keys()] : undefined;
  }

  async metadata(name: string, access: IndexAccess): Promise<Column | undefined> {
    const entries = this.#metadata.get(name);
    if (entries === undefined && this.#entry.hasAllMetadata) return undefined;
    // If the name has several spellings or no column, every row's value is reported as unknown.
    const isOneColumn = entries?.length === 1 && !this.#mayHaveUnlistedSpelling(name);
    return await this.#readColumn(isOneColumn ? entries[0]!.column : null, access);
  }

  /**
   * The metadata entries by normalized name. A segment stores names as chunks spell them
   * (`http.method`), while queries use the normalized form (`http_method`).
   */
  get #metadata(): ReadonlyMap<string, readonly MetadataEntry[]> {
    this.#metadataByName ??= Map.groupBy(this.#entry.metadata, ({ name }) => metadataName(name));
    return this.#metadataByName;
  }

  /**
   * Whether the group may have this name under another spelling that has no column. Such a name is
   * stored only as a hash, so it cannot be looked up by its normalized form.
   */
  #mayHaveUnlistedSpelling(name: string): boolean {
    const { hasAllMetadata, hasNormalizedOverflow } = this.#entry;
    return !hasAllMetadata && !hasNormalizedOverflow && mayBeRewritten(name);
  }

  jsonShapes(access: IndexAccess): Promise<Shapes<JsonShape>> {
    return this.#readShapes(this.#entry.json, access);
  }

  logfmtShapes(access: IndexAccess): Promise<Shapes<LogfmtShape>> {
    return this.#readShapes(this.#entry.logfmt, access);
  }

  field(column: number, access: IndexAccess): Promise<Column> {
    return this.#readColumn(this.#entry.fields[column] ?? null, access, { mayOmitRows: true });
  }

  searchLines(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    return this.#termIndex.search(literal, ignoreCase, access);
  }

  /**
   * Returns a superset of the rows that have this pair. A value is either in its name's column
   * (`hasValues`) or hashed into the ID index (`hasKeys`), so both are searched.
   */
  async searchMetadata(name: string, value: string, access: IndexAccess): Promise<RowSet> {
    if (this.#mayHaveUnlistedSpelling(name)) return "all";
    const entries = this.#metadata.get(name) ?? [];
    const lookups: Promise<RowSet>[] = [];
    // A name that got no column has all its pairs in the ID index.
    if (!this.#entry.hasAllMetadata && !entries.some((entry) => entry.name === name))
      lookups.push(this.#idIndex.searchPair(this.#entry, name, value, access));
    for (const entry of entries) lookups.push(this.#searchEntry(entry, value, access));
    return (await Promise.all(lookups)).reduce(union, "none");
  }

  async #searchEntry(entry: MetadataEntry, value: string, access: IndexAccess): Promise<RowSet> {
    const bytes = utf8(value);
    const searchKeys = () => this.#idIndex.searchPair(this.#entry, entry.name, value, access);
    // A long ID has a key even if it is in the column, which then need not be read to rule it out.
    if (this.#idIndex.hasAllLongIds && hasLongId(bytes) && (await searchKeys()) === "none")
      return "none";
    const [keyed, column] = await Promise.all([
      entry.hasKeys ? searchKeys() : ("none" as const),
      entry.hasValues ? this.#readColumn(entry.column, access) : undefined,
    ]);
    return union(keyed, column ? rowsWithValue(column, bytes) : "none");
  }

  escapedRows(access: IndexAccess): Promise<RowSet> {
    return this.#postings.rowsWithMarker(MARKERS.escaped, access);
  }

  #readShapes<Shape>(section: number, access: IndexAccess): Promise<Shapes<Shape>> {
    return this.#sections.readDecoded(section, access, (parts) => {
      const value = decodeShapes<Shape>(parts, this.rows);
      // The decoded shapes are estimated at six times the size of their encoded description.
      return { value, bytes: value.codes.byteLength + 6 * parts[0]!.length };
    });
  }

  /** A null section gives a column in which every row's value is unknown. */
  #readColumn(
    section: number | null,
    access: IndexAccess,
    { mayOmitRows = false } = {},
  ): Promise<Column> {
    const { rows } = this;
    if (section === null) {
      return this.#sections.loadCached(`unknown ${rows}`, access, async () => ({
        value: unknownColumn(rows),
        bytes: rows,
      }));
    }
    return this.#sections.readDecoded(section, access, (parts) => {
      const column = decodeColumn(parts, rows);
      const value = mayOmitRows ? column : expandColumn(column, rows);
      return {
        value,
        bytes: value.codes.byteLength + value.text.length + value.offsets.byteLength,
      };
    });
  }
}
