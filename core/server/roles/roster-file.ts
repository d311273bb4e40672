/**
 * Keeps an ingester's roster in its WAL directory. If all members are down at once, nothing else
 * tells which of them may hold lines, or that a member with a new disk had an earlier one.
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import type { Logger } from "../../ports/logger.ts";
import type { RingIdentity } from "../../ports/ring.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { readSmallFile, replaceSmallFile } from "../../storage/wal/small-files.ts";

const NAME = "replica-roster";

/** Failures are only logged, because a server must start and run on a full or damaged disk. */
export class RosterFile {
  readonly #disk: WalDisk;
  readonly #logger: Logger;
  readonly #lock = new Semaphore(1);
  #written: string | undefined;

  constructor(disk: WalDisk, logger: Logger) {
    this.#disk = disk;
    this.#logger = logger;
  }

  async read(): Promise<RingIdentity[]> {
    const disk = this.#disk;
    try {
      const bytes = await readSmallFile(disk, NAME);
      if (bytes === undefined) return [];
      const members: RingIdentity[] = JSON.parse(fromUtf8(bytes));
      return members.map(({ id, address, zone }) => {
        if ([id, address, zone].some((value) => typeof value !== "string"))
          throw new Error("a member is incomplete");
        return { id, address, zone };
      });
    } catch (err) {
      this.#logger.log("warn", "failed to read the roster in the WAL directory", { err });
      return [];
    }
  }

  /** Does nothing if the members are those of the last call. */
  write(members: readonly RingIdentity[]): Promise<void> {
    const disk = this.#disk;
    const text = JSON.stringify(members.map(({ id, address, zone }) => ({ id, address, zone })));
    return this.#lock.run(async () => {
      if (text === this.#written) return;
      this.#written = text;
      try {
        await replaceSmallFile(disk, NAME, utf8(text));
      } catch (err) {
        this.#logger.log("warn", "failed to write the roster to the WAL directory", { err });
      }
    });
  }
}
