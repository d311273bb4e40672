/** Counts and verifies a bucket's index segments. */

import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { inspectSegment, listSegments, SegmentGone } from "../store/segments/files.ts";
import { SEGMENTS_PREFIX } from "../store/segments/keys.ts";
import type { Finding } from "./finding.ts";

export interface SegmentUsage {
  readonly files: number;
  readonly bytes: number;
}

export interface SegmentCheckResult extends SegmentUsage {
  /** The number of files that refer to deleted chunks. */
  readonly strays: number;
}

export async function measureSegments(
  store: ObjectStore,
  options: { readonly signal?: AbortSignal } = {},
): Promise<SegmentUsage> {
  const usage = { files: 0, bytes: 0 };
  for await (const { size } of store.list(SEGMENTS_PREFIX, options)) {
    usage.files++;
    usage.bytes += size;
  }
  return usage;
}

export interface CheckSegmentsOptions {
  readonly signal?: AbortSignal;
  readonly codecs: Codecs;
  readonly chunkExists: (chunk: ChunkName) => boolean | Promise<boolean>;
  /** Selects the segments to read and verify. The others are only counted. */
  readonly shouldVerify: (key: string) => boolean;
  readonly onFinding: (finding: Finding) => Promise<void>;
}

/**
 * Counts all segments and verifies the selected ones. Queries work without segments,
 * so a corrupt one is reported as `unusual`, which does not fail verification.
 */
export async function checkSegments(
  store: ObjectStore,
  { signal, codecs, chunkExists, shouldVerify, onFinding }: CheckSegmentsOptions,
): Promise<SegmentCheckResult> {
  const result = { files: 0, bytes: 0, strays: 0 };
  const storage = { objects: store, codecs, signal };
  for (const file of await listSegments(SEGMENTS_PREFIX, storage)) {
    const { key, tenant, size } = file;
    result.files++;
    result.bytes += size;
    if (!shouldVerify(key)) continue;
    // The last argument also verifies the checksum of every section.
    const segment = await inspectSegment(file, storage, true);
    if (segment instanceof SegmentGone) continue;
    if (segment instanceof Corrupt) {
      const remedy = "queries read its chunks; compact index rebuilds it";
      await onFinding({ kind: "unusual", key, what: `${segment.message}: ${remedy}` });
      continue;
    }
    for (const { fingerprint, ref } of segment.chunks()) {
      if (await chunkExists({ tenant, fingerprint, ...ref })) continue;
      result.strays++;
      break;
    }
  }
  return result;
}
