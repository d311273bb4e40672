/**
 * Encodes and decodes the chunk references of one series in a TSDB index file. Each reference
 * consists of its start (as a delta from the previous chunk's end), duration, size in KiB, entry
 * count and checksum. Version 3 groups the references into pages, and precedes the list with a
 * "marker" for each page. A marker holds the page's offset and time range, so that readers can skip
 * pages.
 */
import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Bug, Corrupt } from "../../model/errors.ts";
import type { ChunkColumns } from "./chunk-columns.ts";
import {
  CHUNKS_PER_PAGE,
  type IndexVersion,
  MIN_CHUNK_REF_BYTES,
  MIN_CHUNKS_FOR_MARKERS,
} from "./layout.ts";

/**
 * A query's time range in Unix milliseconds: `fromMs` is inclusive and `throughMs` is exclusive.
 * Chunks and page markers use the same field names, but their `throughMs` is inclusive.
 */
export interface Window {
  readonly fromMs: number;
  readonly throughMs: number;
}

export const UNBOUNDED_WINDOW: Window = { fromMs: -Infinity, throughMs: Infinity };

interface PageMarker {
  /** The number of chunks in the page. */
  readonly chunks: number;
  /** Bytes from the first chunk of the series to the first of the page. */
  readonly offset: number;
  /** The earliest start and the latest end of the page's chunks, both inclusive. */
  readonly fromMs: number;
  readonly throughMs: number;
}

/** Decodes the chunks of a series that overlap the window, in order of start time. */
export function readChunksInWindow(
  cursor: ByteCursor,
  version: IndexVersion,
  window: Window,
): ChunkRef[] {
  const overlapping: ChunkRef[] = [];
  let remaining = readCount(cursor);
  // The page that the cursor has jumped to. It is set only until its first chunk is read.
  let page: PageMarker | undefined;
  if (version === 3) {
    if (remaining >= MIN_CHUNKS_FOR_MARKERS && window !== UNBOUNDED_WINDOW) {
      const markers = readMarkers(cursor, remaining);
      page = markers.find((marker) => overlaps(marker, window));
      if (page === undefined) return overlapping;
      for (const skipped of markers) {
        if (skipped === page) break;
        remaining -= skipped.chunks;
      }
      cursor.skip(page.offset);
    } else {
      skipMarkers(cursor, remaining);
    }
  }
  let previousEndMs = 0;
  for (; remaining > 0; remaining--) {
    const delta = readVarint(cursor);
    // A start is stored relative to the previous chunk's end. After a jump to a page that end is
    // unknown, so take the start from the page's marker.
    const fromMs = page === undefined ? previousEndMs + delta : page.fromMs;
    page = undefined;
    const throughMs = fromMs + cursor.uvarint();
    const kb = cursor.uvarint();
    const entries = cursor.uvarint();
    const checksum = cursor.u32();
    if (fromMs >= window.throughMs) return overlapping;
    if (throughMs >= window.fromMs) overlapping.push({ fromMs, throughMs, checksum, kb, entries });
    previousEndMs = throughMs;
  }
  if (cursor.remaining > 0)
    throw new Corrupt(`${cursor.remaining} bytes after the chunks of a series`);
  return overlapping;
}

/**
 * Writes the chunk lists of series. In version 3 the markers come first but hold offsets into the
 * list, so both are built in scratch buffers.
 */
export class ChunkListWriter {
  readonly #version: 2 | 3;
  readonly #list = new ByteWriter();
  readonly #markers = new ByteWriter();

  constructor(version: 2 | 3) {
    this.#version = version;
  }

