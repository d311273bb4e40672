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
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { TAKEOVER_KEY } from "./keys.ts";

/** Returns the time of the first call after Loki's last upload. */
export async function findTakeoverMs(
  lokiUploadMs: number,
  store: ObjectStore,
  clock: Clock,
): Promise<number> {
  if (!Number.isFinite(lokiUploadMs)) return Infinity;
  const bytes = await store.get(TAKEOVER_KEY);
  try {
    const recordedMs = bytes && readIntegerField(decodeVersionedJson(bytes), "atMs");
    if (recordedMs !== undefined && recordedMs >= lokiUploadMs) return recordedMs;
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
  }
  const atMs = Math.ceil(Math.max(clock.nowMs(), lokiUploadMs));
  await store.put(TAKEOVER_KEY, encodeVersionedJson({ atMs }));
  return atMs;
}
