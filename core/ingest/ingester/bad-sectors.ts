/**
 * Tells a file on bad sectors from a disk that fails for a while. A read that fails with an I/O error
 * is repeated for a minute. If it never succeeds although the disk keeps syncing writes, the file counts
 * as damaged, and its failing reads throw Corrupt from then on.
 */

import { Corrupt } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { writeSyncedFile } from "../../storage/wal/small-files.ts";
import { INDEX_SUFFIX } from "../recent/part-keeper.ts";

const ATTEMPTS = 12;
const RETRY_MS = 5000;
/** File systems that verify their own checksums report a mismatch with the last two. */
const MEDIUM_ERROR = /\b(EIO|EBADMSG|EUCLEAN)\b/;

export interface BadSectorDeps {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Whether a read waits for the outcome, because nobody would repeat it. */
  readonly mustWait: () => boolean;
}

export function detectBadSectors(disk: WalDisk, deps: BadSectorDeps): WalDisk {
  const { clock, signal, mustWait } = deps;
  const damaged = new Set<string>();
  const checks = new Map<string, Promise<void>>();
  const check = async (path: string, read: () => Promise<unknown>) => {
    const probe = `${path}.probe`;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      await clock.sleep(RETRY_MS, signal);
      signal.throwIfAborted();
      await writeSyncedFile(disk, probe, Uint8Array.of(0)).finally(() => disk.remove(probe));
      if (!(await read().then(() => false, isMediumError))) return;
    }
    damaged.add(path);
  };
  const guard = <T>(path: string, read: () => Promise<T>, waits = mustWait()): Promise<T> =>
    read().catch(async (error) => {
      if (!isMediumError(error)) throw error;
      // An index is not worth the wait, because it can be built again.
      if (damaged.has(path) || path.endsWith(INDEX_SUFFIX))
        throw new Corrupt("the disk cannot read it", { cause: error });
      const checked = checks.getOrInsertComputed(path, () =>
        check(path, read)
          .catch(() => {})
          .finally(() => checks.delete(path)),
      );
      if (!waits) throw error;
      await checked;
      return await guard(path, read, false);
    });
  return {
    list: (folder) => disk.list(folder),
    size: (path) => guard(path, () => disk.size(path)),
    read: (path, offset, size) => guard(path, () => disk.read(path, offset, size)),
    space: () => disk.space(),
    append: (path, options) => disk.append(path, options),
    rename: (source, target) => disk.rename(source, target),
    remove: (path) => {
      damaged.delete(path);
      return disk.remove(path);
    },
  };
}

function isMediumError(error: unknown): boolean {
  return MEDIUM_ERROR.test(String(error));
}
