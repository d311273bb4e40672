/**
 * Manages an ingester's local index files, in what Loki's configuration calls the
 * `active_index_directory`. There is one such directory for each index format, TSDB and BoltDB. It
 * has two uses:
 *
 * 1. After a migration, it may hold index files that Loki had not uploaded yet.
 * 2. It keeps copies of recent uploads, from which a restarted ingester learns what it flushed.
 */

import { Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import { ENCODINGS } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { MAX_INDEX_SIZE } from "../../tsdb/layout.ts";
import { parseFileName } from "../../tsdb/table.ts";
import type { Buckets } from "../objects/buckets.ts";
import { expireCopies, keepCopy, restoreChunksFromCopies } from "./local-copies.ts";
import { takeOverBoltIndex, takeOverTsdbIndex } from "./loki-takeover.ts";
import type { UploadedChunks } from "./uploaded-chunks.ts";

/** The interval between checks for expired local copies. */
const EXPIRY_PERIOD_MS = 60_000;

export interface LocalIndexFilesDeps {
  /** The `active_index_directory` of each index type, if it is configured. */
  readonly tsdbFolder: ObjectStore | undefined;
  readonly boltFolder: ObjectStore | undefined;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
}

export class LocalIndexFiles {
  readonly #deps: LocalIndexFilesDeps;

  constructor(deps: LocalIndexFilesDeps) {
    this.#deps = deps;
  }

  /**
   * Uploads the index files that Loki left behind. Files that cannot be uploaded now are retried at
   * the next start.
   */
  async uploadLeftovers(buckets: Buckets): Promise<void> {
    const { tsdbFolder, boltFolder, codecs, logger } = this.#deps;
    try {
      if (tsdbFolder) await takeOverTsdbIndex({ folder: tsdbFolder, buckets, logger });
      if (boltFolder) await takeOverBoltIndex({ folder: boltFolder, buckets, logger }, codecs);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      logger.log("error", "failed to upload the local index left by Loki", { err: error });
    }
  }

  /** Saves a local copy of an uploaded index file, at the path that a Loki ingester would use. */
  async saveLocalCopy(table: string, name: string, gzipped: Uint8Array): Promise<void> {
    const { tsdbFolder, boltFolder, codecs, clock, logger } = this.#deps;
    const file = parseFileName(name);
    const isTsdb = name.endsWith(".tsdb");
    const folder = isTsdb ? tsdbFolder : boltFolder;
    if (folder === undefined || file === undefined || file.kind === "compacted") return;
    const key = isTsdb
      ? `multitenant/${table}/${name}`
      : `${table}/${Math.floor(file.timeMs / 1000)}`;
    try {
      const bytes = codecs.decompress(ENCODINGS.gzip, gzipped, { maxBytes: MAX_INDEX_SIZE });
      await keepCopy(folder, key, bytes, clock);
    } catch (err) {
      logger.log("warn", "failed to keep a local copy of an index file", { file: key, err });
    }
  }

  /** Adds the chunks listed in the local copies to `uploaded`. */
  async loadLocalCopies(uploaded: UploadedChunks): Promise<void> {
    const { tsdbFolder, codecs, boltFolder, logger } = this.#deps;
    try {
      if (tsdbFolder) await restoreChunksFromCopies(tsdbFolder, uploaded, codecs);
      if (boltFolder) await restoreChunksFromCopies(boltFolder, uploaded, codecs);
    } catch (err) {
      logger.log("warn", "failed to read local copies of index files", { err });
    }
  }

  /** Periodically deletes expired local copies until the signal aborts. */
  async runExpiryLoop(signal: AbortSignal): Promise<void> {
    const { tsdbFolder, clock, boltFolder, logger } = this.#deps;
    while (!signal.aborted) {
      try {
        if (tsdbFolder) await expireCopies(tsdbFolder, clock);
        if (boltFolder) await expireCopies(boltFolder, clock);
      } catch (err) {
        logger.log("warn", "failed to remove local copies of index files", { err });
      }
      await clock.sleep(EXPIRY_PERIOD_MS, signal);
    }
  }
}
