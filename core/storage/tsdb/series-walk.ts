/**
 * Iterates over all series of an index file without decoding them. Only series, symbols and
 * the series count are verified, since a merge rebuilds the other sections.
 */

import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { skipMarkers } from "./chunk-list.ts";
import { type IndexVersion, LIST_ALIGN, SERIES_ALIGN } from "./layout.ts";
import { readSeriesBody, verifySection } from "./section.ts";
import { readSeriesHead, type SeriesHead } from "./series-cursor.ts";
import { SymbolTable } from "./symbols.ts";
import { readToc, readVersion } from "./toc.ts";

/** An undecoded series. The object is reused and valid until the next one. */
export interface RawSeries extends SeriesHead {
  /** As in postings lists. */
  reference: number;
  chunkCount: number;
  /** Covers the chunks, encoded as in index version 2. */
  chunks: ByteCursor;
}

export interface WalkedFile {
  readonly version: IndexVersion;
  readonly symbols: SymbolTable;
  readonly series: Iterable<RawSeries>;
}

/** Opens a decompressed index file for iteration. Both opening and iterating may throw Corrupt. */
export function walkFile(bytes: ReadableBytes): WalkedFile {
  const window = new ByteWindow(bytes);
  const version = readVersion(window);
  const { toc } = readToc(window);
  const symbols = new SymbolTable(bytes, toc.symbols, version);
  // The first postings list contains every series.
  const { start } = verifySection(window, alignUp(toc.postings, LIST_ALIGN), "postings list");
  const expectedCount = window.seek(start, 4).u32();
  function* readSeries() {
    const raw: RawSeries = {
      reference: 0,
      fingerprintHigh: 0,
      fingerprintLow: 0,
      labelSymbols: new Uint32Array(64),
      labelCount: 0,
      chunkCount: 0,
      chunks: window.seek(0, 0),
    };
    const end = toc.labelIndices;
    let count = 0;
    for (let offset = alignUp(toc.series); offset < end; offset = alignUp(window.position)) {
      raw.reference = version === 1 ? offset : offset / SERIES_ALIGN;
      raw.chunks = readSeriesBody(window, offset, end);
      readSeriesHead(raw.chunks, raw);
      raw.chunkCount = raw.chunks.uvarint();
      if (version === 3) skipMarkers(raw.chunks, raw.chunkCount);
      yield raw;
      count++;
    }
    if (count !== expectedCount)
      throw new Corrupt(`${count} series, ${expectedCount} in the postings`);
  }
  return { version, symbols, series: readSeries() };
}

function alignUp(offset: number, align: number = SERIES_ALIGN): number {
  return Math.ceil(offset / align) * align;
}
