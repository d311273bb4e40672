/**
 * Validates the age, size and metadata of pushed entries. Timestamps are compared as 32-bit lanes,
 * so only rejected entries allocate.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import type { Limits } from "../../model/limits.ts";
import { NS_PER_MS } from "../../model/time.ts";
import { metadataBytes } from "../../storage/chunk/metadata-bytes.ts";
import { compactSymbols, pickRows } from "../../storage/chunk/sort.ts";
import {
  lineTooLong,
  metadataDisallowed,
  metadataTooLarge,
  metadataTooMany,
  type Rejection,
  tooNew,
  tooOld,
} from "./rejections.ts";

/** A tenant's limits, with the time bounds precomputed for one push. */
export class EntryValidator {
  readonly limits: Limits;
  readonly oldest: bigint;
  readonly newest: bigint;
  /** Two lanes each: oldest, newest. */
  readonly #bounds: Uint32Array;

  constructor(limits: Limits, now: bigint) {
    this.limits = limits;
    const age = BigInt(limits.rejectOldSamplesMaxAgeMs) * NS_PER_MS;
    this.oldest = limits.rejectOldSamples ? now - age : -(2n ** 63n);
    this.newest = now + BigInt(limits.creationGracePeriodMs) * NS_PER_MS;
    const bounds = BigInt64Array.of(this.oldest, this.newest);
    this.#bounds = new Uint32Array(bounds.buffer);
  }

  /**
   * Returns why a row is rejected, or undefined if it is valid. `lanes` is a view of `block.times`.
   */
  validate(stream: string, block: Block, lanes: Uint32Array, row: number): Rejection | undefined {
    const bounds = this.#bounds;
    if (isBefore(lanes, row, bounds, 0)) return tooOld(stream, block.times[row]!, this);
    if (isBefore(bounds, 1, lanes, row)) return tooNew(stream, block.times[row]!);
    const size = block.ends[row]! - block.starts[row]!;
    const { maxLineSize } = this.limits;
    if (size > maxLineSize && maxLineSize > 0) return lineTooLong(stream, size, maxLineSize);
    return block.metadata === undefined
      ? undefined
      : this.#validateMetadata(stream, block.metadata, row);
  }

  #validateMetadata(stream: string, metadata: MetadataColumn, row: number): Rejection | undefined {
    const count = metadata.firsts[row + 1]! - metadata.firsts[row]!;
    if (count === 0) return undefined;
    const { limits } = this;
    if (!limits.allowStructuredMetadata) return metadataDisallowed(stream);
    const size = metadataBytes(metadata, row);
    const sizeMax = limits.maxStructuredMetadataSize;
    const countMax = limits.maxStructuredMetadataEntriesCount;
    if (sizeMax > 0 && size > sizeMax) return metadataTooLarge(stream, size, sizeMax);
    if (countMax > 0 && count > countMax) return metadataTooMany(stream, count, countMax);
    return undefined;
  }
}

/** Two's complement: the high lane is signed, the low one is not. */
function isBefore(a: Uint32Array, rowA: number, b: Uint32Array, rowB: number): boolean {
  const highA = a[2 * rowA + 1]! | 0;
  const highB = b[2 * rowB + 1]! | 0;
  return highA < highB || (highA === highB && a[2 * rowA]! < b[2 * rowB]!);
}

/** Returns the given rows, sharing the text but keeping only their own symbols. */
export function selectRows(block: Block, rows: readonly number[]): Block {
  return compactSymbols(pickRows(block, Uint32Array.from(rows)));
}

/** What was cut off lines. */
export interface Truncated {
  readonly lines: number;
  readonly bytes: number;
}

/**
 * Truncates lines in place to `sizeMax` bytes, ending in `identifier`. This is safe because the
 * distributor owns the buffer and lines only shrink.
 */
export function truncateLines(block: Block, sizeMax: number, identifier: string): Truncated {
  const suffix = utf8(identifier).subarray(0, sizeMax);
  let lines = 0;
  let bytes = 0;
  for (let row = 0; row < block.rows; row++) {
    const excess = block.ends[row]! - block.starts[row]! - sizeMax;
    if (excess <= 0) continue;
    lines++;
    bytes += excess;
    block.ends[row] = block.ends[row]! - excess;
    block.text.set(suffix, block.ends[row]! - suffix.length);
  }
  return { lines, bytes };
}

/**
 * If an entry has its predecessor's original or adjusted timestamp but a different line, moves it
 * one nanosecond past the predecessor.
 */
export function incrementDuplicateTimestamps(block: Block): void {
  const { times } = block;
  let previousOriginal = times[0];
  for (let row = 1; row < block.rows; row++) {
    const time = times[row]!;
    if ((time === previousOriginal || time === times[row - 1]) && !sameLine(block, row - 1, row)) {
      times[row] = times[row - 1]! + 1n;
    }
    previousOriginal = time;
  }
}

function sameLine({ text, starts, ends }: Block, a: number, b: number): boolean {
  const size = ends[a]! - starts[a]!;
  if (ends[b]! - starts[b]! !== size) return false;
  for (let index = 0; index < size; index++) {
    if (text[starts[a]! + index] !== text[starts[b]! + index]) return false;
  }
  return true;
}
