import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { BadRequest, Corrupt, StoreUnreachable, Unavailable } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { candidateNames, detectNaming, objectName, readChunkName } from "../repair/chunk-name.ts";
import type { Finding } from "../repair/finding.ts";
import { readTenantSeries } from "../repair/index-walk.ts";
import { ChunkRefTable } from "../repair/ref-table.ts";
import { UNFINISHED_BACKUP_KEY } from "../repair/verify.ts";
import { IDENTITY_PREFIX } from "../store/identity.ts";
import { openIndexFile } from "../store/index/stored-index.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { CLAIMS_PREFIX, ClaimReader } from "../store/upload-claims.ts";
import {
  crossesMidnight,
  isBoltKey,
  isIndexKey,
  parseIndexKey,
  tableNumber,
} from "../tsdb/table.ts";
import type { EvidenceOptions } from "./evidence.ts";
import { findMissedIndex } from "./foreign-index.ts";
import { judgeMarkedChunks } from "./marked-chunks.ts";
import { formatChunkName, type StoredMark } from "./marks.ts";
import type { SpanningChunk } from "./spanning-chunks.ts";

export interface CopyOptions extends EvidenceOptions {
  /** Called for each object that is missing, damaged or unreadable in the source. */
  readonly onFinding: (finding: Finding) => Promise<void> | void;
  /** What was found when the source was opened. It is reported like the rest. */
  readonly earlierFindings?: readonly Finding[];
}

export interface SourceChunk {
  readonly name: ChunkName;
  /** The name of its object. */
  readonly key: string;
  readonly bytes: Uint8Array;
}

export interface SourceTable {
  readonly prefix: string;
  readonly name: string;
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The selected chunks that the files reference. */
  readonly chunks: ChunkRefTable;
  /** Those of them that also belong in the table of another day. */
  readonly spanning: readonly SpanningChunk[];
}

/** Writes what `StoreCopy` reads. */
export interface CopyWriter {
  /** Whether to copy an object that is neither a chunk nor an index file. */
  selectsObject(key: string): boolean;
  selectsChunk(name: ChunkName): boolean;
  /** Whether to copy a selected chunk that is neither indexed nor marked. */
  selectsOrphan(modifiedMs: number, isClaimed: boolean): Promise<boolean>;
  /** Called for each attempt to copy a table. Returns whether a chunk is in the target already. */
  beginTable(table: SourceTable): (name: ChunkName) => boolean;
  putObject(key: string, bytes: Uint8Array): Promise<void>;
  /** `entries` is the number of lines according to the index, or 0 if it does not say. */
  putIndexed(chunk: SourceChunk, entries: number): Promise<void>;
  finishTable(table: SourceTable): Promise<void>;
  putUnindexed(chunk: SourceChunk, mark: StoredMark | undefined): Promise<void>;
  /** Ends a group of unindexed chunks. With these marks, a pass can index them again. */
  finishUnindexed(marks: readonly StoredMark[]): Promise<void>;
}

const CONCURRENT_COPIES = 16;
const MAX_TABLE_ATTEMPTS = 20;
const RETRY_DELAY_MS = 500;
const ORPHANS_PER_GROUP = 10_000;
export const NO_SIZE = { kb: 0, entries: 0 };

export class StoreCopy {
  /** The chunks that belong to the copy. */
  readonly included = new ChunkRefTable();
  /** The size of the selected objects. */
  totalBytes = 0;
  readonly #options: CopyOptions;
  readonly #writer: CopyWriter;
  /** The selected chunks of the source when the copy began, and the write time of each row. */
  readonly #listed = new ChunkRefTable();
  readonly #modifiedMs: number[] = [];
  readonly #reported = new Set<string>();
  /** The form of the last chunk name seen, which is tried first. */
  #naming = 0;
  #isClaimed: (name: ChunkName) => boolean = () => false;

  constructor(options: CopyOptions, writer: CopyWriter) {
    this.#options = options;
    this.#writer = writer;
  }

  get findings(): number {
    return this.#reported.size;
  }

