/**
 * Writes and finds checkpoints. `checkpoint.000003` replaces the files ("segments") of the WAL up to
 * and including number 3. It is a folder of files in the WAL's own format. Loki's checkpoints have
 * the lines themselves, and those of lokits only a manifest of the parts that have them.
 *
 * The folder is written under a temporary name, synced and renamed, so a crash leaves it complete
 * or absent.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { frameRecord, padPage } from "./frame.ts";
import { checkpointName, parseCheckpoint, segmentName } from "./layout.ts";
import { writeSyncedFile } from "./small-files.ts";

/** Writes `checkpoint.<index>` and returns its name. A failure leaves no checkpoint. */
export async function writeCheckpoint(
  disk: WalDisk,
  index: number,
  records: readonly Uint8Array[],
): Promise<string> {
  const name = checkpointName(index);
  const partial = `${name}.tmp`;
  const out = new ByteWriter();
  let offset = 0;
  for (const record of records) offset = frameRecord(out, offset, record);
  padPage(out, offset);
  try {
    await writeSyncedFile(disk, `${partial}/${segmentName(0)}`, out.view());
    await disk.rename(partial, name);
  } catch (error) {
    // The temporary name is never read, so a failure to remove it does no harm.
    await disk.remove(partial).catch(() => {});
    throw error;
  }
  return name;
}

/** Returns the complete checkpoint with the highest index, which is where a replay starts. */
export async function latestCheckpoint(
  disk: WalDisk,
): Promise<{ name: string; index: number } | undefined> {
  let latest: { name: string; index: number } | undefined;
  for (const name of await disk.list("")) {
    const parsed = parseCheckpoint(name);
    if (parsed === undefined || parsed.partial) continue;
    if (latest === undefined || parsed.index > latest.index) latest = { name, index: parsed.index };
  }
  return latest;
}
