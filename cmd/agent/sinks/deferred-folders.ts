/**
 * Opens each client's deferred batches, stored in `deferred/<hash of its name>` under the queue
 * directory.
 */
import { join } from "node:path";
import { DiskLogDisk } from "../../../adapters/disk/log-disk.ts";
import { DeferredBatches } from "../../../core/agent/deferred-batches.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { xxhash64 } from "../../../core/lib/bytes/xxhash64.ts";
import { getPositionsLocation } from "../positions-file.ts";
import type { SinkDeps } from "./sink.ts";

/**
 * A new client inherits the batches of a removed one, as it does in the queue: it may be the same
 * server with another address or password.
 */
export async function openDeferred(
  { config, logger }: SinkDeps,
  previousClients: ReadonlyMap<string, unknown>,
  sizeMax: number,
): Promise<DeferredBatches[]> {
  const root = join(getPositionsLocation(config.settings).folder, "deferred");
  const disk = new DiskLogDisk(root);
  const folders = config.clients.map(({ name }) => xxhash64(utf8(name)).toString(16));
  const existing = await disk.list("");
  const newFolders = folders.filter(
    (folder, at) => !previousClients.has(config.clients[at]!.name) && !existing.includes(folder),
  );
  for (const folder of existing) {
    if (folders.includes(folder) || (await disk.list(folder)).length === 0) continue;
    const newFolder = newFolders.shift();
    if (newFolder !== undefined) await disk.rename(folder, newFolder);
    else
      logger.log("warn", "deferred lines of a removed client are not sent", {
        folder: join(root, folder),
      });
  }
  return await Promise.all(
    folders.map((folder) =>
      DeferredBatches.open({ disk: new DiskLogDisk(join(root, folder)), logger, sizeMax }),
    ),
  );
}
