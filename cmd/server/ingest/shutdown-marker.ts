/**
 * Remembers that the ingester must flush all its data when it next stops. Normally it can leave
 * that data in its write-ahead log (WAL), but not if it is about to be removed for good. Operators
 * announce this through `/ingester/prepare_shutdown`, which creates a marker file. The file
 * survives a crash, and is removed after the flush.
 */
import { rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { ignoreErrorCodes, syncFolder, wrapDiskErrors } from "../../../adapters/disk/files.ts";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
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

  async function remove(): Promise<void> {
    await rm(path, { force: true });
    // If the folder does not exist, there was no marker to remove.
    await ignoreErrorCodes(["ENOENT"], syncFolder(folder));
  }

  return {
    isSet,
    set: () =>
      new DiskObjectStore(folder).put(FILE, new Uint8Array()).then(() => updateGauge(true)),
    clear: () => wrapDiskErrors(path, remove()).then(() => updateGauge(false)),
  };
}
