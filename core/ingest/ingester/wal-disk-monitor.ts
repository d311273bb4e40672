/**
 * Frees space on the WAL's disk. When the disk is nearly full or a write finds it full, everything
 * is flushed so that the WAL can be emptied.
 *
 * A full disk may have no space for a checkpoint. Segments are then removed without one, but only
 * while every line is indexed. A crash midway replays some stored lines, which queries
 * deduplicate.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { measureWalSize } from "../../storage/wal/disk-usage.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { PartKeeper } from "../recent/part-keeper.ts";
import type { Flusher } from "./sweep.ts";

export const DISK_CHECK_MS = 5000;
/** The delay after a failed attempt, for example when the store shares the disk. */
const RETRY_DELAY_MS = 10_000;

export interface WalDiskMonitorDeps {
  /**
   * The disk usage ratio that triggers a flush (`ingester.wal.disk_full_threshold`). 0 disables the
   * check.
   */
  readonly threshold: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly flusher: Flusher;
  readonly disk: WalDisk;
  readonly wal: WalWriter;
  readonly checkpoint: () => Promise<void>;
  readonly parts: PartKeeper;
  /** Returns whether the WAL can be discarded because every line is indexed. */
  readonly isAllStored: () => boolean;
}

export class WalDiskMonitor {
  readonly #deps: WalDiskMonitorDeps;
  #attempt: Promise<void> | undefined;
  #pausedUntilMs = 0;

  constructor(deps: WalDiskMonitorDeps) {
    this.#deps = deps;
  }

  async check(): Promise<void> {
    if (await this.isNearlyFull()) await this.freeSpace();
  }

  /** Whether usage exceeds the threshold and the WAL is larger than the free space. */
  async isNearlyFull(): Promise<boolean> {
    const { threshold, disk } = this.#deps;
    const space = threshold > 0 ? await disk.space() : undefined;
    if (space === undefined) return false;
    if (space.free > (1 - threshold) * space.total) return false;
    // Emptying a small WAL does not help when other files fill the disk.
    return (await measureWalSize(disk)) > space.free;
  }

  /** Resolves when the running attempt, if any, has stopped writing to the disk. */
  get idle(): Promise<void> {
    return this.#attempt ?? Promise.resolve();
  }

  /**
   * Starts an attempt to free space, unless one is running or has just failed. The promise resolves
   * when the attempt ends, and never rejects.
   */
  freeSpace(): Promise<void> {
    const { clock, logger } = this.#deps;
    if (this.#attempt === undefined && clock.ticksMs() >= this.#pausedUntilMs) {
      logger.log("warn", "the WAL disk is nearly full: flushing all chunks");
      this.#attempt = this.#flushAndTruncate()
        .catch((error) => {
          this.#pausedUntilMs = clock.ticksMs() + RETRY_DELAY_MS;
          logger.log("error", "failed to free disk space for the WAL", { err: error });
        })
        .finally(() => {
          this.#attempt = undefined;
        });
    }
    return this.idle;
  }

  async #flushAndTruncate(): Promise<void> {
    const { flusher, wal, checkpoint, isAllStored, parts, logger } = this.#deps;
    await flusher.sweep({ force: true });
    // The first attempt fails if it cannot finish the open segment. The second then needs no bytes.
    const checkpointed = checkpoint().catch(checkpoint);
    await checkpointed.catch(async (error) => {
      if (!(await wal.clear(isAllStored))) throw error;
      parts.noteCheckpoint([]);
      await parts.removeRetired(true);
      // Without a checkpoint, the next replay would report the removed segments as lost.
      await checkpoint().catch(() => {});
    });
    await parts.removeRetired(true);
    logger.log("info", "freed disk space for the WAL");
  }
}
