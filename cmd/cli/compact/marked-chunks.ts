/**
 * Reads the compactor's mark files, which list chunks that have been removed from the index and
 * await deletion.
 */

import { Corrupt } from "../../../core/model/errors.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import type { ChunkName } from "../../../core/storage/chunk/keys.ts";
import { MARKS_PREFIX } from "../../../core/storage/compactor/keys.ts";
import {
  type MarkSelection,
  selectMarkedChunks,
} from "../../../core/storage/compactor/marked-chunks.ts";
import { decodeMarks } from "../../../core/storage/compactor/marks.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Flags } from "../../terminal/flags.ts";
import { Progress } from "../../terminal/progress.ts";
import { loadAppliedDeletes } from "./store-state.ts";

/**
 * Returns false if any mark file is corrupt. In that case there is no telling whether an unindexed
 * chunk was dropped from the index by accident or on purpose.
 */
export async function areMarksReadable(store: ObjectStore): Promise<boolean> {
  for await (const { key } of store.list(MARKS_PREFIX)) {
    const bytes = await store.get(key);
    try {
      if (bytes !== undefined) decodeMarks(bytes);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      return false;
    }
  }
  return true;
}

/**
 * Yields the marked chunks that have one of the given verdicts. Corrupt mark files are reported on
 * stderr and skipped.
 */
export async function* readMarkedChunks(
  bucket: Bucket,
  flags: Flags,
  { signal, ...selection }: MarkSelection & { readonly signal: AbortSignal },
): AsyncGenerator<ChunkName> {
  const progress = new Progress("marks", {
    quiet: flags.isEnabled("quiet"),
    unit: "chunks",
    showsRate: false,
  });
  yield* selectMarkedChunks(
    {
      ...selection,
      onDamaged: (key, { message }) => console.error(`lokits compact: ${key}: ${message}`),
      onJudged: (items) => progress.add({ bytes: 0, items, totalBytes: 0 }),
    },
    {
      ...runtime,
      objects: bucket.objects,
      chunks: bucket.chunks,
      indexes: listIndexLocations(new Buckets([bucket])),
      logger: NOOP_LOGGER,
      appliedDeletes: () => loadAppliedDeletes(flags),
      signal,
    },
  );
  progress.done();
}
