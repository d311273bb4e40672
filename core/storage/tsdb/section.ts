/** Framing of index sections: a length, a payload and the payload's CRC-32C. */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ByteWindow } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { CHECKSUM_BYTES } from "./layout.ts";

const LENGTH_BYTES = 4;

/** Verifies the section at `offset` and returns a cursor over its payload. */
export function readSection(window: ByteWindow, offset: number, sectionName: string): ByteCursor {
  const { start, end } = locateSection(window, offset, sectionName);
  return readChecksummed(window, start, end, sectionName);
}

/** Like `readSection`, for a payload that may not fit in memory. Returns its offsets. */
export function verifySection(window: ByteWindow, offset: number, sectionName: string): Range {
  const { start, end } = locateSection(window, offset, sectionName);
  let actual = 0;
  for (const piece of window.pieces(start, end)) actual = crc32c(piece, 0, piece.length, actual);
  compareChecksums(window.seek(end, CHECKSUM_BYTES).u32(), actual, start, sectionName);
  return { start, end };
}

export interface Range {
  readonly start: number;
  readonly end: number;
}

function locateSection(window: ByteWindow, offset: number, sectionName: string): Range {
  const size = window.seek(offset, LENGTH_BYTES).u32();
  const start = offset + LENGTH_BYTES;
  const { length } = window.source;
  if (start + size + CHECKSUM_BYTES > length)
    throw new Corrupt(`${sectionName} at ${offset} claims ${size} bytes of a file of ${length}`);
  return { start, end: start + size };
}

/** Returns a cursor over [start, end). Throws Corrupt unless its CRC-32C follows it. */
export function readChecksummed(
  window: ByteWindow,
  start: number,
  end: number,
  sectionName: string,
): ByteCursor {
  const cursor = window.seek(start, end - start + CHECKSUM_BYTES);
  const payload = new ByteCursor(cursor.bytes, cursor.offset, cursor.offset + end - start);
  cursor.skip(end - start);
  const actual = crc32c(payload.bytes, payload.offset, payload.end);
  compareChecksums(cursor.u32(), actual, start, sectionName);
  return payload;
}

/** Verifies the series at `offset` and returns a cursor over its body. `window` is left at its end. */
export function readSeriesBody(window: ByteWindow, offset: number, sectionEnd: number): ByteCursor {
  const size = window.uvarintAt(offset);
  const start = window.position;
  if (start + size + CHECKSUM_BYTES > sectionEnd)
    throw new Corrupt(`series at ${offset} claims ${size} bytes, series end at ${sectionEnd}`);
  return readChecksummed(window, start, start + size, "series");
}

function compareChecksums(stored: number, actual: number, start: number, name: string): void {
  if (stored === actual) return;
  throw new Corrupt(
    `${name} at ${start}: checksum is ${stored.toString(16)}, of its bytes ${actual.toString(16)}`,
  );
}

/** Writes a section. The callback must append the payload to `out`. */
export function writeSection(out: ByteWriter, writePayload: () => void): void {
  const start = out.size;
  // Reserve space for the length, which is filled in below.
  out.u32(0);
  writePayload();
  out.patch32(start, out.size - start - LENGTH_BYTES);
  out.u32(crc32c(out.view(start + LENGTH_BYTES)));
}

/** Writes zeros up to the next multiple of `align`. */
export function pad(out: ByteWriter, align: number): void {
  out.zeros((align - (out.size % align)) % align);
}
