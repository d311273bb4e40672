/**
 * Records the delete requests that cannot have missed a line in this WAL directory. Any other request
 * that is already applied may have. Unlike a comparison of times, this holds whatever the clocks say.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { type MemoryReservation, unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { Logger } from "../../ports/logger.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { readSmallFile, replaceSmallFile } from "../../storage/wal/small-files.ts";

const FILE = "checked-deletes.json";
const HASH_BYTES = 40;

export class CheckedDeletes {
  /** False until all applied requests have been added once. */
  isComplete = false;
  readonly #disk: WalDisk | undefined;
  readonly #logger: Logger;
  readonly #memory: MemoryReservation;
  readonly #lock = new Semaphore(1);
  #hashes = new Set<number>();
  #savedCount: number | undefined;

  constructor(disk: WalDisk | undefined, logger: Logger, memory = unlimitedMemory()) {
    this.#memory = memory;
    this.#disk = disk;
    this.#logger = logger;
  }

  async load(): Promise<void> {
    try {
      const bytes = this.#disk && (await readSmallFile(this.#disk, FILE));
      if (bytes === undefined) return;
      this.#hashes = new Set(decodeVersionedJson(bytes)["hashes"] as number[]);
      this.#savedCount = this.#hashes.size;
      this.isComplete = true;
    } catch (err) {
      this.#logger.log("warn", `failed to read ${FILE} in the WAL directory`, { err });
    }
  }

  has(request: DeleteRequest): boolean {
    return this.#hashes.has(hashRequest(request));
  }

  /**
   * Whether an applied request may have missed lines of the WAL. Without a record, as in a WAL of
   * Loki's, only `sinceMs` tells: the last time at which the ingester is known to have taken part.
   */
  mayHaveMissed(request: DeleteRequest, sinceMs: number): boolean {
    if (this.has(request)) return false;
    return this.isComplete || (request.receipt?.processedMs ?? 0) > sinceMs;
  }

  /** A failed write is only logged, and repeated by the next call. */
  add(requests: readonly DeleteRequest[]): Promise<void> {
    for (const request of requests) this.#hashes.add(hashRequest(request));
    this.#memory.resize(HASH_BYTES * this.#hashes.size);
    return this.#lock.run(async () => {
      const hashes = [...this.#hashes];
      if (!this.isComplete || !this.#disk || hashes.length === this.#savedCount) return;
      try {
        await replaceSmallFile(this.#disk, FILE, encodeVersionedJson({ hashes }));
        this.#savedCount = hashes.length;
      } catch (err) {
        this.#logger.log("warn", `failed to write ${FILE} to the WAL directory`, { err });
      }
    });
  }
}

/** The parts of a request share its ID. */
function hashRequest({ tenant, id, startMs }: DeleteRequest): number {
  return crc32c(utf8(`${tenant} ${id} ${startMs}`));
}
