/**
 * Keeps room on the disk of the WAL. When the disk is nearly full, at the latest when a push finds no room,
 * all that is in memory goes to the store, and then the log has nothing to keep.
 *
 * On a full disk there may be no room for the checkpoint that takes the place of the segments. They go
 * without one, but only while memory holds no line that the store's index does not name. After a crash
 * midway a replay finds a part of what is stored already, and queries show it once.
 */
import type { WalDisk } from "../../ports/wal-disk.ts";
import { measureWalSize } from "../../storage/wal/disk-usage.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { Flusher } from "./flush.ts";
import type { Ingester } from "./ingester.ts";

/** How often the disk is looked at. */
export const LOOK_MS = 5000;
/** After an attempt that failed, such as with the store on the same disk, so long nothing is tried. */
const PAUSE_MS = 10_000;

export interface WalRoomParts {
  readonly ingester: Ingester;
  readonly flusher: Flusher;
  readonly disk: WalDisk;
  readonly wal: WalWriter;
  readonly checkpoint: () => Promise<void>;
}

export class WalRoom {
  readonly #parts: WalRoomParts;
  #making: Promise<void> | undefined;
  #pausedUntilMs = 0;

  constructor(parts: WalRoomParts) {
    this.#parts = parts;
  }

  /** Makes room when the disk is as full as the setting says and the log is what can be spared of it. */
  async look(): Promise<void> {
    const { ingester, disk } = this.#parts;
    const { diskFullThreshold: threshold } = ingester.parts.settings.wal;
    const space = threshold > 0 ? await disk.space() : undefined;
    if (space === undefined || space.free > (1 - threshold) * space.total) return;
    // On a disk that others fill, letting go of a small log would help nobody.
    if ((await measureWalSize(disk)) > space.free) await this.make();
  }

  /** Resolves when the attempt that runs now, if any, is over: until then it writes to the disk. */
  get idle(): Promise<void> {
    return this.#making ?? Promise.resolve();
  }

  /** Resolves when the attempt is over; never rejects. */
  make(): Promise<void> {
    const { clock, journal } = this.#parts.ingester.parts;
    if (this.#making === undefined && clock.ticksMs() >= this.#pausedUntilMs) {
      journal.log(
        "warn",
        "the disk of the WAL is nearly full: what is in memory goes to the store",
      );
      this.#making = this.#make()
        .catch((error) => {
          this.#pausedUntilMs = clock.ticksMs() + PAUSE_MS;
          journal.log("error", "no room could be made for the WAL", { err: error });
        })
        .finally(() => {
          this.#making = undefined;
        });
    }
    return this.idle;
  }

  async #make(): Promise<void> {
    const { ingester, flusher, wal, checkpoint } = this.#parts;
    await flusher.sweep({ force: true });
    const isCleared = wal.failing && (await wal.clear(() => ingester.forgetLogged()));
    if (!isCleared) await checkpoint();
    ingester.parts.journal.log("info", "the WAL has room again");
  }
}
