/**
 * Reads the records of one write-ahead log file (a "segment"). The file consists of 32 KiB pages,
 * and each record of one or more fragments that never cross a page. A fragment has a type byte
 * (full, first, middle or last), a 16-bit size, a CRC-32C and its data.
 *
 * Loki stops at the first damage; here a damaged fragment loses only its record. Reading resumes at
 * the next fragment, or at the next page if that cannot be located.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { mapWithLookahead } from "../../lib/concurrency/lookahead.ts";
import {
  FRAGMENT,
  FRAGMENT_FLAGS,
  FRAGMENT_HEADER_SIZE,
  FRAGMENT_TYPE_MASK,
  MAX_RECORD_SIZE,
  PAGE_SIZE,
} from "./layout.ts";

/** The bytes that are read at a time. The disk reads further windows while one is decoded. */
const WINDOW_SIZE = 32 * PAGE_SIZE;
const READ_AHEAD_WINDOWS = 2;

/**
 * Recovering a damaged fragment's size from its checksum is slow, so it is tried at most this often
 * per page.
 */
const MAX_SEARCHES_PER_PAGE = 32;

/** A segment file that is read in ranges. The reader takes ownership of the returned bytes. */
export interface SegmentSource {
  readonly size: number;
  read(offset: number, size: number): Uint8Array | Promise<Uint8Array>;
}

/** A record as it was logged, still compressed if `flags` says so. The bytes may be kept. */
export interface RawRecord {
  readonly bytes: Uint8Array;
  /** Offset of its first fragment in the segment. */
  readonly offset: number;
  /** 0, SNAPPY_FLAG or ZSTD_FLAG. */
  readonly flags: number;
}

export interface SegmentVisitor {
  /** Receives each intact record in order. A returned promise is awaited. */
  record(record: RawRecord): void | Promise<void>;
  damage(damage: Omit<Damage, "segment">): void;
  /** Called after every window with the bytes read so far. */
  progress?(done: number): void;
}

/** Reads a segment from its start to its end, a window of pages at a time. */
export async function readSegment(
  source: Uint8Array | SegmentSource,
  visitor: SegmentVisitor,
  signal?: AbortSignal,
): Promise<void> {
  const input = source instanceof Uint8Array ? createMemorySource(source) : source;
  const reader = new PageReader(input.size, visitor);
  const windows = Math.ceil(input.size / WINDOW_SIZE);
  const offsets = Array.from({ length: windows }, (_, index) => index * WINDOW_SIZE);
  const read = async (offset: number) =>
    await input.read(offset, Math.min(WINDOW_SIZE, input.size - offset));
  for await (const [offset, bytes] of mapWithLookahead(offsets, READ_AHEAD_WINDOWS, read)) {
    signal?.throwIfAborted();
    const window = padToPages(bytes);
    for (let page = 0; page < window.length; page += PAGE_SIZE) {
      for (const record of reader.readPage(window, page, offset)) {
        const visited = visitor.record(record);
        if (visited !== undefined) await visited;
      }
    }
    visitor.progress?.(offset + bytes.length);
  }
  reader.finish();
}

function createMemorySource(bytes: Uint8Array): SegmentSource {
  return { size: bytes.length, read: (offset, size) => bytes.subarray(offset, offset + size) };
}

/** Pads the last page with zeros, as Loki does. */
function padToPages(bytes: Uint8Array): Uint8Array {
  const partialPageBytes = bytes.length % PAGE_SIZE;
  if (partialPageBytes === 0) return bytes;
  const whole = new Uint8Array(bytes.length - partialPageBytes + PAGE_SIZE);
  whole.set(bytes);
  return whole;
}

/** Assembles records across the pages of one segment. */
class PageReader {
  readonly #segmentSize: number;
  readonly #visitor: SegmentVisitor;
  #fragments: Uint8Array[] = [];
  #recordSize = 0;
  #recordOffset = 0;
  #flags = 0;
  /** True after damage, so that the remaining fragments of a lost record are not reported again. */
  #skipping = false;

