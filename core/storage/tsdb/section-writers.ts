/**
 * Writes the sections of a TSDB index file that precede and follow the series. See FORMAT.md.
 *
 * "Symbols" are the sorted label names and values, which other sections refer to by number. A label
 * pair's "rank" is its position among all pairs, sorted by name and value. A label index lists the
 * values of one name, and a postings list the series that have one pair; each kind has a table of
 * offsets.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { FINGERPRINT_STEP, LABEL_INDEX_KEYS, LIST_ALIGN, POSTINGS_KEYS } from "./layout.ts";
import { pad, writeSection } from "./section.ts";
import type { PendingSeries, RankedPair } from "./series-writer.ts";
import { writeToc } from "./toc.ts";

/**
 * Symbols in their file encoding. Symbol s, including its length prefix, is `bytes[starts[s],
 * starts[s + 1])`.
 */
interface EncodedSymbols {
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly starts: Uint32Array;
}

/** Encodes every symbol once; the tables that repeat them copy the bytes. */
export function encodeSymbols(symbols: readonly string[]): EncodedSymbols {
  const out = new ByteWriter(16 * symbols.length + 16);
  const starts = new Uint32Array(symbols.length + 1);
  symbols.forEach((symbol, index) => {
    out.string(symbol);
    starts[index + 1] = out.size;
  });
  return { count: symbols.length, bytes: out.view(), starts };
}

export function writeSymbols(out: ByteWriter, symbols: EncodedSymbols): void {
  writeSection(out, () => {
    out.u32(symbols.count);
    out.raw(symbols.bytes);
  });
}

function writeSymbol(out: ByteWriter, { bytes, starts }: EncodedSymbols, symbol: number): void {
  out.slice(bytes, starts[symbol]!, starts[symbol + 1]!);
}

/** The range [first, end) of the sorted label pairs that share one name. */
export interface NamePairs {
  readonly nameSymbol: number;
  readonly first: number;
  end: number;
}

function groupPairsByName(pairs: readonly RankedPair[]): NamePairs[] {
  const names: NamePairs[] = [];
  pairs.forEach(({ nameSymbol }, rank) => {
    const last = names.at(-1);
    if (last?.nameSymbol === nameSymbol) last.end++;
    else names.push({ nameSymbol, first: rank, end: rank + 1 });
  });
  return names;
}

/** Writes the list of values of each label name, and returns the lists' offsets. */
function writeLabelIndices(
  out: ByteWriter,
  names: readonly NamePairs[],
  pairs: readonly RankedPair[],
): number[] {
  return names.map(({ first, end }) => {
    pad(out, LIST_ALIGN);
    const offset = out.size;
    writeSection(out, () => {
      out.u32(LABEL_INDEX_KEYS);
      out.u32(end - first);
      for (let rank = first; rank < end; rank++) out.u32(pairs[rank]!.valueSymbol);
    });
    return offset;
  });
}

/**
 * Writes the postings lists and returns their offsets: first the list of all series, then one per
 * label pair.
 */
function writePostings(
  out: ByteWriter,
  series: readonly PendingSeries[],
  refs: Uint32Array,
  pairCount: number,
): Float64Array {
  const { listStarts, groupedRefs } = groupSeriesByPair(series, refs, pairCount);
  const listOffsets = new Float64Array(pairCount + 1);
  const writeList = (list: Uint32Array): number => {
    pad(out, LIST_ALIGN);
    const offset = out.size;
    writeSection(out, () => {
      out.u32(list.length);
      for (const reference of list) out.u32(reference);
    });
    return offset;
  };
  listOffsets[0] = writeList(refs);
  for (let pair = 0; pair < pairCount; pair++) {
    listOffsets[pair + 1] = writeList(
      groupedRefs.subarray(listStarts[pair]!, listStarts[pair + 1]!),
    );
  }
  return listOffsets;
}

/**
 * Groups series by label pair with a counting sort. The ascending series of pair p are in
 * `groupedRefs`, from `listStarts[p]` up to `listStarts[p + 1]`.
 */
