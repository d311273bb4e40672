/** Removes WAL files. A failure is logged, and the file is left for the next attempt. */
import type { Logger } from "../../ports/logger.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { parseCheckpoint, parseSegmentNames } from "./layout.ts";

/** Removes the segments up to `through` and the checkpoints before it. */
export async function removeThrough(disk: WalDisk, through: number, logger: Logger): Promise<void> {
  const names = await disk.list("");
  // In order, so that a crash midway leaves segments without a gap.
  for (const { name, index } of parseSegmentNames(names)) {
    if (index <= through) await removeOrWarn(disk, name, logger);
  }
  for (const name of names) {
    const checkpoint = parseCheckpoint(name);
    if (checkpoint !== undefined && checkpoint.index < through)
      await removeOrWarn(disk, name, logger);
  }
}

export async function removeOrWarn(disk: WalDisk, name: string, logger: Logger): Promise<void> {
  try {
    await disk.remove(name);
  } catch (error) {
    logger.log("warn", "wal file cannot be removed", { name, err: String(error) });
  }
}