  constructor(size: number, visitor: SegmentVisitor) {
    this.#segmentSize = size;
    this.#visitor = visitor;
  }

  /**
   * Yields the records that end in the page at `start`. `windowOffset` is the window's offset in the
   * segment.
   */
  *readPage(window: Uint8Array, start: number, windowOffset: number): Generator<RawRecord> {
    const pageEnd = start + PAGE_SIZE;
    let searches = 0;
    for (let position = start; position < pageEnd && !isPadding(window, position, pageEnd);) {
      const problem = this.#validate(window, position, pageEnd, windowOffset);
      if (problem !== undefined) {
        const next = findNextFragment(window, position, pageEnd, {
          search: searches++ < MAX_SEARCHES_PER_PAGE,
        });
        this.#reportDamage(
          this.#isTruncated(window, position, next, windowOffset) ? "torn" : "corrupt",
          windowOffset + position,
          problem,
        );
        position = next;
        continue;
      }
      const dataStart = position + FRAGMENT_HEADER_SIZE;
      const next = dataStart + claimedSize(window, position);
      const record = this.#addFragment(
        window[position]!,
        window.subarray(dataStart, next),
        windowOffset + position,
      );
      if (record !== undefined) yield record;
      position = next;
    }
  }

  #validate(
    window: Uint8Array,
    position: number,
    pageEnd: number,
    windowOffset: number,
  ): string | undefined {
    // A truncated header, padded with zeros, could look like an empty fragment.
    const left = this.#segmentSize - windowOffset - position;
    if (left < FRAGMENT_HEADER_SIZE)
      return `fragment header ends with its segment after ${left} bytes`;
    return validateFragment(window, position, pageEnd);
  }

  /** Whether a damaged fragment is one that the segment's end cut off, and nothing is left after it. */
  #isTruncated(window: Uint8Array, position: number, next: number, windowOffset: number): boolean {
    if (windowOffset + next < this.#segmentSize) return false;
    const headerEnd = windowOffset + position + FRAGMENT_HEADER_SIZE;
    return (
      headerEnd > this.#segmentSize || headerEnd + claimedSize(window, position) > this.#segmentSize
    );
  }

  /** Reports an unfinished record at the end of the segment as torn. */
  finish(): void {
    if (this.#fragments.length === 0) return;
    this.#reportDamage(
      "torn",
      this.#recordOffset,
      `record ends with its segment after ${this.#recordSize} bytes`,
    );
  }

  /** Adds a valid fragment and returns the record that it completes, if any. */
  #addFragment(typeByte: number, payload: Uint8Array, offset: number): RawRecord | undefined {
    const type = typeByte & FRAGMENT_TYPE_MASK;
    const flags = typeByte & FRAGMENT_FLAGS;
    if (type === FRAGMENT.full || type === FRAGMENT.first) {
      if (this.#fragments.length > 0) {
        this.#reportDamage(
          "corrupt",
          this.#recordOffset,
          `record continues with fragment type ${type}`,
        );
        // A record began while another was unfinished. At the start of a page, this fragment may
        // really be the continuation, with a damaged type byte, so drop it. Elsewhere it must be a
        // new record, because a continuation always starts its page.
        if (offset % PAGE_SIZE === 0) return undefined;
      }
      this.#skipping = false;
      if (type === FRAGMENT.full) return { bytes: payload, offset, flags };
      this.#begin(payload, offset, flags);
      return undefined;
    }
    if (this.#fragments.length === 0) {
      if (!this.#skipping)
        this.#reportDamage("corrupt", offset, `fragment type ${type} begins a record`);
      return undefined;
    }
    if (flags !== this.#flags) {
      this.#reportDamage("corrupt", offset, `compression changes from ${this.#flags} to ${flags}`);
      return undefined;
    }
    if (this.#recordSize + payload.length > MAX_RECORD_SIZE) {
      this.#reportDamage(
        "corrupt",
        this.#recordOffset,
        `record is larger than ${MAX_RECORD_SIZE} bytes`,
      );
      return undefined;
    }
    this.#fragments.push(payload);
    this.#recordSize += payload.length;
    return type === FRAGMENT.last ? this.#complete() : undefined;
  }

  #begin(payload: Uint8Array, offset: number, flags: number): void {
    this.#fragments = [payload];
    this.#recordSize = payload.length;
    this.#recordOffset = offset;
    this.#flags = flags;
  }

  #complete(): RawRecord {
    const bytes = new Uint8Array(this.#recordSize);
    let size = 0;
    for (const fragment of this.#fragments) {
      bytes.set(fragment, size);
      size += fragment.length;
    }
    this.#fragments = [];
    return { bytes, offset: this.#recordOffset, flags: this.#flags };
  }

  #reportDamage(kind: Damage["kind"], offset: number, problem: string): void {
    this.#fragments = [];
    this.#recordSize = 0;
    this.#skipping = true;
    this.#visitor.damage({ kind, offset, what: problem });
  }
}

