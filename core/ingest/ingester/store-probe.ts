/** The requests with which an idle ingester checks that it could upload chunks. */
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { isObjectRefused } from "../../storage/objstore/failure.ts";

/** An empty object that all ingesters read and overwrite. */
const PROBE_KEY = "lokits/probe";
/** Objects that cannot be overwritten cannot be deleted either, so new ones are written rarely. */
const NEW_OBJECT_INTERVAL_MS = 3_600_000;
const FAIL_FAST = { failFast: true };

export function createStoreProbe(
  objects: ObjectStore,
  clock: Clock,
): (kind: "read" | "write") => Promise<unknown> {
  let nextWriteMs = -Infinity;
  return async (kind) => {
    if (kind === "read" || clock.ticksMs() < nextWriteMs)
      return await objects.get(PROBE_KEY, FAIL_FAST);
    return await objects.put(PROBE_KEY, new Uint8Array(), FAIL_FAST).catch(async (error) => {
      if (!isObjectRefused(error)) throw error;
      // A bucket with a retention policy forbids overwrites, but chunks are always new objects.
      await objects.put(`${PROBE_KEY}-${clock.now()}`, new Uint8Array(), FAIL_FAST);
      nextWriteMs = clock.ticksMs() + NEW_OBJECT_INTERVAL_MS;
    });
  };
}
