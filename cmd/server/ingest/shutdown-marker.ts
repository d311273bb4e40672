/**
 * Remembers that the ingester must flush all its data when it next stops. Normally it can leave
 * that data in its write-ahead log (WAL), but not if it is about to be removed for good. Operators
 * announce this through `/ingester/prepare_shutdown`, which creates a marker file. The file
 * survives a crash, and is removed after the flush.
 */
import { mkdir, open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  ignoreErrorCodes,
  syncFolder,
  syncNewFolders,
  wrapDiskErrors,
} from "../../../adapters/disk/files.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { ShutdownMarker } from "../../../core/server/http/services.ts";

/** Loki uses the same file name, so each program honors the other's marker. */
const FILE = "shutdown-requested.txt";

/**
 * Returns undefined if no folder is configured. `set` and `clear` are durable once they resolve.
 */
export function openShutdownMarker(folder: string, meter: Meter): ShutdownMarker | undefined {
  if (folder === "") return undefined;
  const path = join(folder, FILE);
  const updateGauge = (set: boolean) => meter.gauge("loki_ingester_shutdown_marker", set ? 1 : 0);

  async function isSet(): Promise<boolean> {
    const found = await wrapDiskErrors(path, ignoreErrorCodes(["ENOENT"], stat(path)));
    updateGauge(found !== undefined);
    return found !== undefined;
  }

  async function write(): Promise<void> {
    const firstCreatedFolder = await mkdir(folder, { recursive: true });
    await syncNewFolders(folder, firstCreatedFolder);
    const file = await open(path, "w");
    await file.sync().finally(() => file.close());
    await syncFolder(folder);
  }

  async function remove(): Promise<void> {
    await rm(path, { force: true });
    // If the folder does not exist, there was no marker to remove.
    await ignoreErrorCodes(["ENOENT"], syncFolder(folder));
  }

  return {
    isSet,
    set: () => wrapDiskErrors(path, write()).then(() => updateGauge(true)),
    clear: () => wrapDiskErrors(path, remove()).then(() => updateGauge(false)),
  };
}
