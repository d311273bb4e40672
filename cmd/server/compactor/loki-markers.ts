/**
 * Imports Loki's retention marker files, which list chunks that Loki has removed from the index but
 * not yet deleted. Each file is converted to lokits deletion marks with the original timestamp. The
 * sweeper later checks these marks against the index and deletes the chunks, as it does for its own
 * marks.
 */

import { join } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { Corrupt } from "../../../core/model/errors.ts";
import { groupBy } from "../../../core/model/maps.ts";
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
      const time = MARKER_FILE.exec(key)?.[1];
      const file = time && (await source.get(key));
      if (!file) continue;
      try {
        const chunks = await decodeLokiMarkers(file);
        for (const [store, storeChunks] of groupBy(chunks, chunkStore)) {
          await new Marker({ ...runtime, store }).mark(storeChunks, nsToMs(BigInt(time)));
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

  function chunkStore({ fromMs }: ChunkName): ObjectStore {
    const period = storage.schema && periodAt(storage.schema, fromMs);
    const periodStore = period && storage.stores.find(({ periods }) => periods?.has(period));
    return (periodStore ?? storage.stores[0]!).objects;
  }
}
