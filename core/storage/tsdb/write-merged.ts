/**
 * Writes one group of sorted series as a TSDB index file, in bounded memory. The bytes are those of
 * Loki's writer for the same content. See FORMAT.md.
 *
 * The symbol table comes first in the file, but depends on all series. They are therefore staged in
 * a buffer, as is every section that must be preceded by its size.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { ByteWindow } from "../../lib/spill/byte-window.ts";
import type { Scratch, ScratchBuffer } from "../../lib/spill/scratch.ts";
import type { ChunkColumns } from "./chunk-columns.ts";
import { ChunkListWriter } from "./chunk-list.ts";
import {
  FINGERPRINT_STEP,
  LABEL_INDEX_KEYS,
  LIST_ALIGN,
  MAGIC,
  POSTINGS_KEYS,
  SERIES_ALIGN,
} from "./layout.ts";
import { PostingsSorter } from "./postings-sorter.ts";
import { pad, writeSection } from "./section.ts";
import type { SortedSeries } from "./series-sorter.ts";
import { writeToc } from "./toc.ts";

export interface WrittenIndex {
  /** The caller must close it. */
  readonly file: ScratchBuffer;
  readonly series: number;
  readonly chunks: number;
}

export interface WriteOptions {
  readonly version: 2 | 3;
  readonly scratch: Scratch;
}

const ITEMS_PER_PAUSE = 256;

export function writeIndex(
  sorted: SortedSeries,
  group: number,
  options: WriteOptions,
): Steps<WrittenIndex> {
  return new MergedIndexWriter(sorted, options).write(group);
}

/** The postings lists, and what the two offset tables need to know of them. */
interface StagedPostings {
  readonly lists: ScratchBuffer;
  /** For each label pair: the symbols of its name and value, and its offset in `lists`. */
  readonly pairs: ScratchBuffer;
  readonly pairCount: number;
  /** The symbol of each label name, and the file offset of its label index. */
  readonly names: readonly (readonly [symbol: number, offset: number])[];
}

class MergedIndexWriter {
  readonly #sorted: SortedSeries;
  readonly #options: WriteOptions;
  readonly #file: ScratchBuffer;
  readonly #postings: PostingsSorter;
  /** The time range of all chunks. As in Loki, 0 means unset. */
  readonly #bounds = { fromMs: 0, throughMs: 0 };
  readonly #fingerprints = new ByteWriter();
  /** The list of all series. */
  readonly #refs: ScratchBuffer;
  /** The rank of each symbol of this file. */
  #ranks = new Uint32Array(0);
  #seriesCount = 0;
  #chunkCount = 0;

  constructor(sorted: SortedSeries, options: WriteOptions) {
    this.#sorted = sorted;
    this.#options = options;
    this.#file = options.scratch.createBuffer();
    this.#refs = options.scratch.createBuffer();
    this.#postings = new PostingsSorter(options.scratch);
  }