  async checkSource(): Promise<void> {
    const { objects } = this.#options;
    if ((await objects.get(UNFINISHED_BACKUP_KEY)) !== undefined)
      throw new BadRequest(
        `the source is an unfinished backup: complete it, or remove its ${UNFINISHED_BACKUP_KEY}`,
      );
    const folder = await findMissedIndex(this.#options);
    if (folder !== undefined)
      throw new BadRequest(`the index is in ${folder}: pass a --config.file with that path_prefix`);
  }

  async copyData(): Promise<void> {
    for (const { kind, key, what } of this.#options.earlierFindings ?? [])
      await this.report(kind, key, what);
    await this.#copyObjects(this.#listOtherObjects());
    // A claim lasts from before a chunk's upload until after that of its index. So if claims are
    // read after the chunks are listed and before the index is, one of the two names each chunk.
    const copiesClaims = this.#writer.selectsObject(CLAIMS_PREFIX);
    // A claim that belongs to the copy is reported if it is unreadable, like any other object.
    const read = copiesClaims ? this.#read.bind(this) : undefined;
    this.#isClaimed = (await new ClaimReader(this.#options.indexes, { read }).update()).isClaimed;
    if (copiesClaims) await this.#copyObjects(await listKeys(this.#options.objects, CLAIMS_PREFIX));
    for (const { store, prefix } of this.#options.indexes) {
      const tables = (await store.folders(prefix)).folders.filter(
        (name) => tableNumber(name) !== undefined,
      );
      for (const table of tables.sort((a, b) => tableNumber(a)! - tableNumber(b)!))
        await this.#copyTable(store, prefix, table);
    }
    await this.copyUnindexed();
  }

  async copyIdentity(): Promise<void> {
    const { objects, indexes } = this.#options;
    for (const store of new Set([objects, ...indexes.map((index) => index.store)]))
      await this.#copyObjects(await listKeys(store, IDENTITY_PREFIX), store);
  }

  async #copyObjects(
    keys: Iterable<string> | AsyncIterable<string>,
    store = this.#options.objects,
  ): Promise<void> {
    await this.forEach(keys, async (key) => {
      const bytes = await this.#read(store, key);
      if (bytes !== undefined) await this.#writer.putObject(key, bytes);
    });
  }

  /** Yields the keys of the objects that may be copied in any order, and notes the chunks. */
  async *#listOtherObjects(): AsyncGenerator<string> {
    const { objects, indexes, signal } = this.#options;
    for await (const { key, size, modifiedMs = 0 } of objects.list("", signal && { signal })) {
      const chunk = readChunkName(key);
      if (!(chunk ? this.#writer.selectsChunk(chunk.name) : this.#writer.selectsObject(key)))
        continue;
      this.totalBytes += size;
      if (chunk !== undefined) {
        this.#modifiedMs[this.#listed.add(chunk.name, NO_SIZE)] = modifiedMs;
        this.#naming = Math.max(0, detectNaming(chunk));
      } else if (
        !key.startsWith(IDENTITY_PREFIX) &&
        !key.startsWith(CLAIMS_PREFIX) &&
        !indexes.some(({ prefix }) => isTableFile(prefix, key))
      ) {
        yield key;
      }
    }
  }

  async #copyTable(store: ObjectStore, prefix: string, name: string): Promise<void> {
    const { clock, signal } = this.#options;
    const list = async () =>
      (await listKeys(store, `${prefix}${name}/`)).filter((key) => isTableFile(prefix, key));
    for (let attempt = 0; attempt < MAX_TABLE_ATTEMPTS; attempt++) {
      // Repeated changes suggest a listing that still shows deleted files.
      if (attempt > 1) await clock.sleep(attempt * RETRY_DELAY_MS, signal);
      // A listing is not atomic, so one alone can miss both a file and its replacement.
      const keys = [...new Set([...(await list()), ...(await list())])];
      const files = await this.readFiles(store, keys);
      if (files === undefined) continue;
      const { chunks, spanning } = await this.#readReferences(prefix, files);
      const table = { prefix, name, files, chunks, spanning };
      const isCopied = this.#writer.beginTable(table);
      const missing: ChunkName[] = [];
      await this.forEach(namesIn(chunks), async (id) => {
        if (isCopied(id)) return;
        const chunk = await this.#readChunk(id);
        if (chunk === undefined) missing.push(id);
        else await this.#writer.putIndexed(chunk, chunks.sizeAt(chunks.find(id)!).entries);
      });
      // A chunk is lost only if the files that reference it are still current. A listing may lag.
      if (missing.length > 0 && (await this.readFiles(store, keys)) === undefined) continue;
      for (const id of missing)
        await this.report(
          "missing",
          formatChunkName(id),
          "the index names it, and there is no such object",
        );
      for (const id of namesIn(chunks)) if (isCopied(id)) this.included.add(id, NO_SIZE);
      return await this.#writer.finishTable(table);
    }
    throw new Unavailable(
      `${name} changed during each of ${MAX_TABLE_ATTEMPTS} attempts to copy it; run the command again to continue`,
    );
  }

  /** Returns undefined if one of the files is gone, since its entries are then in another. */
  async readFiles(
    store: ObjectStore,
    keys: readonly string[],
  ): Promise<SourceTable["files"] | undefined> {
    const files = new Map<string, Uint8Array>();
    await this.forEach(keys, async (key) => {
      const bytes = await this.#read(store, key);
      if (bytes !== undefined) files.set(key, bytes);
    });
    return keys.every((key) => files.has(key) || this.#reported.has(key)) ? files : undefined;
  }

  async #readReferences(
    prefix: string,
    files: ReadonlyMap<string, Uint8Array>,
  ): Promise<Pick<SourceTable, "chunks" | "spanning">> {
    const chunks = new ChunkRefTable();
    const spanning: SpanningChunk[] = [];
    for (const [key, bytes] of files) {
      const file = { key, tenant: parseIndexKey(prefix, key)!.tenant };
      try {
        const reader = await openIndexFile(file, bytes, this.#options.codecs);
        reader.verify();
        for (const series of readTenantSeries(reader, file))
          for (const ref of series.chunks) {
            const name = { ...series, ...ref };
            if (!this.#writer.selectsChunk(name)) continue;
            chunks.add(name, ref);
            const { tenant, labels, fingerprint } = series;
            if (crossesMidnight(ref) && !isBoltKey(key))
              spanning.push({ tenant, labels, fingerprint, ref, version: reader.version });
          }
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        await this.report("damaged", key, error.message);
      }
    }
    return { chunks, spanning };
  }

  async copyUnindexed(): Promise<void> {
    const writer = this.#writer;
    const isLeftOver = (name: ChunkName) =>
      this.#listed.find(name) !== undefined && this.included.find(name) === undefined;
    const copy = async (name: ChunkName, mark?: StoredMark) => {
      // An earlier attempt may have copied a chunk that has been swept since, so it is read anyway.
      const chunk = await this.#readChunk(name);
      if (chunk === undefined) return;
      await writer.putUnindexed(chunk, mark);
      this.included.add(name, NO_SIZE);
    };
    const marked = new ChunkRefTable();
    // Expiry is no evidence here: the period may be a mistake that the next pass undoes.
    const options = { ...this.#options, ignoresExpiry: true };
    for await (const judgements of judgeMarkedChunks(
      { skip: (mark) => !isLeftOver(mark) },
      options,
    )) {
      const carried: StoredMark[] = [];
      await this.forEach(judgements, async ({ mark, verdict }) => {
        marked.add(mark, NO_SIZE);
        const isNeeded = isLeftOver(mark) && verdict.kind !== "obsolete";
        if (isNeeded) await copy(mark, mark);
        if ((isNeeded || mark.reason.kind === "expired") && this.included.find(mark) !== undefined)
          carried.push(mark);
      });
      await writer.finishUnindexed(carried);
    }
    for (let row = 0; row < this.#listed.count;) {
      const orphans: ChunkName[] = [];
      for (; row < this.#listed.count && orphans.length < ORPHANS_PER_GROUP; row++) {
        const name = this.#listed.idAt(row);
        if (
          isLeftOver(name) &&
          marked.find(name) === undefined &&
          (await writer.selectsOrphan(this.#modifiedMs[row]!, this.#isClaimed(name)))
        )
          orphans.push(name);
      }
      await this.forEach(orphans, (name) => copy(name));
      await writer.finishUnindexed([]);
    }
  }

  async #readChunk(name: ChunkName): Promise<SourceChunk | undefined> {
    for (const key of candidateNames(objectName(this.#naming, name))) {
      const bytes = await this.#read(this.#options.objects, key, formatChunkName(name));
      if (bytes === undefined) continue;
      this.#naming = detectNaming(readChunkName(key)!);
      return { name, key, bytes };
    }
    return undefined;
  }

  /** An object that the store refuses is reported. An outage ends the run, which can be resumed. */
  async #read(store: ObjectStore, key: string, reportedKey = key): Promise<Uint8Array | undefined> {
    const { signal } = this.#options;
    try {
      return await store.get(key, signal && { signal });
    } catch (error) {
      const isBadObject = error instanceof Corrupt || error instanceof Unavailable;
      if (!isBadObject || error instanceof StoreUnreachable) throw error;
      await this.report("damaged", reportedKey, `left out: ${error.message}`);
      return undefined;
    }
  }

  async report(kind: Finding["kind"], key: string, what: string): Promise<void> {
    if (this.#reported.has(key)) return;
    this.#reported.add(key);
    await this.#options.onFinding({ kind, key, what });
  }

  async forEach<T>(
    items: Iterable<T> | AsyncIterable<T>,
    work: (item: T) => Promise<void>,
  ): Promise<void> {
    const { signal } = this.#options;
    await forEachConcurrent(items, work, { concurrency: CONCURRENT_COPIES, signal });
    signal?.throwIfAborted();
  }
}

function isTableFile(prefix: string, key: string): boolean {
  const table = parseIndexKey(prefix, key)?.table;
  return table !== undefined && tableNumber(table) !== undefined && isIndexKey(key);
}

export function* namesIn(chunks: ChunkRefTable): Generator<ChunkName> {
  for (let row = 0; row < chunks.count; row++) yield chunks.idAt(row);
}
