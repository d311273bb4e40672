/** Counts and checks index segments, and the per-chunk skip files of earlier releases. Reports count both together. */
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { inspectSegment, listSegments, SegmentGone } from "../store/segments/files.ts";
import { SEGMENTS_PREFIX } from "../store/segments/keys.ts";
import { LEGACY_SKIP_PREFIX, parseLegacySkipKey } from "../store/segments/legacy-skip-files.ts";
import type { Finding } from "./finding.ts";
import type { ChunkId } from "./ref-table.ts";

export interface SegmentUsage {
  readonly files: number;
  readonly bytes: number;
}

export interface SegmentCheckResult extends SegmentUsage {
  /** Per-chunk files, which queries no longer read. */
  readonly outdated: number;
  /** The number of files that refer to deleted chunks. */
  readonly strays: number;
}

export async function measureSegments(
  store: ObjectStore,
  options: { readonly signal?: AbortSignal } = {},
): Promise<SegmentUsage> {
  const usage = { files: 0, bytes: 0 };
  for (const prefix of [SEGMENTS_PREFIX, LEGACY_SKIP_PREFIX]) {
    for await (const { size } of store.list(prefix, options)) {
      usage.files++;
      usage.bytes += size;
    }
  }
  return usage;
}

export interface CheckSegmentsOptions {
  readonly signal?: AbortSignal;
  readonly codecs: Codecs;
  readonly chunkExists: (chunk: ChunkId) => boolean | Promise<boolean>;
  /** Whether a file is read; all are counted. */
  readonly isWanted: (key: string) => boolean;
  readonly onFinding: (finding: Finding) => Promise<void>;
}

/** Queries work without segments, so a corrupt one is reported only as `unusual`. */
export async function checkSegments(
  store: ObjectStore,
  { signal, codecs, chunkExists, isWanted, onFinding }: CheckSegmentsOptions,
): Promise<SegmentCheckResult> {
  const check = { files: 0, bytes: 0, outdated: 0, strays: 0 };
  for await (const { key, size } of store.list(LEGACY_SKIP_PREFIX, signal && { signal })) {
    check.files++;
    check.bytes += size;
    const chunk = parseLegacySkipKey(key);
    if (chunk !== undefined && (await chunkExists(chunk))) check.outdated++;
    else check.strays++;
  }
  const storage = { objects: store, codecs, signal };
  for (const file of await listSegments(SEGMENTS_PREFIX, storage)) {
    const { key, tenant, size } = file;
    check.files++;
    check.bytes += size;
    if (!isWanted(key)) continue;
    const segment = await inspectSegment(file, storage, true);
    if (segment instanceof SegmentGone) continue;
    if (segment instanceof Corrupt) {
      const remedy = "queries read its chunks; compact index rebuilds it";
      await onFinding({ kind: "unusual", key, what: `${segment.message}: ${remedy}` });
      continue;
    }
    for (const { fingerprint, ref } of segment.chunks()) {
      if (await chunkExists({ tenant, fingerprint, ...ref })) continue;
      check.strays++;
      break;
    }
  }
  return check;
}
