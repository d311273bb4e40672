/**
 * Copies a store that servers are using, so that the copy has every line that was stored when it
 * began, and its index references only chunks that it has. The source is only read.
 *
 * 1. Everything but chunks and index. Queued pushes move into chunks, and a delete request advances
 *    after the index has changed, so the copy may repeat work but never skips any.
 * 2. Each table: a stable set of its files, and the chunks that they reference. If a compactor
 *    deletes one of them meanwhile, the table is read again.
 * 3. The unindexed chunks, unless they are obsolete. The copy therefore needs no marks.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { BadRequest, Corrupt, StoreUnreachable, Unavailable } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { candidateNames, detectNaming, objectName, readChunkName } from "../repair/chunk-name.ts";
import type { Finding } from "../repair/finding.ts";
import { readTenantSeries } from "../repair/index-walk.ts";
import { ChunkRefTable } from "../repair/ref-table.ts";
import { UNFINISHED_BACKUP_KEY } from "../repair/verify.ts";
import { openIndexFile } from "../store/index/stored-index.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { isIndexKey, parseIndexKey, tableNumber } from "../tsdb/table.ts";
import type { EvidenceOptions } from "./evidence.ts";
import { findMissedIndex, firstKeys } from "./foreign-index.ts";
import {
  DELETE_BATCH_KEY,
  DELETE_PROGRESS_PREFIX,
  LEASE_PREFIX,
  MARKS_PREFIX,
  ORPHAN_SCANS_PREFIX,
} from "./keys.ts";
import { selectMarkedChunks } from "./marked-chunks.ts";
import { formatChunkName } from "./marks.ts";

export interface BackupOptions extends EvidenceOptions {
  /** Identifies the source, so that only a backup of the same store is resumed. */
  readonly sourceName: string;
  readonly target: ObjectStore;
  /** Called for each object that is missing, damaged or unreadable in the source. */
  readonly onFinding: (finding: Finding) => Promise<void> | void;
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
const CONCURRENT_COPIES = 16;
const MAX_TABLE_ATTEMPTS = 20;
const RETRY_DELAY_MS = 500;
const NO_SIZE = { kb: 0, entries: 0 };

/** The target must be empty, or hold an unfinished backup of the same source. */
export async function backUp(options: BackupOptions): Promise<BackupReport> {
  return await new Backup(options).run();
}

class Backup {
  readonly #options: BackupOptions;
  /** The chunks of the source when the backup began. */
  readonly #listed = new ChunkRefTable();
  /** The chunks in the target, and those of them that belong to the backup. */
  readonly #copied = new ChunkRefTable();
  readonly #wanted = new ChunkRefTable();
  readonly #counts = { unindexed: 0, indexFiles: 0, bytes: 0 };
  readonly #reported = new Set<string>();
  /** The form of the last chunk name seen, which is tried first. */
  #naming = 0;
  #totalBytes = 0;

  constructor(options: BackupOptions) {
    this.#options = options;
  }

