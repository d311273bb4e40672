/**
 * Iterates over all series of an index file without allocating per series. Only series, symbols and
 * the series count are verified, since a merge rebuilds the other sections.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { Corrupt } from "../../model/errors.ts";
import {
  CHECKSUM_BYTES,
  HEADER_BYTES,
  type IndexVersion,
  LIST_ALIGN,
  MAGIC,
  SERIES_ALIGN,
} from "./layout.ts";
import { readSection, verifyChecksum } from "./section.ts";
import { readToc, type Toc } from "./toc.ts";

/** An undecoded series. The object is reused and valid until the next one. */
export interface RawSeries {
  fingerprintHigh: number;
  fingerprintLow: number;
  /**
   * The labels as references into the file's string table ("symbols"), alternating name and value.
   * Only the first `2 * pairs` elements are valid.
   */
  refs: Uint32Array;
  /** The number of labels. */
  pairs: number;
  /** The number of chunks. They are encoded, as in index version 2, in `bytes[chunksAt, end)`. */
  count: number;
  chunksAt: number;
  end: number;
  readonly bytes: Uint8Array;
}

export interface WalkedFile {
  readonly version: IndexVersion;
  /** The payload of the symbol table. */
  readonly symbols: ByteCursor;
  forEachSeries(visit: (series: RawSeries) => void): void;
}

/** Opens a decompressed index file for iteration. Both opening and iterating may throw Corrupt. */
export function walkFile(bytes: Uint8Array): WalkedFile {
  const version = readVersion(bytes);
  const { toc } = readToc(bytes);
  const symbols = readSection(bytes, toc.symbols, "symbol table");
  // The first postings list contains every series.
  const expectedCount = readSection(
    bytes,
    alignUp(toc.postings, LIST_ALIGN),
    "postings list",
  ).u32();
  return {
    version,
    symbols,
    forEachSeries(visit) {
      const count = forEachSeries(bytes, toc, version, visit);
      if (count !== expectedCount)
        throw new Corrupt(`${count} series, ${expectedCount} in the postings`);
    },
  };
}

function forEachSeries(
  bytes: Uint8Array,
  toc: Toc,
  version: IndexVersion,
  visit: (series: RawSeries) => void,
): number {
  const end = toc.labelIndices;
  // The cursor is reused, since allocating one per series would take a quarter of the time.
  const cursor = new ByteCursor(bytes, 0, end);
  const raw: RawSeries = {
    fingerprintHigh: 0,
    fingerprintLow: 0,
    refs: new Uint32Array(64),
    pairs: 0,
    count: 0,
    chunksAt: 0,
    end: 0,
    bytes,
  };
  let count = 0;
  for (let at = alignUp(toc.series); at < end; at = alignUp(raw.end + CHECKSUM_BYTES)) {
    cursor.at = at;
    const size = cursor.uvarint();
    const start = cursor.at;
    raw.end = start + size;
    if (raw.end + CHECKSUM_BYTES > end) {
      throw new Corrupt(`series at ${at} claims ${size} bytes, series end at ${end}`);
    }
    verifyChecksum(bytes, start, raw.end, "series");
    readHead(cursor, raw);
    if (version === 3) skipMarkers(cursor, raw.count);
    raw.chunksAt = cursor.at;
    if (cursor.at > raw.end) throw new Corrupt(`series at ${at} is longer than ${size} bytes`);
    visit(raw);
    count++;
  }
  return count;
}

function readHead(cursor: ByteCursor, raw: RawSeries): void {
  raw.fingerprintHigh = cursor.u32();
  raw.fingerprintLow = cursor.u32();
  const pairs = cursor.uvarint();
  if (2 * pairs > cursor.left) throw new Corrupt(`${pairs} labels claimed in ${cursor.left} bytes`);
  if (2 * pairs > raw.refs.length) raw.refs = new Uint32Array(4 * pairs);
  for (let index = 0; index < 2 * pairs; index++) {
    const symbol = cursor.uvarint();
    if (symbol > 0xffffffff) throw new Corrupt(`symbol ${symbol} of a series`);
    raw.refs[index] = symbol;
  }
  raw.pairs = pairs;
  raw.count = cursor.uvarint();
}

/**
 * Skips the markers with which version 3 indexes a chunk list. For a series without chunks their
 * size is stored as 0, yet one byte (their count) follows.
 */
function skipMarkers(cursor: ByteCursor, chunks: number): void {
  cursor.skip(cursor.u32());
  if (chunks === 0) cursor.skip(1);
}

function alignUp(at: number, align: number = SERIES_ALIGN): number {
  return Math.ceil(at / align) * align;
}

function readVersion(bytes: Uint8Array): IndexVersion {
  if (bytes.length < HEADER_BYTES) throw new Corrupt(`index file has ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const magic = cursor.u32();
  if (magic !== MAGIC) throw new Corrupt(`index magic is ${magic.toString(16)}`);
  const version = cursor.u8();
  if (version === 1 || version === 2 || version === 3) return version;
  throw new Corrupt(`index version is ${version}`);
}
