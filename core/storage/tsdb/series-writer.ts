/**
 * Writes the series section of a TSDB index file. Each series is a length, a body and a checksum.
 * The body holds the fingerprint, the labels as indexes into the file's string table ("symbols"),
 * and the chunk list. See FORMAT.md.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { ChunkListWriter } from "./chunk-list.ts";
import { SERIES_ALIGN } from "./layout.ts";
import { pad } from "./section.ts";

/**
 * A series to be written. `pairs` has one number per label. By the time of writing, each must be an
 * index into the sorted list of `RankedPair`s.
 */
export interface PendingSeries {
  readonly pairs: Uint32Array;
  readonly fingerprint: bigint;
  /** The upper 53 bits of the fingerprint, which sort faster than a bigint. */
  readonly sortKey: number;
}

/** Drops the lowest 11 of a fingerprint's 64 bits, so that the rest fits a number exactly. */
export function toSortKey(fingerprint: bigint): number {
  return Number(fingerprint >> 11n);
}

/**
 * A label, as the symbol numbers of its name and value. A file's distinct labels are listed in
 * order of name and value.
 */
export interface RankedPair {
  readonly nameSymbol: number;
  readonly valueSymbol: number;
}

/** The time range of all chunks written so far. As in Loki, 0 means unset. */
export interface ChunkBounds {
  fromMs: number;
  throughMs: number;
}

/** Encodes series one at a time and tracks the time range of their chunks. */
class SeriesWriter {
  readonly bounds: ChunkBounds = { fromMs: 0, throughMs: 0 };
  readonly #pairs: readonly RankedPair[];
  readonly #chunkListWriter: ChunkListWriter;
  readonly #body = new ByteWriter(4096);

  constructor(version: 2 | 3, pairs: readonly RankedPair[]) {
    this.#pairs = pairs;
    this.#chunkListWriter = new ChunkListWriter(version);
  }

  /** The chunks must be sorted and `out` must be aligned. */
  write(
    out: ByteWriter,
    { fingerprint, pairs }: Pick<PendingSeries, "fingerprint" | "pairs">,
    chunks: ChunkColumns,
  ): void {
    const body = this.#body;
    body.reset();
    body.u64(fingerprint);
    body.uvarint(pairs.length);
    for (const pair of pairs) {
      body.uvarint(this.#pairs[pair]!.nameSymbol);
      body.uvarint(this.#pairs[pair]!.valueSymbol);
    }
    this.#chunkListWriter.write(body, chunks);
    extendBounds(this.bounds, chunks);
    writeSeriesBody(out, body.view());
  }
}

export function writeSeriesBody(out: ByteWriter, body: Uint8Array): void {
  out.uvarint(body.length);
  out.raw(body);
  out.u32(crc32c(body));
}

export function extendBounds(
  bounds: ChunkBounds,
  { fromMs, throughMs, count }: ChunkColumns,
): void {
  for (let index = 0; index < count; index++) {
    const from = fromMs[index]!;
    const through = throughMs[index]!;
    if (bounds.fromMs === 0 || from < bounds.fromMs) bounds.fromMs = from;
    if (bounds.throughMs === 0 || through > bounds.throughMs) bounds.throughMs = through;
  }
}

/**
 * Writes the series in the given order. Returns their time range and their references, which are
 * file offsets divided by the alignment.
 */
export function writeSeries(
  out: ByteWriter,
  version: 2 | 3,
  series: readonly (PendingSeries & { readonly chunks: readonly ChunkRef[] })[],
  pairs: readonly RankedPair[],
): ChunkBounds & { refs: Uint32Array } {
  const refs = new Uint32Array(series.length);
  const writer = new SeriesWriter(version, pairs);
  const columns = new ChunkColumns();
  series.forEach((entry, ordinal) => {
    columns.clear();
    columns.addAll(entry.chunks);
    columns.sortUnique();
    pad(out, SERIES_ALIGN);
    refs[ordinal] = out.size / SERIES_ALIGN;
    writer.write(out, entry, columns);
  });
  return { refs, ...writer.bounds };
}