  async run(): Promise<BackupReport> {
    const { objects, indexes, target } = this.#options;
    await this.#checkSource();
    await this.#prepareTarget();
    await this.#forEach(this.#listOtherObjects(), async (key) => {
      const bytes = await this.#read(key);
      if (bytes !== undefined) await this.#write(key, bytes);
    });
    for (const { prefix } of indexes) {
      for (const table of (await objects.folders(prefix)).folders)
        if (tableNumber(table) !== undefined) await this.#copyTable(prefix, table);
    }
    await this.#copyUnindexed();
    await this.#removeSuperseded();
    await target.delete(UNFINISHED_BACKUP_KEY);
    return { chunks: this.#wanted.count, ...this.#counts, findings: this.#reported.size };
  }

  async #checkSource(): Promise<void> {
    const { objects } = this.#options;
    if ((await objects.get(UNFINISHED_BACKUP_KEY)) !== undefined)
      throw new BadRequest(
        `the source is an unfinished backup: complete it, or remove its ${UNFINISHED_BACKUP_KEY}`,
      );
    const folder = await findMissedIndex(this.#options);
    if (folder !== undefined)
      throw new BadRequest(`the index is in ${folder}: pass a --config.file with that path_prefix`);
  }

  /** Of an unfinished backup only the chunks are kept, since everything else may have changed. */
  async #prepareTarget(): Promise<void> {
    const { target, sourceName } = this.#options;
    if ((await firstKeys(target, "", 1)).length === 0) {
      await target.put(UNFINISHED_BACKUP_KEY, utf8(sourceName));
      return;
    }
    const unfinished = await target.get(UNFINISHED_BACKUP_KEY);
    const wasServed = (await firstKeys(target, LEASE_PREFIX, 1)).length > 0;
    if (unfinished === undefined || fromUtf8(unfinished) !== sourceName || wasServed)
      throw new BadRequest("the target is not empty: give --to a new folder, bucket or prefix");
    await this.#forEach(target.list(""), async ({ key }) => {
      const name = readChunkName(key)?.name;
      if (name !== undefined) this.#copied.add(name, NO_SIZE);
      else if (key !== UNFINISHED_BACKUP_KEY) await target.delete(key);
    });
  }

  /** Yields the keys of step 1, and notes the chunks. */
  async *#listOtherObjects(): AsyncGenerator<string> {
    const { objects, indexes, signal } = this.#options;
    for await (const { key, size } of objects.list("", signal && { signal })) {
      this.#totalBytes += size;
      const chunk = readChunkName(key);
      if (chunk !== undefined) {
        this.#listed.add(chunk.name, NO_SIZE);
        this.#naming = Math.max(0, detectNaming(chunk));
      } else if (
        !OMITTED_PREFIXES.some((prefix) => key.startsWith(prefix)) &&
        !indexes.some(({ prefix }) => isTableFile(prefix, key))
      ) {
        yield key;
      }
    }
  }

  async #copyTable(prefix: string, table: string): Promise<void> {
    const { objects, clock, signal } = this.#options;
    const list = async () =>
      (await listKeys(objects, `${prefix}${table}/`)).filter((key) => isTableFile(prefix, key));
    for (let attempt = 0; attempt < MAX_TABLE_ATTEMPTS; attempt++) {
      // Repeated changes suggest a listing that still shows deleted files.
      if (attempt > 1) await clock.sleep(attempt * RETRY_DELAY_MS, signal);
      // A listing is not atomic, so one alone can miss both a file and its replacement.
      const keys = [...new Set([...(await list()), ...(await list())])];
      const files = new Map<string, Uint8Array>();
      await this.#forEach(keys, async (key) => {
        const bytes = await this.#read(key);
        if (bytes !== undefined) files.set(key, bytes);
      });
      if (keys.some((key) => !files.has(key) && !this.#reported.has(key))) continue;
      const chunks = await this.#readReferences(prefix, files);
      const missing: ChunkName[] = [];
      await this.#forEach(namesIn(chunks), async (name) => {
        if (!(await this.#copyChunk(name))) missing.push(name);
      });
      // A chunk is lost only if the files that reference it are still current.
      const current = new Set(missing.length > 0 ? await list() : keys);
      if (keys.some((key) => !current.has(key))) continue;
      for (const name of missing)
        await this.#report(
          "missing",
          formatChunkName(name),
          "the index names it, and there is no such object",
        );
      for (const name of namesIn(chunks))
        if (this.#copied.find(name) !== undefined) this.#wanted.add(name, NO_SIZE);
      await this.#forEach(files, ([key, bytes]) => this.#write(key, bytes));
      this.#counts.indexFiles += files.size;
      return;
    }
    throw new Unavailable(
      `${table} changed during each of ${MAX_TABLE_ATTEMPTS} attempts to copy it; run the command again to continue`,
    );
  }

  async #readReferences(
    prefix: string,
    files: ReadonlyMap<string, Uint8Array>,
  ): Promise<ChunkRefTable> {
    const chunks = new ChunkRefTable();
    for (const [key, bytes] of files) {
      const file = { key, tenant: parseIndexKey(prefix, key)!.tenant };
      try {
        const reader = await openIndexFile(file, bytes, this.#options.codecs);
        reader.verify();
        for (const series of readTenantSeries(reader, file))
          for (const ref of series.chunks) chunks.add({ ...series, ...ref }, ref);
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        await this.#report("damaged", key, error.message);
      }
    }
    return chunks;
  }

  async #copyUnindexed(): Promise<void> {
    const isLeftOver = (name: ChunkName) =>
      this.#listed.find(name) !== undefined && this.#wanted.find(name) === undefined;
    const obsolete = new ChunkRefTable();
    const selection = {
      kinds: ["obsolete"],
      skip: (mark: ChunkName) => !isLeftOver(mark),
    } as const;
    for await (const name of selectMarkedChunks(selection, this.#options))
      obsolete.add(name, NO_SIZE);
    await this.#forEach(namesIn(this.#listed), async (name) => {
      if (!isLeftOver(name) || obsolete.find(name) !== undefined) return;
      // An earlier attempt may have copied a chunk that has been swept since, along with its mark.
      if (!(await this.#copyChunk(name, { again: true }))) return;
      this.#wanted.add(name, NO_SIZE);
      this.#counts.unindexed++;
    });
  }

  /** Removes the chunks that an earlier attempt copied, and that the source has dropped since. */
  async #removeSuperseded(): Promise<void> {
    await this.#forEach(namesIn(this.#copied), async (name) => {
      if (this.#wanted.find(name) !== undefined) return;
      for (const key of candidateNames(formatChunkName(name)))
        await this.#options.target.delete(key);
    });
  }

  /** Returns false if the chunk cannot be read. A damaged chunk is copied for its intact blocks. */
  async #copyChunk(name: ChunkName, { again = false } = {}): Promise<boolean> {
    if (!again && this.#copied.find(name) !== undefined) return true;
    for (const key of candidateNames(objectName(this.#naming, name))) {
      const bytes = await this.#read(key, formatChunkName(name));
      if (bytes === undefined) continue;
      if (crc32c(bytes) !== name.checksum)
        await this.#report("damaged", formatChunkName(name), "its content does not match its key");
      this.#naming = detectNaming(readChunkName(key)!);
      await this.#write(key, bytes);
      this.#copied.add(name, NO_SIZE);
      return true;
    }
    return false;
  }

  /** An object that the store refuses is reported. An outage ends the run, which can be resumed. */
  async #read(key: string, reportedKey = key): Promise<Uint8Array | undefined> {
    const { objects, signal } = this.#options;
    try {
      return await objects.get(key, signal && { signal });
    } catch (error) {
      const isBadObject = error instanceof Corrupt || error instanceof Unavailable;
      if (!isBadObject || error instanceof StoreUnreachable) throw error;
      await this.#report("damaged", reportedKey, `left out: ${error.message}`);
      return undefined;
    }
  }

  async #write(key: string, bytes: Uint8Array): Promise<void> {
    const { target, signal, onObject } = this.#options;
    await target.put(key, bytes, signal && { signal });
    this.#counts.bytes += bytes.length;
    onObject?.(bytes.length, this.#totalBytes);
  }

  async #report(kind: Finding["kind"], key: string, what: string): Promise<void> {
    if (this.#reported.has(key)) return;
    this.#reported.add(key);
    await this.#options.onFinding({ kind, key, what });
  }

  async #forEach<T>(
    items: Iterable<T> | AsyncIterable<T>,
    work: (item: T) => Promise<void>,
  ): Promise<void> {
    const { signal } = this.#options;
    await forEachConcurrent(items, work, {
      concurrency: CONCURRENT_COPIES,
      maxBytes: Infinity,
      sizeOf: () => 0,
      signal,
    });
    signal?.throwIfAborted();
  }
}

function isTableFile(prefix: string, key: string): boolean {
  const table = parseIndexKey(prefix, key)?.table;
  return table !== undefined && tableNumber(table) !== undefined && isIndexKey(key);
}

function* namesIn(chunks: ChunkRefTable): Generator<ChunkName> {
  for (let row = 0; row < chunks.count; row++) yield chunks.idAt(row);
}
