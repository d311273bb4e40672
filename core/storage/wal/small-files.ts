/** Reads and replaces the small files that lie beside the segments of a WAL. */

import type { WalDisk } from "../../ports/wal-disk.ts";

const MAX_FILE_BYTES = 1 << 20;

export async function readSmallFile(disk: WalDisk, name: string): Promise<Uint8Array | undefined> {
  if (!(await disk.list("")).includes(name)) return undefined;
  return await disk.read(name, 0, Math.min(MAX_FILE_BYTES, await disk.size(name)));
}

/** A crash leaves the old or the new content. Calls for one name must not overlap. */
export async function replaceSmallFile(
  disk: WalDisk,
  name: string,
  bytes: Uint8Array,
): Promise<void> {
  const temporaryName = `${name}.new`;
  if ((await disk.list("")).includes(temporaryName)) await disk.remove(temporaryName);
  await writeSyncedFile(disk, temporaryName, bytes);
  await disk.rename(temporaryName, name);
}

/** The file must not exist. */
export async function writeSyncedFile(
  disk: WalDisk,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  const file = await disk.append(path);
  await file
    .write(bytes)
    .then(() => file.sync())
    .finally(() => file.close());
}