// Parses and validates the header of a fragment within a page.

/** The size that a fragment's header claims for its data. The header must be within the bytes. */
function claimedSize(bytes: Uint8Array, position: number): number {
  return (bytes[position + 1]! << 8) | bytes[position + 2]!;
}

/** The checksum that a fragment's header claims. */
function claimedChecksum(bytes: Uint8Array, position: number): number {
  return (
    ((bytes[position + 3]! << 24) |
      (bytes[position + 4]! << 16) |
      (bytes[position + 5]! << 8) |
      bytes[position + 6]!) >>>
    0
  );
}

function isValidTypeByte(typeByte: number): boolean {
  const type = typeByte & FRAGMENT_TYPE_MASK;
  const unknown = typeByte & ~FRAGMENT_TYPE_MASK & ~FRAGMENT_FLAGS;
  return type >= FRAGMENT.full && type <= FRAGMENT.last && unknown === 0;
}

/** Whether nothing but zeros follows up to the page's end. */
function isPadding(bytes: Uint8Array, position: number, pageEnd: number): boolean {
  while (position < pageEnd) if (bytes[position++] !== 0) return false;
  return true;
}

/**
 * Returns an error message for the fragment at `position` in a page that ends at `pageEnd`, or undefined if
 * it is valid. The checksum covers only the data, so the layout is checked too: a first or middle
 * fragment fills its page, and a middle or last one starts it.
 */
function validateFragment(
  bytes: Uint8Array,
  position: number,
  pageEnd: number,
): string | undefined {
  const capacity = pageEnd - position - FRAGMENT_HEADER_SIZE;
  const typeByte = bytes[position]!;
  if (capacity < 0 || typeByte === FRAGMENT.padding)
    return "unexpected non-zero byte in padded page";
  if (!isValidTypeByte(typeByte)) return `fragment type is ${typeByte}`;

  const size = claimedSize(bytes, position);
  if (size > capacity) return `fragment claims ${size} bytes, ${capacity} are left in its page`;

  const type = typeByte & FRAGMENT_TYPE_MASK;
  if ((type === FRAGMENT.first || type === FRAGMENT.middle) && size < capacity) {
    return `fragment of type ${type} leaves ${capacity - size} bytes of its page`;
  }
  const pageOffset = PAGE_SIZE - (pageEnd - position);
  if ((type === FRAGMENT.middle || type === FRAGMENT.last) && pageOffset > 0) {
    return `fragment of type ${type} starts ${pageOffset} bytes into its page`;
  }

  const dataStart = position + FRAGMENT_HEADER_SIZE;
  const checksum = crc32c(bytes, dataStart, dataStart + size);
  const claimed = claimedChecksum(bytes, position);
  return checksum === claimed
    ? undefined
    : `unexpected checksum ${hex(checksum)}, expected ${hex(claimed)}`;
}

