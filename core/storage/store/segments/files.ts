/**
 * Lists, opens and removes the index segments (search indexes over the lines of many chunks) in an
 * object store.
 */
import { Corrupt } from "../../../model/errors.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { ObjectInfo, ObjectStore } from "../../../ports/object-store.ts";
import { openSegment, type Segment } from "../../segment/reader.ts";
import type { SegmentSource } from "../../segment/section-reader.ts";
import { DAMAGED_SUFFIX, parseListing, type SegmentFile } from "./keys.ts";

export interface SegmentStorage {
  readonly objects: ObjectStore;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
  /** Called after a segment has been deleted. */
  readonly onRemoved?: ((file: SegmentFile) => Promise<void>) | undefined;
}

/**
 * Thrown when a segment was deleted after it was listed, which is normal. It extends Corrupt so
 * that readers fall back to the chunks in the same way.
 */
export class SegmentGone extends Corrupt {}

export async function listSegments(
  prefix: string,
  { objects, signal }: Omit<SegmentStorage, "codecs">,
): Promise<SegmentFile[]> {
  const listed: ObjectInfo[] = [];
  for await (const info of objects.list(prefix, signal && { signal })) listed.push(info);
  return parseListing(listed);
}

/** Returns an uncached source that reads byte ranges of a stored segment. */
export function segmentSource(
  file: SegmentFile,
  { objects, codecs, signal }: SegmentStorage,
): SegmentSource {
  return {
    id: file.key,
    size: file.size,
    footerSize: file.footerSize,
    codecs,
    async read(offset, size, { stats }) {
      stats.segmentRequests++;
      const bytes = await objects.get(file.key, {
        range: { offset, size },
        ...(signal && { signal }),
      });
      if (bytes === undefined) throw new SegmentGone(`segment ${file.key} was removed`);
      stats.segmentRequestBytes += bytes.length;
      return bytes;
    },
  };
}

/**
 * Opens a segment for maintenance, returning the error if it is unusable. Optionally verifies the
 * checksum of every section.
 */
export async function inspectSegment(
  file: SegmentFile,
  storage: SegmentStorage,
  verifySections = false,
): Promise<Segment | Corrupt> {
  if (file.isMarkedDamaged) return new Corrupt("a query found the segment damaged");
  const access = { stats: newScanStats(), signal: storage.signal };
  try {
    const segment = await openSegment(segmentSource(file, storage), access);
    if (verifySections) await segment.verify(access);
    return segment;
  } catch (error) {
    if (error instanceof Corrupt) return error;
    throw error;
  }
}

/**
 * Deletes a segment. Its damage marker is deleted first, because a marker without a segment would
 * never be cleaned up.
 */
export async function removeSegment(
  file: SegmentFile,
  { objects, signal, onRemoved }: SegmentStorage,
): Promise<void> {
  if (file.isMarkedDamaged) await objects.delete(file.key + DAMAGED_SUFFIX, signal && { signal });
  await objects.delete(file.key, signal && { signal });
  await onRemoved?.(file);
}
