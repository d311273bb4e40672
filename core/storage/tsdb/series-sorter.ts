/**
 * Sorts series from any number of index files in bounded memory, and merges the equal ones. Series
 * belong to numbered groups, such as tenants, and each group can become an index file.
 *
 * Label names and values ("symbols") are sorted apart from the series, which refer to them by ID. A
 * bounded dictionary gives recent symbols the same ID, so a symbol may have several. Sorting maps
 * every ID to the symbol's "rank", its position among the distinct symbols in byte order.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { compareText, fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { ByteWindow } from "../../lib/spill/byte-window.ts";
import { ExternalSort, type SortFormat } from "../../lib/spill/external-sort.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { assert, Corrupt } from "../../model/errors.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { readChunkColumns } from "./chunk-list.ts";
import type { RawSeries } from "./series-walk.ts";
import { SURROGATES } from "./strings.ts";

export interface MergedSeries {
  readonly fingerprintHigh: number;
  readonly fingerprintLow: number;
  /** The ranks of the labels' names and values, alternating. */
  readonly ranks: readonly number[];
  /** Sorted and distinct. They are valid until the next series. */
  readonly chunks: ChunkColumns;
}

interface SymbolItem {
  readonly text: string;
  readonly id: number;
  readonly hasSurrogates: boolean;
}

interface SeriesItem {
  readonly group: number;
  readonly high: number;
  readonly low: number;
  /** A count and that many symbol IDs, then lists of chunks, each after its size and its count. */
  readonly body: Uint8Array;
}

/** A series that still takes the chunks of further files. */
interface OpenSeries extends Omit<SeriesItem, "body"> {
  readonly ids: readonly number[];
  readonly body: ByteWriter;
}

/** The heap size of an item or a dictionary entry, without its text or bytes. */
const ITEM_BYTES = 128;
/** The arrays of `SortedSeries` and of the writer, which have an element for each ID at most. */
const BYTES_PER_ID = 12;
const SYMBOLS_PER_PAUSE = 1024;

export class SeriesSorter {
  readonly #scratch: Scratch;
  readonly #memory: MemoryReservation;
  readonly #symbols: ExternalSort<SymbolItem>;
  readonly #series: ExternalSort<SeriesItem>;
  readonly #dictionary = new Map<string, number>();
  /** By the low half of the fingerprint. Most series are in many files, and so are sorted only once. */
  readonly #open = new Map<number, OpenSeries>();
  readonly #openMemory: MemoryReservation;
  #openBytes = 0;
  #dictionaryBytes = 0;
  #idCount = 0;

  constructor(scratch: Scratch) {
    this.#scratch = scratch;
    this.#memory = scratch.memory.child();
    this.#openMemory = scratch.memory.child();
    this.#symbols = new ExternalSort(SYMBOL_FORMAT, scratch);
    this.#series = new ExternalSort(SERIES_FORMAT, scratch);
  }

