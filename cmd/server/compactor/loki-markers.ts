/**
 * Takes over Loki's unfinished retention work after a migration. Loki removes expired chunks from
 * the index, lists them in "marker files", and deletes them later. Without this import, the chunks
 * that were waiting would stay in the bucket forever.
 */

import { join } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { Corrupt } from "../../../core/model/errors.ts";
import { periodAt } from "../../../core/model/schema.ts";
import { nsToMs } from "../../../core/model/time.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { ChunkName } from "../../../core/storage/chunk/keys.ts";
import { decodeLokiMarkers } from "../../../core/storage/compactor/loki-files.ts";
import { Marker } from "../../../core/storage/compactor/marks.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";

/** A marker file's name is its creation time in Unix nanoseconds. */
const MARKER_FILE = /(?:^|\/)(\d{19})$/;

/**
 * Replaces each of Loki's marker files, on disk or in the bucket, with lokits' equivalent. The
 * creation time is preserved, so the delay before the chunks are deleted does not start again.
 */
export async function importLokiMarkers(
  { loaded: { config }, storage }: AppSettings,
  logger: Logger,
): Promise<void> {
  const workingDir = config.text("compactor.working_directory");
  const bucketPrefix = config.text("compactor.deletion_marker_object_store_prefix");
  if (workingDir !== "") await importFrom(new DiskObjectStore(join(workingDir, "retention")), "");
  if (bucketPrefix !== "")
    for (const { objects } of storage.stores) await importFrom(objects, bucketPrefix);

  async function importFrom(source: ObjectStore, prefix: string): Promise<void> {
    for await (const { key } of source.list(prefix)) {
      const createdNs = MARKER_FILE.exec(key)?.[1];
      const file = createdNs && (await source.get(key));
      if (!file) continue;
      try {
        const reason = { kind: "loki" } as const;
        const chunks = (await decodeLokiMarkers(file)).map((name) => ({ ...name, reason }));
        for (const [store, storeChunks] of Map.groupBy(chunks, findStoreOfChunk)) {
          await new Marker({ ...runtime, store }).mark(storeChunks, nsToMs(BigInt(createdNs)));
        }
        await source.delete(key);
        logger.log("info", "imported retention marks from Loki", {
          file: key,
          chunks: chunks.length,
        });
      } catch (err) {
        if (!(err instanceof Corrupt)) throw err;
        logger.log("error", "Loki's marker file is damaged, its chunks are not deleted", {
          file: key,
          err,
        });
      }
    }
  }

  function findStoreOfChunk({ fromMs }: ChunkName): ObjectStore {
    const period = storage.schema && periodAt(storage.schema, fromMs);
    const periodStore = period && storage.stores.find(({ periods }) => periods?.has(period));
    return (periodStore ?? storage.stores[0]!).objects;
  }
}
