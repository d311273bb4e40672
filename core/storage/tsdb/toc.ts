/**
 * Reads and writes the table of contents: the last 76 bytes of an index file, which hold the offset
 * of each section. Its checksum appears in the names of compacted files. Also reads the header.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ByteWindow } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { CHECKSUM_BYTES, HEADER_BYTES, type IndexVersion, MAGIC, TOC_BYTES } from "./layout.ts";
import { readChecksummed } from "./section.ts";

/** The file offset at which each section starts, and the file's time range. */
export interface Toc {
  readonly symbols: number;
  readonly series: number;
  readonly labelIndices: number;
  readonly labelIndicesTable: number;
  readonly postings: number;
  readonly postingsTable: number;
  readonly fingerprintOffsets: number;
  /** The time range of all chunks, in Unix milliseconds, inclusive; 0 without chunks. */
  readonly fromMs: number;
  readonly throughMs: number;
}

/** Checks the magic number at the start of the file and returns the version that follows it. */
export function readVersion(window: ByteWindow): IndexVersion {
  const { length } = window.source;
  if (length < HEADER_BYTES) throw new Corrupt(`index file has ${length} bytes`);
  const cursor = window.seek(0, HEADER_BYTES);
  const magic = cursor.u32();
  if (magic !== MAGIC) throw new Corrupt(`index magic is ${magic.toString(16)}`);
  const version = cursor.u8();
  if (version === 1 || version === 2 || version === 3) return version;
  throw new Corrupt(`index version is ${version}`);
}

export function readToc(window: ByteWindow): { toc: Toc; checksum: number } {
  const { length } = window.source;
  const end = length - CHECKSUM_BYTES;
  const start = length - TOC_BYTES;
  if (start < HEADER_BYTES) throw new Corrupt(`index file has ${length} bytes`);
  const cursor = readChecksummed(window, start, end, "table of contents");
  const readOffset = (): number => {
    const value = cursor.size64();
    if (value < HEADER_BYTES || value > start) {
      throw new Corrupt(`a section at ${value}, contents are in ${HEADER_BYTES} to ${start}`);
    }
    return value;
  };
  const toc = {
    symbols: readOffset(),
    series: readOffset(),
    labelIndices: readOffset(),
    labelIndicesTable: readOffset(),
    postings: readOffset(),
    postingsTable: readOffset(),
    fingerprintOffsets: readOffset(),
    fromMs: Number(cursor.i64()),
    throughMs: Number(cursor.i64()),
  };
  return { toc, checksum: window.seek(end, CHECKSUM_BYTES).u32() };
}

export function writeToc(out: ByteWriter, toc: Toc): void {
  const start = out.size;
  out.size64(toc.symbols);
  out.size64(toc.series);
  out.size64(toc.labelIndices);
  out.size64(toc.labelIndicesTable);
  out.size64(toc.postings);
  out.size64(toc.postingsTable);
  out.size64(toc.fingerprintOffsets);
  out.u64(BigInt(toc.fromMs));
  out.u64(BigInt(toc.throughMs));
  out.u32(crc32c(out.view(start)));
}
