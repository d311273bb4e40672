/**
 * Reads a TSDB index file, in memory or on disk. It finds the series (log streams) that match a
 * selector, and their chunks. Shared tables are verified when the file is opened. Series and postings lists
 * (the series that have one label value) are verified when they are read. See FORMAT.md.
 */

import type { CompiledMatcher } from "../../lib/labels/matcher.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { UNBOUNDED_WINDOW } from "./chunk-list.ts";
import type { IndexVersion } from "./layout.ts";
import { Postings } from "./postings.ts";
import { RefSet, type Refs } from "./refs.ts";
import { readSection } from "./section.ts";
import { select } from "./select.ts";
import { SeriesCache } from "./series-cache.ts";
import { SeriesCursor, type StoredSeries } from "./series-cursor.ts";
import { SymbolTable } from "./symbols.ts";
import { readToc, readVersion, type Toc } from "./toc.ts";

/** A series with the references to its chunks. */
export interface SeriesRefs {
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly chunks: ChunkRef[];
}

/** Fingerprints from `low` to `high`, both inclusive. */
interface FingerprintRange {
  readonly low: bigint;
  readonly high: bigint;
}

const SERIES_PER_STEP = 1024;

export class IndexReader<Bytes extends ReadableBytes = ReadableBytes> {
  readonly version: IndexVersion;
  /** Checksum of the table of contents; part of the name of a compacted file. */
  readonly checksum: number;
  /** The time range of all chunks, in Unix milliseconds, inclusive. */
  readonly fromMs: number;
  readonly throughMs: number;
  /** The file itself. */
  readonly bytes: Bytes;
  /** The number of distinct label names and values. */
  readonly symbolCount: number;
  readonly #toc: Toc;
  readonly #symbols: SymbolTable;
  readonly #postings: Postings;
  /** Whether `verify` has found the series in the order of their fingerprints. */
  #isOrdered = false;

  /** Takes a whole, decompressed file and keeps a view of it. Throws Corrupt. */
  static open<Bytes extends ReadableBytes>(bytes: Bytes): IndexReader<Bytes> {
    return new IndexReader(bytes);
  }

  private constructor(bytes: Bytes) {
    const window = new ByteWindow(bytes);
    this.version = readVersion(window);
    const { toc, checksum } = readToc(window);
    this.checksum = checksum;
    this.fromMs = toc.fromMs;
    this.throughMs = toc.throughMs;
    this.bytes = bytes;
    this.#toc = toc;
    this.#symbols = new SymbolTable(bytes, toc.symbols, this.version);
    this.symbolCount = this.#symbols.count;
    this.#postings = new Postings(bytes, toc.postingsTable);
    verifyFingerprintTable(window, toc.fingerprintOffsets);
    this.#verifyVersion();
  }

  get isOnDisk(): boolean {
    return !(this.bytes instanceof Uint8Array);
  }

  /** The approximate memory used by the file, its lookup tables and the strings decoded so far. */
  get heldBytes(): number {
    const bytes: ReadableBytes = this.bytes;
    const fileBytes = bytes instanceof Uint8Array ? bytes.length : bytes.heldBytes;
    return fileBytes + this.#symbols.heldBytes + this.#postings.heldBytes;
  }

  /**
   * Yields the matching series with their chunks that overlap `[fromMs, throughMs)`. Series without
   * such chunks are skipped.
   */
  *series(
    matchers: readonly CompiledMatcher[],
    fromMs: number,
    throughMs: number,
  ): Generator<SeriesRefs> {
    const window = { fromMs, throughMs };
    for (const cursor of this.walk(matchers)) {
      const chunks = cursor.chunks(window);
      if (chunks.length === 0) continue;
      yield { labels: cursor.labels(), fingerprint: cursor.fingerprint, chunks };
    }
  }

  /** Yields the matching series with all their chunks, including series that have none. */
  *wholeSeries(matchers: readonly CompiledMatcher[] = []): Generator<SeriesRefs> {
    for (const cursor of this.walk(matchers)) {
      const chunks = cursor.chunks(UNBOUNDED_WINDOW);
      yield { labels: cursor.labels(), fingerprint: cursor.fingerprint, chunks };
    }
  }

  /** Like `wholeSeries`, with the reference by which an edit names a series. */
  *storedSeries(): Generator<StoredSeries> {
    for (const cursor of this.walk()) yield cursor.read();
  }

  /** Returns all label names in byte order. */
  labelNames(): string[] {
    return this.#postings.names();
  }

