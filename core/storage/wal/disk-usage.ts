/** Measures how much disk space the write-ahead log (WAL) takes. */
import type { WalDisk } from "../../ports/wal-disk.ts";
import { PARTS_FOLDER, parseCheckpoint, parseSegmentNames } from "./layout.ts";

/**
 * Returns the disk usage of the write-ahead log in bytes, including all segments, checkpoints and parts.
 */
export async function measureWalSize(disk: WalDisk): Promise<number> {
  const names = await disk.list("");
  const files = parseSegmentNames(names).map(({ name }) => name);
  for (const folder of names.filter((name) => name === PARTS_FOLDER || parseCheckpoint(name))) {
    files.push(...(await disk.list(folder)).map((name) => `${folder}/${name}`));
  }
  let bytes = 0;
  for (const file of files) bytes += await disk.size(file);
  return bytes;
}
