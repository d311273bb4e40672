/**
 * Object keys of index segments, the search indexes over the contents of chunks:
 * `lokits/segments/<tenant>/<day>/` followed by
 * `<created>-<first end>-<last end>-<footer size>-<crc32c>[-full].seg`.
 *
 * The two ends are the earliest and latest end time of the segment's chunks, in milliseconds since
 * the start of the day. A key therefore suffices to choose a segment from a listing, and to read
 * its footer with one request.
 *
 * The objects of an ID summary are segments without chunks. Their first end is after their last, so
 * that no query looks for a chunk in them.
 */
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { ObjectInfo } from "../../../ports/object-store.ts";

export const SEGMENTS_PREFIX = "lokits/segments/";
/** An empty object under a segment's key with this suffix tells other processes of its damage. */
export const DAMAGED_SUFFIX = ".damaged";

/** The chunks of a tenant that end on one UTC day. No segment spans two partitions. */
export interface Partition {
  readonly tenant: string;
  /** Days since 1970. */
  readonly day: number;
}

export interface SegmentName extends Partition {
  readonly createdMs: number;
  /** The earliest and latest end time of the segment's chunks. */
  readonly firstEndMs: number;
  readonly lastEndMs: number;
  readonly footerSize: number;
  /** The builder reached its memory bound, so a merge would gain nothing. */
  readonly isFull: boolean;
}

/** The first end of an ID summary's head and of its parts. Their last end is 0. */
export const SUMMARY_ENDS = { summary: 1, part: 2 } as const;

export interface SegmentFile extends SegmentName {
  readonly kind: "chunks" | keyof typeof SUMMARY_ENDS;
  readonly key: string;
  /** The CRC-32C of the whole object. */
  readonly checksum: number;
  readonly size: number;
  readonly isMarkedDamaged: boolean;
}

/**
 * Returns the day on which a chunk ends. The end time is used because it determines both flushing
 * and retention.
 */
export function partitionDay(ref: Pick<ChunkRef, "throughMs">): number {
  return Math.floor(ref.throughMs / DAY_MS);
}

export function partitionPrefix({ tenant, day }: Partition): string {
  return `${SEGMENTS_PREFIX}${tenant}/${day}/`;
}

export function segmentKey(name: SegmentName, checksum: number): string {
  const dayMs = name.day * DAY_MS;
  const numbers = [
    name.createdMs,
    name.firstEndMs - dayMs,
    name.lastEndMs - dayMs,
    name.footerSize,
  ];
  return `${partitionPrefix(name)}${numbers.join("-")}-${checksum.toString(16)}${name.isFull ? "-full" : ""}.seg`;
}

const SEGMENT_KEY_PATTERN =
  /^lokits\/segments\/([^/]+)\/(-?\d+)\/(\d+)-(\d+)-(\d+)-(\d+)-([0-9a-f]+)(-full)?\.seg$/;

/** Parses the segments in a listing, newest first, so that a merged segment precedes its inputs. */
export function parseListing(objects: readonly ObjectInfo[]): SegmentFile[] {
  const keys = new Set(objects.map(({ key }) => key));
  const files: SegmentFile[] = [];
  for (const { key, size } of objects) {
    const match = SEGMENT_KEY_PATTERN.exec(key);
    if (match === null) continue;
    const day = Number(match[2]);
    const firstEnd = Number(match[4]);
    const lastEnd = Number(match[5]);
    const summaryKind = firstEnd === SUMMARY_ENDS.summary ? "summary" : "part";
    files.push({
      kind: firstEnd <= lastEnd ? "chunks" : summaryKind,
      key,
      checksum: Number.parseInt(match[7]!, 16),
      size,
      tenant: match[1]!,
      day,
      createdMs: Number(match[3]),
      firstEndMs: day * DAY_MS + firstEnd,
      lastEndMs: day * DAY_MS + lastEnd,
      footerSize: Number(match[6]),
      isFull: match[8] !== undefined,
      isMarkedDamaged: keys.has(key + DAMAGED_SUFFIX),
    });
  }
  return files.sort((a, b) => b.createdMs - a.createdMs);
}

export interface ChunkIdentity {
  readonly fingerprint: bigint;
  readonly ref: Pick<ChunkRef, "fromMs" | "throughMs" | "checksum">;
}

/** Returns an ID for a chunk that is unique within its tenant. */
export function chunkId({ fingerprint, ref }: ChunkIdentity): string {
  return [fingerprint, ref.fromMs, ref.throughMs, ref.checksum].join(":");
}
