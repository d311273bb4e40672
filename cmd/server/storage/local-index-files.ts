/**
 * Manages an ingester's local index files, in what Loki's configuration calls the
 * `active_index_directory`. There is one such directory for each index format, TSDB and BoltDB. It
 * has two uses:
 *
 * 1. After a migration, it may hold index files that Loki had not uploaded yet.
 * 2. It keeps copies of recent uploads, from which a restarted ingester learns what it flushed.
 */
import { resolve } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Config } from "../../../core/config/config.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import {
  expireCopies,
  keepCopy,
  restoreChunksFromCopies,
} from "../../../core/storage/store/index/local-copies.ts";
import {
  takeOverBoltIndex,
  takeOverTsdbIndex,
} from "../../../core/storage/store/index/loki-takeover.ts";
import type { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { parseFileName } from "../../../core/storage/tsdb/table.ts";
import { runtime } from "../../platform/runtime.ts";

/** The interval between checks for expired local copies. */
const EXPIRY_PERIOD_MS = 60_000;

export class LocalIndexFiles {
  readonly #tsdbFolder: ObjectStore | undefined;
  readonly #boltFolder: ObjectStore | undefined;
  readonly #logger: Logger;

  constructor(config: Config, logger: Logger) {
    const open = (shipper: string) => {
      const path = config.text(`storage_config.${shipper}.active_index_directory`);
      return path === "" ? undefined : new DiskObjectStore(resolve(path));
    };
    this.#tsdbFolder = open("tsdb_shipper");
    this.#boltFolder = open("boltdb_shipper");
    this.#logger = logger;
  }

  /**
   * Uploads the index files that Loki left behind. Files that cannot be uploaded now are retried at
   * the next start.
   */
  async uploadLeftovers(buckets: Buckets): Promise<void> {
    const logger = this.#logger;
    try {
      if (this.#tsdbFolder) await takeOverTsdbIndex({ folder: this.#tsdbFolder, buckets, logger });
      if (this.#boltFolder)
        await takeOverBoltIndex({ folder: this.#boltFolder, buckets, logger }, runtime.codecs);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      logger.log("error", "failed to upload the local index left by Loki", { err: error });
    }
  }

  /** Saves a local copy of an uploaded index file, at the path that a Loki ingester would use. */
  async saveLocalCopy(table: string, name: string, gzipped: Uint8Array): Promise<void> {
    const file = parseFileName(name);
    const isTsdb = name.endsWith(".tsdb");
    const folder = isTsdb ? this.#tsdbFolder : this.#boltFolder;
    if (folder === undefined || file === undefined || file.kind === "compacted") return;
    const key = isTsdb
      ? `multitenant/${table}/${name}`
      : `${table}/${Math.floor(file.timeMs / 1000)}`;
    try {
      await keepCopy(folder, key, await promisify(gunzip)(gzipped), runtime.clock);
    } catch (err) {
      this.#logger.log("warn", "failed to keep a local copy of an index file", { file: key, err });
    }
  }

  /** Adds the chunks listed in the local copies to `uploaded`. */
  async loadLocalCopies(uploaded: UploadedChunks): Promise<void> {
    try {
      if (this.#tsdbFolder)
        await restoreChunksFromCopies(this.#tsdbFolder, uploaded, runtime.codecs);
      if (this.#boltFolder)
        await restoreChunksFromCopies(this.#boltFolder, uploaded, runtime.codecs);
    } catch (err) {
      this.#logger.log("warn", "failed to read local copies of index files", { err });
    }
  }

  /** Periodically deletes expired local copies until the signal aborts. */
  async runExpiryLoop(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        if (this.#tsdbFolder) await expireCopies(this.#tsdbFolder, runtime.clock);
        if (this.#boltFolder) await expireCopies(this.#boltFolder, runtime.clock);
      } catch (err) {
        this.#logger.log("warn", "failed to remove local copies of index files", { err });
      }
      await runtime.clock.sleep(EXPIRY_PERIOD_MS, signal);
    }
  }
}
