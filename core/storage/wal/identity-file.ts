/**
 * Records what a WAL directory belongs to and what it should hold, for the next start to compare with
 * what it finds. What is not recorded, as by Loki, is taken as found.
 */

import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Corrupt } from "../../model/errors.ts";
import type { WalLoss } from "../../model/wal-loss.ts";
import type { Logger } from "../../ports/logger.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { readSmallFile, replaceSmallFile } from "./small-files.ts";

export const IDENTITY_FILE = "identity.json";

export interface DiskIdentity {
  readonly stores?: readonly RecordedStore[];
  /** The last segment that got records. It or a checkpoint that covers it must exist. */
  readonly lastSegment?: number | undefined;
  /** The number of the last checkpoint, and how many records it has. */
  readonly checkpoint?: { readonly index: number; readonly records: number };
  /** The next start numbers its chunks after this, so that their keys differ from those in leftover files. */
  readonly lastReservedKey?: number;
  /**
   * Without `contents`, the store has every line. If `lastSegment` differs from the field above, a
   * release that does not keep this record has written to the WAL since.
   */
  readonly unflushed?: {
    readonly lastSegment: number | undefined;
    readonly contents: WalContents | undefined;
  };
  /** What damage may have lost, until that is accepted or repaired. */
  readonly loss?: WalLoss | undefined;
  /** The ID in the ingester ring. */
  readonly member?: string;
  /** Counts the starts in a cluster. A member that others have seen with more is on an older disk. */
  readonly startCount?: number;
  /** The lowest replication factor under which unflushed lines may have been acknowledged. */
  readonly replicationFactor?: number;
  /** The start of each schema period, and the key prefix of its index tables. */
  readonly indexes?: readonly { readonly fromMs: number; readonly prefix: string }[];
}

/** Bounds of the acknowledged lines that the store may lack. */
export interface WalContents {
  /** Empty if there are too many to list. */
  readonly tenants: readonly string[];
  /** No line is older, unless this is 0. */
  readonly fromMs: number;
  /** No line's timestamp was further ahead of the clock. */
  readonly leadMs: number;
}

/** The store that holds the chunks or the index of the schema period that starts at `fromMs`. */
export interface RecordedStore {
  readonly fromMs: number;
  readonly holds: "chunks" | "index";
  readonly id: string;
}

/** Failures are only logged, because a server must start and run on a full or damaged disk. */
export class IdentityFile {
  readonly #disk: WalDisk | undefined;
  readonly #logger: Logger;
  readonly #lock = new Semaphore(1);
  #value: DiskIdentity = {};
  #savedJson = "{}";
  #isFailing = false;

  /** Without a disk, the record lasts as long as the process. */
  constructor(disk: WalDisk | undefined, logger: Logger) {
    this.#disk = disk;
    this.#logger = logger;
  }

  get value(): DiskIdentity {
    return this.#value;
  }

  async load(): Promise<DiskIdentity> {
    try {
      const bytes = this.#disk && (await readSmallFile(this.#disk, IDENTITY_FILE));
      if (bytes === undefined) return this.#value;
      const { version: _, crc32c, ...fields } = decodeVersionedJson(bytes);
      if (crc32c === undefined) throw new Corrupt("it has no checksum");
      this.#value = fields;
      this.#savedJson = JSON.stringify(fields);
    } catch (err) {
      const text = `failed to read ${IDENTITY_FILE} in the WAL directory: the store and the WAL are taken as found`;
      this.#logger.log("warn", text, { err });
    }
    return this.#value;
  }

  /** Changes `value` at once, and resolves when it is on disk. The next call repeats a failed write. */
  update(fields: DiskIdentity): Promise<void> {
    this.#value = { ...this.#value, ...fields };
    return this.#lock.run(async () => {
      const json = JSON.stringify(this.#value);
      if (this.#disk === undefined || json === this.#savedJson) return;
      try {
        await replaceSmallFile(this.#disk, IDENTITY_FILE, encodeVersionedJson({ ...this.#value }));
        this.#savedJson = json;
        this.#isFailing = false;
      } catch (err) {
        if (!this.#isFailing)
          this.#logger.log("warn", `failed to write ${IDENTITY_FILE} to the WAL directory`, {
            err,
          });
        this.#isFailing = true;
      }
    });
  }
}
