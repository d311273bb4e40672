/**
 * Writes the sections after the series: label indices, postings, their offset tables, fingerprints
 * and the table of contents.
 */
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import {
  type EncodedSymbols,
  groupPairsByName,
  writeFingerprints,
  writeLabelIndices,
  writeLabelIndicesTable,
  writePostings,
  writePostingsTable,
} from "./section-writers.ts";
import type { PendingSeries, RankedPair } from "./series-writer.ts";
import { writeToc } from "./toc.ts";

export interface TrailerContent {
  readonly encoded: EncodedSymbols;
  readonly pairs: readonly RankedPair[];
  readonly series: readonly PendingSeries[];
  /** Where each series lies, in units of 16 bytes. */
  readonly refs: Uint32Array;
  /** Where the sections before lie in the file. */
  readonly symbolsAt: number;
  readonly seriesAt: number;
  readonly fromMs: number;
  readonly throughMs: number;
}

/** `base` is the file offset of `out`'s first byte, a multiple of 16. */
export function writeTrailer(out: ByteWriter, content: TrailerContent, base = 0): void {
  const { encoded, pairs, series, refs, symbolsAt, seriesAt, fromMs, throughMs } = content;
  const at = () => base + out.size;
  const labelIndicesAt = at();
  const names = groupPairsByName(pairs);
  const labelIndices = writeLabelIndices(out, names, pairs).map((offset) => base + offset);
  const postingsAt = at();
  const postings = writePostings(out, series, refs, pairs.length).map((offset) => base + offset);
  const labelIndicesTableAt = at();
  writeLabelIndicesTable(out, names, labelIndices, encoded);
  const postingsTableAt = at();
  writePostingsTable(out, pairs, postings, encoded);
  const fingerprintOffsetsAt = at();
  writeFingerprints(out, series, refs);
  writeToc(out, {
    symbols: symbolsAt,
    series: seriesAt,
    labelIndices: labelIndicesAt,
    labelIndicesTable: labelIndicesTableAt,
    postings: postingsAt,
    postingsTable: postingsTableAt,
    fingerprintOffsets: fingerprintOffsetsAt,
    fromMs,
    throughMs,
  });
}
