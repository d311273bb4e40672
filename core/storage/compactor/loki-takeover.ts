/**
 * Records when lokits took a bucket over from Loki's compactor. Loki uploads its file of delete
 * requests only after a change, so that file shows that Loki ran, but not when it stopped.
 */

import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import { DELETE_REQUESTS } from "../tsdb/table.ts";
import type { IndexLookupOptions } from "./index-lookup.ts";
import { TAKEOVER_KEY } from "./keys.ts";

/**
 * Returns the time of the first call after Loki's last upload, or 0 if Loki's compactor never ran.
 * A dry run does not record it.
 */
export async function findTakeoverMs({
  indexes,
  objects: store,
  clock,
  dryRun,
}: IndexLookupOptions & { readonly dryRun?: boolean }): Promise<number> {
  let lokiUploadMs = 0;
  for (const index of indexes)
    for await (const { modifiedMs = Infinity } of index.store.list(
      `${index.prefix}${DELETE_REQUESTS}/`,
    ))
      lokiUploadMs = Math.max(lokiUploadMs, modifiedMs);
  if (lokiUploadMs === 0 || lokiUploadMs === Infinity) return lokiUploadMs;
  const bytes = await store.get(TAKEOVER_KEY);
  try {
    const recordedMs = bytes && readIntegerField(decodeVersionedJson(bytes), "atMs");
    if (recordedMs !== undefined && recordedMs >= lokiUploadMs) return recordedMs;
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
  }
  const atMs = Math.ceil(Math.max(clock.nowMs(), lokiUploadMs));
  if (!dryRun) await store.put(TAKEOVER_KEY, encodeVersionedJson({ atMs }));
  return atMs;
}