  *write(group: number): Steps<WrittenIndex> {
    const file = this.#file;
    const staged = yield* this.#stageSeries(group);
    file.tail.u32(MAGIC);
    file.tail.u8(this.#options.version);
    const symbols = file.length;
    yield* this.#writeSymbols();
    const series = file.length;
    yield* this.#writeSeries(staged);
    const labelIndices = file.length;
    const stagedPostings = yield* this.#writeLabelIndices();
    const postings = file.length;
    pad(file.tail, LIST_ALIGN);
    const allOffset = file.length;
    yield* this.#copySection(this.#seriesCount, this.#refs);
    const listsOffset = file.length;
    yield* this.#copy(stagedPostings.lists);
    const labelIndicesTable = file.length;
    this.#writeLabelIndicesTable(stagedPostings);
    const postingsTable = file.length;
    yield* this.#writePostingsTable(stagedPostings, allOffset, listsOffset);
    const fingerprintOffsets = file.length;
    writeSection(file.tail, () => {
      file.tail.u32(Math.ceil(this.#seriesCount / FINGERPRINT_STEP));
      file.tail.raw(this.#fingerprints.view());
    });
    const offsets = { symbols, series, labelIndices, labelIndicesTable, postings, postingsTable };
    writeToc(file.tail, { ...offsets, fingerprintOffsets, ...this.#bounds });
    file.commit();
    for (const rank of this.#ranks) this.#sorted.symbolNumbers[rank] = 0;
    return { file, series: this.#seriesCount, chunks: this.#chunkCount };
  }

  /** Stages series as in the file, but with ranks for symbols. Then it numbers those symbols. */
  *#stageSeries(group: number): Steps<ScratchBuffer> {
    const { scratch, version } = this.#options;
    const { symbolNumbers } = this.#sorted;
    const staged = scratch.createBuffer();
    const chunkLists = new ChunkListWriter(version);
    const body = new ByteWriter();
    const usedRanks: number[] = [];
    for (const { fingerprintHigh, fingerprintLow, ranks, chunks } of this.#sorted.read(group)) {
      body.reset();
      body.u32(fingerprintHigh);
      body.u32(fingerprintLow);
      body.uvarint(ranks.length / 2);
      for (const rank of ranks) {
        if (symbolNumbers[rank] === 0) usedRanks.push(rank);
        symbolNumbers[rank] = 1;
        body.uvarint(rank);
      }
      chunkLists.write(body, chunks);
      this.#extendBounds(chunks);
      staged.tail.uvarint(body.size);
      staged.tail.append(body);
      staged.commit();
      this.#chunkCount += chunks.count;
      if (++this.#seriesCount % ITEMS_PER_PAUSE === 0) yield;
    }
    this.#ranks = new Uint32Array(usedRanks).sort();
    for (let symbol = 0; symbol < this.#ranks.length; symbol++)
      symbolNumbers[this.#ranks[symbol]!] = symbol;
    return staged;
  }

  #extendBounds({ fromMs, throughMs, count }: ChunkColumns): void {
    const bounds = this.#bounds;
    for (let index = 0; index < count; index++) {
      const from = fromMs[index]!;
      const through = throughMs[index]!;
      if (bounds.fromMs === 0 || from < bounds.fromMs) bounds.fromMs = from;
      if (bounds.throughMs === 0 || through > bounds.throughMs) bounds.throughMs = through;
    }
  }

  *#writeSymbols(): Steps {
    const texts = this.#options.scratch.createBuffer();
    for (let symbol = 0; symbol < this.#ranks.length; symbol++) {
      this.#writeSymbol(texts.tail, symbol);
      texts.commit();
      if (symbol % ITEMS_PER_PAUSE === 0) yield;
    }
    yield* this.#copySection(this.#ranks.length, texts);
  }

  *#writeSeries(staged: ScratchBuffer): Steps {
    const file = this.#file;
    const { symbolNumbers } = this.#sorted;
    const window = new ByteWindow(staged.contents);
    const body = new ByteWriter();
    for (let ordinal = 0; ordinal < this.#seriesCount; ordinal++) {
      pad(file.tail, SERIES_ALIGN);
      const reference = file.length / SERIES_ALIGN;
      const size = window.uvarintAt(window.position);
      const cursor = window.seek(window.position, size);
      const end = cursor.offset + size;
      body.reset();
      body.u32(cursor.u32());
      body.u32(cursor.u32());
      if (ordinal % FINGERPRINT_STEP === 0) {
        this.#fingerprints.size64(reference);
        this.#fingerprints.raw(body.view());
      }
      const labelCount = cursor.uvarint();
      body.uvarint(labelCount);
      for (let label = 0; label < labelCount; label++) {
        const name = symbolNumbers[cursor.uvarint()]!;
        const value = symbolNumbers[cursor.uvarint()]!;
        body.uvarint(name);
        body.uvarint(value);
        this.#postings.add(name, value, reference);
      }
      body.slice(cursor.bytes, cursor.offset, end);
      cursor.offset = end;
      file.tail.uvarint(body.size);
      file.tail.append(body);
      file.tail.u32(crc32c(body.view()));
      file.commit();
      this.#refs.tail.u32(reference);
      this.#refs.commit();
      if (ordinal % ITEMS_PER_PAUSE === 0) yield;
    }
    staged.close();
  }

  /** Writes the values of each label name, and stages the postings lists that follow them. */
  *#writeLabelIndices(): Steps<StagedPostings> {
    const { scratch } = this.#options;
    const file = this.#file;
    const lists = scratch.createBuffer();
    const pairs = scratch.createBuffer();
    const names: [symbol: number, offset: number][] = [];
    const values = new ByteWriter();
    const endName = () => {
      writeSection(file.tail, () => {
        file.tail.u32(LABEL_INDEX_KEYS);
        file.tail.u32(values.size / 4);
        file.tail.raw(values.view());
      });
      file.commit();
      values.reset();
    };
    let pairCount = 0;
    for (const { name, value, refs } of this.#postings.sorted()) {
      if (name !== names.at(-1)?.[0]) {
        if (names.length > 0) endName();
        pad(file.tail, LIST_ALIGN);
        names.push([name, file.length]);
      }
      values.u32(value);
      pairs.tail.uvarint(name);
      pairs.tail.uvarint(value);
      pairs.tail.uvarint(lists.length);
      pairs.commit();
      // The size of a list is a multiple of its alignment, so none needs padding.
      const out = lists.tail;
      writeSection(out, () => {
        out.u32(refs.length);
        for (const reference of refs) out.u32(reference);
      });
      lists.commit();
      if (++pairCount % ITEMS_PER_PAUSE === 0) yield;
    }
    if (names.length > 0) endName();
    return { lists, pairs, pairCount, names };
  }

  #writeLabelIndicesTable({ names }: StagedPostings): void {
    const out = this.#file.tail;
    writeSection(out, () => {
      out.u32(names.length);
      for (const [name, offset] of names) {
        out.uvarint(LABEL_INDEX_KEYS);
        this.#writeSymbol(out, name);
        out.uvarint(offset);
      }
    });
  }

  *#writePostingsTable(
    { pairs, pairCount }: StagedPostings,
    allOffset: number,
    listsOffset: number,
  ): Steps {
    const entries = this.#options.scratch.createBuffer();
    // The first entry has an empty name and value, and points to the list of all series.
    entries.tail.uvarint(POSTINGS_KEYS);
    entries.tail.string("");
    entries.tail.string("");
    entries.tail.uvarint(allOffset);
    const window = new ByteWindow(pairs.contents);
    const readNumber = () => window.uvarintAt(window.position);
    const nameText = new ByteWriter();
    for (let pair = 0, previousName = -1; pair < pairCount; pair++) {
      const name = readNumber();
      if (name !== previousName) {
        nameText.reset();
        this.#writeSymbol(nameText, (previousName = name));
      }
      entries.tail.uvarint(POSTINGS_KEYS);
      entries.tail.append(nameText);
      this.#writeSymbol(entries.tail, readNumber());
      entries.tail.uvarint(listsOffset + readNumber());
      entries.commit();
      if (pair % ITEMS_PER_PAUSE === 0) yield;
    }
    pairs.close();
    yield* this.#copySection(pairCount + 1, entries);
  }

  #writeSymbol(out: ByteWriter, symbol: number): void {
    this.#sorted.writeSymbol(out, this.#ranks[symbol]!);
  }

  /** Writes a section whose payload is a count and the staged items. */
  *#copySection(count: number, items: ScratchBuffer): Steps {
    const out = this.#file.tail;
    out.u32(4 + items.length);
    out.u32(count);
    const checksum = yield* this.#copy(items, crc32c(out.view(out.size - 4)));
    this.#file.tail.u32(checksum);
  }

  /** Moves staged bytes to the file. Returns `checksum`, continued over them. */
  *#copy(staged: ScratchBuffer, checksum = 0): Steps<number> {
    for (const piece of new ByteWindow(staged.contents).pieces()) {
      checksum = crc32c(piece, 0, piece.length, checksum);
      this.#file.append(piece);
      yield;
    }
    staged.close();
    return checksum;
  }
}