  /** Returns the values of a label among the matching series in byte order, regardless of time. */
  labelValues(name: string, matchers: readonly CompiledMatcher[] = []): string[] {
    const refs = matchers.length === 0 ? undefined : this.select(matchers);
    // Fast path: every series matches, as in a single-tenant file.
    if (refs === undefined || refs.length === this.#postings.all().length)
      return [...this.#postings.values(name)];
    const matchingRefs = new RefSet(refs);
    const values: string[] = [];
    this.#postings.forEachValue(name, (value, index) => {
      if (matchingRefs.intersects(this.#postings.listAt(name, index))) values.push(value);
    });
    return values;
  }

  seriesCount(): number {
    return this.select([]).length;
  }

  /** Returns the references of the matching series in ascending order, regardless of time. */
  select(matchers: readonly CompiledMatcher[]): Refs {
    const { refs, untested } = select(this.#postings, matchers);
    if (untested.length === 0) return refs;
    const cursor = this.#createCursor();
    return refs.filter((reference) => {
      cursor.seek(reference);
      return cursor.matches(untested);
    });
  }

  /**
   * Creates a cache of decoded series, optionally omitting one label. The cache stops growing when
   * it and this reader together use `maxBytes`.
   */
  seriesCache(maxBytes: number, omittedLabel?: string): SeriesCache {
    const isFull = (bytes: number) => this.heldBytes + bytes >= maxBytes;
    return new SeriesCache(this.#createCursor(), this.#symbols, { isFull, omittedLabel });
  }

  /** Reads every series and postings list, and throws Corrupt if any is damaged. */
  verify(): void {
    for (const _ of this.verifyInSteps());
  }

  /** Like `verify`, but yields now and then, so that the caller can let other work run. */
  *verifyInSteps(): Generator<void> {
    let count = 0;
    let isOrdered = true;
    let previous = 0n;
    for (const cursor of this.walk()) {
      cursor.verifyLabels();
      cursor.chunks(UNBOUNDED_WINDOW);
      const { fingerprint } = cursor;
      isOrdered &&= fingerprint >= previous;
      previous = fingerprint;
      if (++count % SERIES_PER_STEP === 0) yield;
    }
    this.#postings.verify();
    this.#isOrdered = isOrdered;
  }

  /**
   * Like `walk`, but may skip the series outside a range. It trusts no table and no
   * order that `verify` has not checked, so it can show that a series is absent.
   */
  *walkAtLeast({ low, high }: FingerprintRange): Generator<SeriesCursor, void> {
    if (!this.#isOrdered) return yield* this.walk();
    const refs = this.#postings.all();
    const cursor = this.#createCursor();
    let first = 0;
    for (let end = refs.length; first < end;) {
      const middle = (first + end) >>> 1;
      cursor.seek(refs[middle]!);
      if (cursor.fingerprint < low) first = middle + 1;
      else end = middle;
    }
    for (const reference of refs.subarray(first)) {
      cursor.seek(reference);
      if (cursor.fingerprint > high) return;
      yield cursor;
    }
  }

  /** Yields one reused cursor at each matching series, for callers that seldom need its labels. */
  *walk(matchers: readonly CompiledMatcher[] = []): Generator<SeriesCursor, void> {
    const cursor = this.#createCursor();
    for (const reference of this.select(matchers)) {
      cursor.seek(reference);
      yield cursor;
    }
  }

  #createCursor(): SeriesCursor {
    return new SeriesCursor(this.bytes, this.#toc, this.version, this.#symbols);
  }

  /**
   * The version byte has no checksum, but the first series fails to decode under a wrong version.
   */
  #verifyVersion(): void {
    const [first] = this.#postings.all();
    if (first === undefined) return;
    const cursor = this.#createCursor();
    cursor.seek(first);
    // The results are discarded. These calls only check that decoding succeeds.
    cursor.labels();
    cursor.chunks(UNBOUNDED_WINDOW);
  }
}

/** An entry is a 64-bit series reference and a 64-bit fingerprint. */
const FINGERPRINT_ENTRY_BYTES = 16;

/** Only Loki uses this table, to locate the series of a shard. */
function verifyFingerprintTable(window: ByteWindow, offset: number): void {
  const cursor = readSection(window, offset, "fingerprint table");
  const count = cursor.u32();
  if (FINGERPRINT_ENTRY_BYTES * count !== cursor.remaining) {
    throw new Corrupt(`${count} fingerprints claimed in ${cursor.remaining} bytes`);
  }
}
