/** Writes a copy of a store (see store-copy.ts) whose objects are those of the source. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Random } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { candidateNames, readChunkName } from "../repair/chunk-name.ts";
import { putIndex } from "../repair/migrate-target.ts";
import { ChunkRefTable } from "../repair/ref-table.ts";
import { UNFINISHED_BACKUP_KEY } from "../repair/verify.ts";
import { IDENTITY_PREFIX } from "../store/identity.ts";
import { firstKeys } from "./foreign-index.ts";
import {
  DELETE_BATCH_KEY,
  DELETE_PROGRESS_PREFIX,
  LEASE_PREFIX,
  MARKS_PREFIX,
  ORPHAN_SCANS_PREFIX,
} from "./keys.ts";
import { formatChunkName, Marker, type StoredMark } from "./marks.ts";
import { SpanningChunks } from "./spanning-chunks.ts";
import {
  type CopyOptions,
  type CopyWriter,
  NO_SIZE,
  namesIn,
  type SourceChunk,
  type SourceTable,
  StoreCopy,
} from "./store-copy.ts";

export interface BackupOptions extends CopyOptions {
  readonly random: Random;
  /** Identifies the source, so that only a backup of the same store is resumed. */
  readonly sourceName: string;
  readonly target: ObjectStore;
  readonly onObject?: (bytes: number, totalBytes: number) => void;
}

export interface BackupReport {
  readonly chunks: number;
  /** How many of the chunks are in no index. */
  readonly unindexed: number;
  readonly indexFiles: number;
  /** The bytes that this run wrote. */
  readonly bytes: number;
  readonly findings: number;
}

/** The state of the source's compactor, which would be wrong for the copy. */
const OMITTED_PREFIXES = [
  LEASE_PREFIX,
  MARKS_PREFIX,
  DELETE_BATCH_KEY,
  DELETE_PROGRESS_PREFIX,
  ORPHAN_SCANS_PREFIX,
];

/** The time within which a store is expected to list a claim. */
const CLAIM_LISTING_MS = 60_000;

/** The target must be empty, or hold an unfinished backup of the same source. */
export async function backUp(options: BackupOptions): Promise<BackupReport> {
  return await new Backup(options).run();
}

class Backup implements CopyWriter {
  readonly #options: BackupOptions;
  readonly #copy: StoreCopy;
  /** The chunks in the target. */
  readonly #copied = new ChunkRefTable();
  readonly #spanning = new SpanningChunks();
  readonly #counts = { unindexed: 0, indexFiles: 0, bytes: 0 };
  readonly #startedMs: number;

  constructor(options: BackupOptions) {
    this.#options = options;
    this.#startedMs = options.clock.nowMs();
    this.#copy = new StoreCopy(options, this);
  }

  async run(): Promise<BackupReport> {
    const copy = this.#copy;
    await copy.checkSource();
    await this.#prepareTarget();
    await copy.copyData();
    await this.#completeIndex();
    await this.#removeSuperseded();
    await copy.copyIdentity();
    await this.#options.target.delete(UNFINISHED_BACKUP_KEY);
    return { chunks: copy.included.count, ...this.#counts, findings: copy.findings };
  }

  selectsObject(key: string): boolean {
    return !OMITTED_PREFIXES.some((prefix) => key.startsWith(prefix));
  }

  selectsChunk(): boolean {
    return true;
  }

  /**
   * A store may list a new chunk before its claim. Without the claim, a restored compactor would take
   * the chunk for another program's, so it is treated like one that was uploaded after the listing.
   */
  async selectsOrphan(modifiedMs: number, isClaimed: boolean): Promise<boolean> {
    return isClaimed || modifiedMs < this.#startedMs - CLAIM_LISTING_MS;
  }

  beginTable(): (name: ChunkName) => boolean {
    return (name) => this.#copied.find(name) !== undefined;
  }

  async putObject(key: string, bytes: Uint8Array): Promise<void> {
    const { target, signal, onObject } = this.#options;
    await target.put(key, bytes, signal && { signal });
    this.#counts.bytes += bytes.length;
    onObject?.(bytes.length, this.#copy.totalBytes);
  }

  /** A damaged chunk is copied for its intact blocks. */
  async putIndexed({ name, key, bytes }: SourceChunk): Promise<void> {
    if (crc32c(bytes) !== name.checksum)
      await this.#copy.report(
        "damaged",
        formatChunkName(name),
        "its content does not match its key",
      );
    await this.putObject(key, bytes);
    this.#copied.add(name, NO_SIZE);
  }

  async finishTable(table: SourceTable): Promise<void> {
    const { files, spanning } = table;
    this.#spanning.addTable(table, spanning);
    await this.#copy.forEach(files, ([key, bytes]) => this.putObject(key, bytes));
    this.#counts.indexFiles += files.size;
  }

  async putUnindexed(chunk: SourceChunk): Promise<void> {
    await this.putIndexed(chunk);
    this.#counts.unindexed++;
  }

  /** The marks keep their time, which decides the delete requests that apply to their chunks. */
  async finishUnindexed(marks: readonly StoredMark[]): Promise<void> {
    const { target: store, clock, random } = this.#options;
    for (const group of Map.groupBy(
      marks,
      (mark) => `${mark.markedMs} ${mark.indexPrefix}`,
    ).values()) {
      const { markedMs, indexPrefix: prefix } = group[0]!;
      await new Marker({ store, clock, random, ...(prefix && { prefix }) }).mark(group, markedMs);
    }
  }

  /** Of an unfinished backup only the chunks are kept, since everything else may have changed. */
  async #prepareTarget(): Promise<void> {
    const { target, sourceName } = this.#options;
    if (await isEmpty(target)) {
      await target.put(UNFINISHED_BACKUP_KEY, utf8(sourceName));
      return;
    }
    const unfinished = await target.get(UNFINISHED_BACKUP_KEY);
    const wasServed = (await firstKeys(target, LEASE_PREFIX, 1)).length > 0;
    if (unfinished === undefined || fromUtf8(unfinished) !== sourceName || wasServed)
      throw new BadRequest("the target is not empty: give --to a new folder, bucket or prefix");
    await this.#copy.forEach(target.list(""), async ({ key }) => {
      const name = readChunkName(key)?.name;
      if (name !== undefined) this.#copied.add(name, NO_SIZE);
      else if (key !== UNFINISHED_BACKUP_KEY && !key.startsWith(IDENTITY_PREFIX))
        await target.delete(key);
    });
  }

  async #completeIndex(): Promise<void> {
    const { target: objects, codecs } = this.#options;
    for (const { prefix, name, tenant, bytes } of this.#spanning.buildMissingFiles()) {
      await putIndex(name, tenant, bytes, { target: { objects, indexPrefix: prefix }, codecs });
      this.#counts.indexFiles++;
    }
  }

  /** Removes the chunks that an earlier attempt copied, and that the source has dropped since. */
  async #removeSuperseded(): Promise<void> {
    await this.#copy.forEach(namesIn(this.#copied), async (name) => {
      if (this.#copy.included.find(name) !== undefined) return;
      for (const key of candidateNames(formatChunkName(name)))
        await this.#options.target.delete(key);
    });
  }
}

/** A server that was merely started on a store has given it an identity. */
async function isEmpty(store: ObjectStore): Promise<boolean> {
  for await (const { key } of store.list("")) if (!key.startsWith(IDENTITY_PREFIX)) return false;
  return true;
}