function hex(checksum: number): string {
  return checksum.toString(16).padStart(8, "0");
}

// Finds where to resume reading after a damaged fragment. It never searches for a header inside the
// damaged data, because a log line could contain a forged fragment. Only the header's size, or the
// size that matches the header's checksum, is trusted.

/**
 * Returns the offset of the fragment after the damaged one at `position`, or the page's `pageEnd` if it
 * cannot be determined. With `search`, the size may be recovered from the checksum, which reads the
 * rest of the page.
 */
function findNextFragment(
  bytes: Uint8Array,
  position: number,
  pageEnd: number,
  { search }: { search: boolean },
): number {
  const dataStart = position + FRAGMENT_HEADER_SIZE;
  if (dataStart >= pageEnd) return pageEnd;
  const next = dataStart + claimedSize(bytes, position);
  const claimed = claimedChecksum(bytes, position);
  // Only the type byte is damaged.
  if (next > dataStart && next <= pageEnd && crc32c(bytes, dataStart, next) === claimed)
    return next;
  // The size field may be damaged, so try the checksum first. A wrong size could point to a valid
  // fragment and still skip others.
  if (search) {
    const found = findByChecksum(bytes, dataStart, pageEnd, claimed);
    if (found !== undefined) return found;
  }
  // The data or the checksum is damaged.
  return next <= pageEnd && reachesValidFragment(bytes, next, pageEnd) ? next : pageEnd;
}

/** Finds an end offset at which the checksum matches and the rest of the page is plausible. */
function findByChecksum(
  bytes: Uint8Array,
  dataStart: number,
  pageEnd: number,
  claimed: number,
): number | undefined {
  let checksum = 0;
  let checksummedUpTo = dataStart;
  for (let position = dataStart + 1; position <= pageEnd; position++) {
    if (!mayBeBoundary(bytes, position, pageEnd)) continue;
    checksum = crc32c(bytes, checksummedUpTo, position, checksum);
    checksummedUpTo = position;
    if (checksum === claimed && reachesValidFragment(bytes, position, pageEnd)) return position;
  }
  return undefined;
}

/** A cheap test for a fragment, padding or the page's end. */
function mayBeBoundary(bytes: Uint8Array, position: number, pageEnd: number): boolean {
  if (position === pageEnd || bytes[position] === 0) return true;
  return (
    isValidTypeByte(bytes[position]!) &&
    position + FRAGMENT_HEADER_SIZE + claimedSize(bytes, position) <= pageEnd
  );
}

/** Whether a valid fragment or the page's end is reachable, possibly past more damage. */
function reachesValidFragment(bytes: Uint8Array, position: number, pageEnd: number): boolean {
  while (pageEnd - position >= FRAGMENT_HEADER_SIZE && !isPadding(bytes, position, pageEnd)) {
    if (validateFragment(bytes, position, pageEnd) === undefined) return true;
    if (!isValidTypeByte(bytes[position]!)) return false;
    position += FRAGMENT_HEADER_SIZE + claimedSize(bytes, position);
  }
  return position <= pageEnd && isPadding(bytes, position, pageEnd);
}

/** A damaged region of the WAL. It is reported with its location, and reading continues. */
export interface Damage {
  /**
   * `torn`: the segment ends in the middle of a record, typically after a crash during a write.
   * `hole`: whole segments are missing.
   * `corrupt`: any other damage.
   */
  readonly kind: "corrupt" | "torn" | "hole";
  /** Path of the segment: "00000003", "checkpoint.000002/00000000". */
  readonly segment: string;
  /** The byte offset in the segment at which the damaged record or fragment starts. */
  readonly offset: number;
  /** A description of the damage. */
  readonly what: string;
}
