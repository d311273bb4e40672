/** The labels of a stream that only its chunks tell: each knows its own. */
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Away, Corrupt } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import type { Select } from "../../ports/log-source.ts";
import type { Buckets } from "../objects/buckets.ts";

/** Undefined when none of them can be read, which the answer tells. */
export async function streamOfChunks(
  buckets: Buckets,
  { tenant, signal, stats }: Select,
  { fingerprint, refs }: { readonly fingerprint: bigint; readonly refs: readonly ChunkRef[] },
): Promise<StreamId | undefined> {
  for (const ref of refs) {
    const chunks = buckets.bucketOf(ref)?.chunks;
    try {
      const object = await chunks?.get({ tenant, fingerprint, ref }, signal);
      if (object !== undefined) return { labels: object.labels, fingerprint };
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Away)) throw error;
      if (stats !== undefined) addWarning(stats, error.message);
    }
  }
  return undefined;
}