  /** Writes the chunk count and the chunks, which must be sorted by start time. */
  write(out: ByteWriter, chunks: ChunkColumns): void {
    const { count } = chunks;
    out.uvarint(count);
    if (this.#version === 2) {
      writeChunkColumns(out, chunks);
      return;
    }
    this.#list.reset();
    this.#markers.reset();
    const pages = Math.ceil(count / CHUNKS_PER_PAGE);
    this.#markers.uvarint(pages);
    for (let first = 0; first < count; first += CHUNKS_PER_PAGE) {
      const end = Math.min(first + CHUNKS_PER_PAGE, count);
      writeMarker(this.#markers, chunks, { first, end, offset: this.#list.size });
      writeChunkColumns(this.#list, chunks, first, end);
    }
    // A quirk of the format: for a series without chunks, the markers' size is written as 0, yet
    // one byte (the page count) follows.
    out.u32(pages === 0 ? 0 : this.#markers.size);
    out.raw(this.#markers.view());
    out.raw(this.#list.view());
  }
}

/** Decodes `count` chunks in the version 2 encoding and appends them to `chunks`. */
export function readChunkColumns(cursor: ByteCursor, count: number, chunks: ChunkColumns): void {
  let previousEndMs = 0;
  for (let remaining = checkedCount(cursor, count); remaining > 0; remaining--) {
    const fromMs = previousEndMs + readVarint(cursor);
    const throughMs = fromMs + cursor.uvarint();
    const kb = cursor.uvarint();
    const entries = cursor.uvarint();
    chunks.add(fromMs, throughMs, cursor.u32(), kb, entries);
    previousEndMs = throughMs;
  }
}

/**
 * Encodes the chunks [first, end) in the version 2 encoding, without a count. Deltas continue from
 * the chunk before `first`.
 */
export function writeChunkColumns(
  out: ByteWriter,
  chunks: ChunkColumns,
  first = 0,
  end = chunks.count,
): void {
  const { fromMs, throughMs, kb, entries, checksum } = chunks;
  let previousEndMs = first === 0 ? 0 : throughMs[first - 1]!;
  for (let index = first; index < end; index++) {
    writeVarint(out, fromMs[index]! - previousEndMs);
    previousEndMs = throughMs[index]!;
    out.uvarint(previousEndMs - fromMs[index]!);
    out.uvarint(kb[index]!);
    out.uvarint(entries[index]!);
    out.u32(checksum[index]!);
  }
}

/** Whether a chunk, whose end is inclusive, overlaps a window, whose end is exclusive. */
export function overlaps(chunk: Window, window: Window): boolean {
  return window.fromMs <= chunk.throughMs && window.throughMs > chunk.fromMs;
}

function readCount(cursor: ByteCursor): number {
  return checkedCount(cursor, cursor.uvarint());
}

function checkedCount(cursor: ByteCursor, count: number): number {
  if (count * MIN_CHUNK_REF_BYTES > cursor.remaining) {
    throw new Corrupt(`${count} chunks claimed in ${cursor.remaining} bytes`);
  }
  return count;
}

/** Skips the page markers. Without chunks their size is stored as 0, yet one byte follows. */
export function skipMarkers(cursor: ByteCursor, chunks: number): void {
  cursor.skip(cursor.u32());
  if (chunks === 0) cursor.skip(1);
}

function readMarkers(cursor: ByteCursor, chunks: number): PageMarker[] {
  const size = cursor.u32();
  const end = cursor.offset + (chunks === 0 ? 1 : size);
  const markers: PageMarker[] = [];
  let remaining = chunks;
  for (let pages = cursor.uvarint(); pages > 0; pages--) {
    const chunksInPage = cursor.uvarint();
    // Skip the page's size and entry count.
    cursor.skip(8);
    const offset = cursor.uvarint();
    const fromMs = readVarint(cursor);
    const throughMs = fromMs + readVarint(cursor);
    markers.push({ chunks: chunksInPage, offset, fromMs, throughMs });
    remaining -= chunksInPage;
  }
  if (cursor.offset !== end || remaining !== 0) {
    throw new Corrupt(
      `markers for ${chunks - remaining} of ${chunks} chunks end at ${cursor.offset}`,
    );
  }
  return markers;
}

function writeMarker(
  out: ByteWriter,
  chunks: ChunkColumns,
  page: { first: number; end: number; offset: number },
): void {
  let fromMs = Infinity;
  let throughMs = 0;
  let kb = 0;
  let entries = 0;
  for (let index = page.first; index < page.end; index++) {
    fromMs = Math.min(fromMs, chunks.fromMs[index]!);
    throughMs = Math.max(throughMs, chunks.throughMs[index]!);
    kb += chunks.kb[index]!;
    entries += chunks.entries[index]!;
  }
  out.uvarint(page.end - page.first);
  out.u32(kb);
  out.u32(entries);
  out.uvarint(page.offset);
  writeVarint(out, fromMs);
  writeVarint(out, throughMs - fromMs);
}

/** Reads a zigzag varint below 2^52. That is enough for milliseconds and avoids a BigInt. */
function readVarint(cursor: ByteCursor): number {
  const raw = cursor.uvarint();
  return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2;
}

function writeVarint(out: ByteWriter, value: number): void {
  // `assert` would format its message for every chunk.
  if (!Number.isSafeInteger(2 * value)) throw new Bug(`a time or difference of ${value} ms`);
  out.uvarint(value < 0 ? -2 * value - 1 : 2 * value);
}