function groupSeriesByPair(
  series: readonly PendingSeries[],
  refs: Uint32Array,
  pairCount: number,
): { listStarts: Uint32Array; groupedRefs: Uint32Array } {
  const listStarts = new Uint32Array(pairCount + 1);
  // Count the series of each pair, then turn the counts into running totals.
  for (const { pairs } of series) for (const pair of pairs) listStarts[pair + 1]!++;
  for (let pair = 0; pair < pairCount; pair++) listStarts[pair + 1]! += listStarts[pair]!;
  const groupedRefs = new Uint32Array(listStarts[pairCount]!);
  const writePositions = listStarts.slice();
  series.forEach(({ pairs }, ordinal) => {
    for (const pair of pairs) groupedRefs[writePositions[pair]!++] = refs[ordinal]!;
  });
  return { listStarts, groupedRefs };
}

function writeLabelIndicesTable(
  out: ByteWriter,
  names: readonly NamePairs[],
  listOffsets: readonly number[],
  symbols: EncodedSymbols,
): void {
  writeSection(out, () => {
    out.u32(names.length);
    names.forEach(({ nameSymbol }, index) => {
      out.uvarint(LABEL_INDEX_KEYS);
      writeSymbol(out, symbols, nameSymbol);
      out.uvarint(listOffsets[index]!);
    });
  });
}

function writePostingsTable(
  out: ByteWriter,
  pairs: readonly RankedPair[],
  listOffsets: Float64Array,
  symbols: EncodedSymbols,
): void {
  writeSection(out, () => {
    out.u32(listOffsets.length);
    // The first entry has an empty name and value, and points to the list of all series.
    out.uvarint(POSTINGS_KEYS);
    out.string("");
    out.string("");
    out.uvarint(listOffsets[0]!);
    pairs.forEach(({ nameSymbol, valueSymbol }, rank) => {
      out.uvarint(POSTINGS_KEYS);
      writeSymbol(out, symbols, nameSymbol);
      writeSymbol(out, symbols, valueSymbol);
      out.uvarint(listOffsets[rank + 1]!);
    });
  });
}

function writeFingerprints(
  out: ByteWriter,
  series: readonly PendingSeries[],
  refs: Uint32Array,
): void {
  writeSection(out, () => {
    out.u32(Math.ceil(series.length / FINGERPRINT_STEP));
    for (let ordinal = 0; ordinal < series.length; ordinal += FINGERPRINT_STEP) {
      out.size64(refs[ordinal]!);
      out.u64(series[ordinal]!.fingerprint);
    }
  });
}

// Writes the sections after the series: label indices, postings, their offset tables, fingerprints
// and the table of contents.

export interface TrailerContent {
  readonly encodedSymbols: EncodedSymbols;
  readonly pairs: readonly RankedPair[];
  readonly series: readonly PendingSeries[];
  /** The file offset of each series, divided by 16. */
  readonly refs: Uint32Array;
  /** The file offsets of the symbol and series sections. */
  readonly symbolsStart: number;
  readonly seriesStart: number;
  readonly fromMs: number;
  readonly throughMs: number;
}

/** Writes everything that follows the series. */
export function writeTrailer(out: ByteWriter, content: TrailerContent): void {
  const { encodedSymbols, pairs, series, refs, symbolsStart, seriesStart, fromMs, throughMs } =
    content;
  const labelIndicesStart = out.size;
  const names = groupPairsByName(pairs);
  const labelIndices = writeLabelIndices(out, names, pairs);
  const postingsStart = out.size;
  const postings = writePostings(out, series, refs, pairs.length);
  const labelIndicesTableStart = out.size;
  writeLabelIndicesTable(out, names, labelIndices, encodedSymbols);
  const postingsTableStart = out.size;
  writePostingsTable(out, pairs, postings, encodedSymbols);
  const fingerprintTableStart = out.size;
  writeFingerprints(out, series, refs);
  writeToc(out, {
    symbols: symbolsStart,
    series: seriesStart,
    labelIndices: labelIndicesStart,
    labelIndicesTable: labelIndicesTableStart,
    postings: postingsStart,
    postingsTable: postingsTableStart,
    fingerprintOffsets: fingerprintTableStart,
    fromMs,
    throughMs,
  });
}