  /** Returns an ID for the symbol. A slice is copied, so that its larger string is not kept. */
  intern(text: string, mayBeSlice = true): number {
    const known = this.#dictionary.get(text);
    if (known !== undefined) return known;
    if (this.#dictionaryBytes >= this.#scratch.bufferBytes) this.#clearDictionary();
    const id = this.#idCount++;
    const copy = mayBeSlice ? fromUtf8(utf8(text)) : text.toWellFormed();
    this.#dictionary.set(copy, id);
    this.#dictionaryBytes += ITEM_BYTES + text.length;
    this.#symbols.add({ text: copy, id, hasSurrogates: SURROGATES.test(copy) });
    if (id % SYMBOLS_PER_PAUSE === 0)
      this.#memory.resize(this.#dictionaryBytes + BYTES_PER_ID * this.#idCount);
    return id;
  }

  /** Adds a series whose `labelSymbols` are IDs. */
  add(group: number, series: Omit<RawSeries, "reference">): void {
    const { labelSymbols, labelCount, chunks, fingerprintHigh: high, fingerprintLow: low } = series;
    const size = chunks.end - chunks.offset;
    let open = this.#open.get(low | 0);
    let isSame = open?.group === group && open.high === high && open.ids.length === 2 * labelCount;
    for (let index = 0; isSame && index < 2 * labelCount; index++)
      isSame = open!.ids[index] === labelSymbols[index];
    if (open === undefined || !isSame) {
      if (open !== undefined) this.#close(open);
      const ids: number[] = [];
      open = { group, high, low, ids, body: new ByteWriter(8 * labelCount + size + 16) };
      open.body.uvarint(2 * labelCount);
      for (let index = 0; index < 2 * labelCount; index++) {
        ids.push(labelSymbols[index]!);
        open.body.uvarint(labelSymbols[index]!);
      }
      this.#open.set(low | 0, open);
      this.#openBytes += 2 * ITEM_BYTES + 24 * labelCount;
    }
    open.body.uvarint(size);
    open.body.uvarint(series.chunkCount);
    open.body.slice(chunks.bytes, chunks.offset, chunks.end);
    this.#openBytes += 1.5 * (size + 2);
    if (this.#openBytes >= this.#scratch.bufferBytes) this.#closeAll();
    else if (this.#openBytes > this.#openMemory.usedBytes)
      this.#openMemory.resize(1.25 * this.#openBytes);
  }

  #close({ group, high, low, body }: OpenSeries): void {
    this.#series.add({ group, high, low, body: body.take() });
  }

  #closeAll(): void {
    const all = [...this.#open.values()];
    this.#open.clear();
    this.#openBytes = 0;
    this.#openMemory.resize(0);
    for (const open of all) this.#close(open);
  }

  /** Nothing can be added afterwards. */
  *finish(): Steps<SortedSeries> {
    this.#closeAll();
    this.#clearDictionary();
    this.#memory.resize(BYTES_PER_ID * this.#idCount);
    const texts = this.#scratch.createBuffer();
    const ranks = new Uint32Array(this.#idCount);
    const offsets = new Uint32Array(this.#idCount + 1);
    let count = 0;
    let previous: string | undefined;
    for (const { text, id } of this.#symbols.sorted()) {
      if (text !== previous) {
        texts.tail.string(text);
        texts.commit();
        offsets[++count] = texts.length;
        if (count % SYMBOLS_PER_PAUSE === 0) yield;
      }
      previous = text;
      ranks[id] = count - 1;
    }
    assert(texts.length < 2 ** 32, "the symbols of an index take 4 GiB");
    const symbols = { ranks, offsets: offsets.subarray(0, count + 1), texts: texts.contents };
    return new SortedSeries(this.#series.sorted(), symbols);
  }

  #clearDictionary(): void {
    this.#dictionary.clear();
    this.#dictionaryBytes = 0;
  }
}

interface SortedSymbols {
  /** The rank of each ID. */
  readonly ranks: Uint32Array;
  /** For each rank, where the symbol starts in `texts`, with its length prefix. */
  readonly offsets: Uint32Array;
  readonly texts: ByteWindow["source"];
}

export class SortedSeries {
  /** An element for each rank, for the writer of a group. It must leave them 0. */
  readonly symbolNumbers: Uint32Array;
  readonly #items: Iterator<SeriesItem, undefined>;
  readonly #symbols: SortedSymbols;
  readonly #texts: ByteWindow;
  readonly #chunks = new ChunkColumns();
  #next: SeriesItem | undefined;

  constructor(items: Iterator<SeriesItem, undefined>, symbols: SortedSymbols) {
    this.#items = items;
    this.#symbols = symbols;
    this.#texts = new ByteWindow(symbols.texts);
    this.symbolNumbers = new Uint32Array(symbols.offsets.length - 1);
    this.#next = items.next().value;
  }

  /** Appends a symbol with its length prefix. */
  writeSymbol(out: ByteWriter, rank: number): void {
    const { offsets } = this.#symbols;
    const size = offsets[rank + 1]! - offsets[rank]!;
    const { bytes, offset } = this.#texts.seek(offsets[rank]!, size);
    out.slice(bytes, offset, offset + size);
  }

  /** Yields a group's series by fingerprint and labels. Groups must be read in ascending order. */
  *read(group: number): Generator<MergedSeries> {
    assert(this.#next === undefined || this.#next.group >= group, "a group of series was skipped");
    while (this.#next?.group === group) {
      const first: SeriesItem = this.#next;
      // Different label sets can have the same fingerprint.
      const variants: { ranks: number[]; chunks: ChunkColumns }[] = [];
      do {
        const cursor = new ByteCursor(this.#next.body);
        const ranks = this.#readRanks(cursor);
        let variant = variants.find((other) => compareRanks(other.ranks, ranks) === 0);
        if (variant === undefined) {
          variant = { ranks, chunks: variants.length === 0 ? this.#chunks : new ChunkColumns() };
          variant.chunks.clear();
          variants.push(variant);
        }
        while (cursor.remaining > 0) {
          const size = cursor.uvarint();
          const count = cursor.uvarint();
          const list = new ByteCursor(cursor.bytes, cursor.offset, cursor.offset + size);
          cursor.skip(size);
          readChunkColumns(list, count, variant.chunks);
          if (list.remaining > 0)
            throw new Corrupt(`${list.remaining} bytes after the chunks of a series`);
        }
        this.#next = this.#items.next().value;
      } while (this.#next !== undefined && SERIES_FORMAT.compare(first, this.#next) === 0);
      if (variants.length > 1) variants.sort((a, b) => compareRanks(a.ranks, b.ranks));
      for (const { ranks, chunks } of variants) {
        chunks.sortUnique();
        yield { fingerprintHigh: first.high, fingerprintLow: first.low, ranks, chunks };
      }
    }
  }

  #readRanks(cursor: ByteCursor): number[] {
    const ranks = new Array<number>(cursor.uvarint());
    for (let index = 0; index < ranks.length; index++)
      ranks[index] = this.#symbols.ranks[cursor.uvarint()]!;
    return ranks;
  }
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  for (let index = 0; index < a.length && index < b.length; index++)
    if (a[index] !== b[index]) return a[index]! - b[index]!;
  return a.length - b.length;
}

const SYMBOL_FORMAT: SortFormat<SymbolItem> = {
  compare(a, b) {
    if (a.hasSurrogates || b.hasSurrogates) return compareText(a.text, b.text);
    // Without surrogates, UTF-16 order equals byte order, and the native comparison is faster.
    return a.text < b.text ? -1 : Number(a.text !== b.text);
  },
  measure: ({ text }) => ITEM_BYTES + text.length,
  write(out, { text, id, hasSurrogates }) {
    out.string(text);
    out.uvarint(id);
    out.u8(Number(hasSurrogates));
  },
  read: (cursor) => ({
    text: cursor.string(),
    id: cursor.uvarint(),
    hasSurrogates: cursor.u8() === 1,
  }),
};

const SERIES_FORMAT: SortFormat<SeriesItem> = {
  compare: (a, b) => a.group - b.group || a.high - b.high || a.low - b.low,
  measure: ({ body }) => ITEM_BYTES + body.length,
  write(out, { group, high, low, body }) {
    out.uvarint(group);
    out.u32(high);
    out.u32(low);
    out.uvarint(body.length);
    out.raw(body);
  },
  read: (cursor) => ({
    group: cursor.uvarint(),
    high: cursor.u32(),
    low: cursor.u32(),
    body: cursor.take(cursor.uvarint()),
  }),
};
