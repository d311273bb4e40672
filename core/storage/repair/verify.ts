/**
 * Verifies a bucket: loads the index, lists the objects, checks each sampled chunk, and reports
 * indexed chunks that are missing.
 *
 * The bucket may be in use. Ingesters upload a chunk before its index, so a recent unindexed chunk
 * is only counted. A compactor replaces index files, so missing chunks are checked against the
 * index again. Unindexed chunks from before the first schema period are orphans at any age, because
 * no ingester will index them.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { type ChunkName, chunkKey } from "../chunk/keys.ts";
import { objectExists } from "../store/objects/visibility.ts";
import { DELETE_REQUESTS } from "../tsdb/table.ts";
import { checkChunkObject } from "./check-chunk.ts";
import { checkIndex } from "./check-index.ts";
import { checkSegments, type SegmentCheckResult } from "./check-segments.ts";
import { candidateNames, listChunks, readChunkName, type StoredChunkInfo } from "./chunk-name.ts";
import { type Finding, isFailure } from "./finding.ts";
import {
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndexBytes,
  visitIndexFiles,
} from "./index-walk.ts";
import { ChunkRefTable } from "./ref-table.ts";
import {
  isSampled,
  type ObjectCounts,
  type ProgressOptions,
  VerifyProgress,
} from "./verify-progress.ts";

/** Exists in the target of `compact backup` until the copy is complete. */
export const UNFINISHED_BACKUP_KEY = "lokits/unfinished-backup";

const CONCURRENT_READS = 8;
const MAX_BYTES_IN_FLIGHT = 64 << 20;
const ORPHANED_MESSAGE =
  "no index file names it, so no query finds its lines; compact rebuild indexes it";

export interface VerifyOptions extends IndexFolder, ProgressOptions {
  /** The age at which an unindexed chunk counts as an orphan. */
  readonly graceMs: number;
  /** The start of the first schema period, if known. */
  readonly schemaFromMs?: number | undefined;
  /** The marked chunks that have no needed lines, and so are not orphans. */
  readonly marked?: AsyncIterable<ChunkName>;
  /** The tables in the store that queries do not read. */
  readonly unreadTables?: readonly { readonly folder: string; readonly problem: string }[];
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface VerifyReport extends ObjectCounts {
  /** False if the run was aborted. */
  readonly complete: boolean;
  readonly indexFiles: number;
  /** The numbers of indexed and of listed chunks. */
  readonly named: number;
  readonly listed: number;
  /** The number of unindexed chunks within the grace period. */
  readonly young: number;
  /** The number of unindexed chunks that are marked for deletion. */
  readonly marked: number;
  readonly indexSegments: SegmentCheckResult;
  readonly findings: Readonly<Record<Finding["kind"], number>>;
  /** Whether verification passed, meaning that no finding counts as a failure. */
  readonly sound: boolean;
}

export async function verifyBucket(options: VerifyOptions): Promise<VerifyReport> {
  return await new Verification(options).run();
}

class Verification {
  readonly #options: VerifyOptions;
  #indexed: IndexedChunks = { refs: new ChunkRefTable(), files: [] };
  readonly #findingCounts: Record<Finding["kind"], number> = {
    missing: 0,
    truncated: 0,
    damaged: 0,
    differs: 0,
    orphaned: 0,
    foreign: 0,
    unusual: 0,
  };
  #listed = 0;
  #recentUnindexed = 0;
  /**
   * Recent uploads whose lines predate the schema. They are checked against the index again at the
   * end.
   */
  readonly #beforeSchema: StoredChunkInfo[] = [];
  readonly #markedForDeletion = new ChunkRefTable();
  #markedCount = 0;
  #segmentResult: SegmentCheckResult = { files: 0, bytes: 0, strays: 0 };

  constructor(options: VerifyOptions) {
    this.#options = options;
  }

  async run(): Promise<VerifyReport> {
    for (const finding of this.#options.state?.findings ?? []) await this.#report(finding);
    for (const { folder, problem } of this.#options.unreadTables ?? [])
      await this.#report({ kind: "orphaned", key: folder, what: problem });
    this.#indexed = await readIndexedChunks(this.#options, (finding) => this.#report(finding));
    // Marks are read second, because a chunk is marked before it leaves the index.
    for await (const id of this.#options.marked ?? [])
      this.#markedForDeletion.add(id, { kb: 0, entries: 0 });
    const { refs, files } = this.#indexed;
    const unrecognizedKeys: string[] = [];
    // This listing only collects the objects under the index prefix that are not index files.
    await listIndex({
      ...this.#options,
      onUnrecognized: (object) => unrecognizedKeys.push(object),
    });
    for (const object of unrecognizedKeys)
      if (readChunkName(object) === undefined) await this.#reportIfForeign(object);
    let kb = 0;
    for (let row = 0; row < refs.count; row++) kb += refs.sizeAt(row).kb;
    const progress = new VerifyProgress(this.#options, kb);
    const complete = await this.#readObjects(progress);
    if (complete) {
      await this.#reportBeforeSchema();
      await this.#reportMissing();
      await this.#checkSegments();
    } else await progress.save();
    const failed = Object.entries(this.#findingCounts).some(
      ([kind, count]) => count > 0 && isFailure(kind as Finding["kind"]),
    );
    return {
      complete,
      indexFiles: files.length,
      named: refs.count,
      listed: this.#listed,
      young: this.#recentUnindexed,
      marked: this.#markedCount,
      indexSegments: this.#segmentResult,
      ...progress.counts,
      findings: this.#findingCounts,
      sound: !failed,
    };
  }

  async #report(finding: Finding): Promise<void> {
    this.#findingCounts[finding.kind]++;
    await this.#options.onFinding(finding);
  }

  #readObjects(progress: VerifyProgress): Promise<boolean> {
    const { signal } = this.#options;
    return forEachConcurrent(this.#chunksToRead(), (chunk) => this.#readObject(chunk, progress), {
      concurrency: CONCURRENT_READS,
      maxBytes: MAX_BYTES_IN_FLIGHT,
      sizeOf: ({ size }) => size,
      signal,
      onCompleted: ({ object }) => progress.advanceTo(object),
    });
  }

  /** Lists all chunks, reports orphans and foreign objects, and yields the chunks to read. */
  async *#chunksToRead(): AsyncGenerator<StoredChunkInfo> {
    const { state, sample } = this.#options;
    const onUnrecognized = (object: string) => this.#reportIfForeign(object);
    for await (const chunk of listChunks(this.#options.store, {
      ...this.#options,
      onUnrecognized,
    })) {
      this.#listed++;
      const row = this.#indexed.refs.find({ ...chunk.name });
      if (row !== undefined) this.#indexed.refs.setListed(row);
      else await this.#handleUnindexed(chunk);
      if (state !== undefined && compareText(chunk.object, state.after) <= 0) continue;
      if (isSampled(chunk.object, sample)) yield chunk;
    }
  }

  async #reportIfForeign(key: string): Promise<void> {
    if (key === UNFINISHED_BACKUP_KEY)
      await this.#report({
        kind: "truncated",
        key,
        what: "the backup is unfinished; repeat compact backup",
      });
    if (isForeign(key, this.#options.indexPrefix))
      await this.#report({ kind: "foreign", key, what: "is neither a chunk nor an index file" });
  }

  async #handleUnindexed(chunk: StoredChunkInfo): Promise<void> {
    const { key, name, modifiedMs } = chunk;
    if (this.#markedForDeletion.find(name) !== undefined) {
      this.#markedCount++;
      return;
    }
    const { clock, graceMs, schemaFromMs = Number.NEGATIVE_INFINITY } = this.#options;
    if (modifiedMs !== undefined && clock.nowMs() - modifiedMs < graceMs) {
      if (name.throughMs < schemaFromMs) this.#beforeSchema.push(chunk);
      else this.#recentUnindexed++;
      return;
    }
    await this.#report({ kind: "orphaned", key, what: ORPHANED_MESSAGE });
  }

  async #reportBeforeSchema(): Promise<void> {
    if (this.#beforeSchema.length === 0) return;
    const indexed = await refreshIndexedChunks(this.#options, this.#indexed);
    for (const { key, name } of this.#beforeSchema) {
      if (indexed.find(name) === undefined)
        await this.#report({ kind: "orphaned", key, what: ORPHANED_MESSAGE });
    }
  }

  async #readObject(chunk: StoredChunkInfo, progress: VerifyProgress): Promise<void> {
    const { store, codecs } = this.#options;
    const bytes = await store.get(chunk.object);
    // Retention may have deleted the chunk since the listing.
    if (bytes === undefined) return;
    const row = this.#indexed.refs.find({ ...chunk.name });
    const indexedSize = row === undefined ? undefined : this.#indexed.refs.sizeAt(row);
    const { findings, lines, blocks } = await checkChunkObject(chunk, bytes, indexedSize, codecs);
    const counts = { read: 1, bytes: bytes.length, blocks, lines };
    for (const finding of findings) await this.#report(finding);
    await progress.recordResult(chunk.object, { findings, counts, kb: indexedSize?.kb ?? 0 });
  }

  /**
   * Reports the indexed chunks that were not listed, after confirming that they are absent and
   * still indexed.
   */
  async #reportMissing(): Promise<void> {
    let indexed: ChunkRefTable | undefined;
    for (let row = 0; row < this.#indexed.refs.count; row++) {
      if (this.#indexed.refs.isListed(row)) continue;
      const id = this.#indexed.refs.idAt(row);
      // The schema version does not affect the check, because `#exists` tries every naming scheme.
      const key = chunkKey("v12", id.tenant, id.fingerprint, id);
      if (await this.#exists(key)) continue;
      indexed ??= await refreshIndexedChunks(this.#options, this.#indexed);
      if (indexed.find(id) === undefined) continue;
      await this.#report({
        kind: "missing",
        key,
        what: describeMissing(this.#indexed.refs.sizeAt(row)),
      });
    }
  }

  async #checkSegments(): Promise<void> {
    const { store, signal, sample } = this.#options;
    this.#segmentResult = await checkSegments(store, {
      ...(signal && { signal }),
      codecs: this.#options.codecs,
      chunkExists: async (id) => {
        const row = this.#indexed.refs.find(id);
        if (row !== undefined && this.#indexed.refs.isListed(row)) return true;
        return await this.#exists(chunkKey("v12", id.tenant, id.fingerprint, id));
      },
      shouldVerify: (key) => isSampled(key, sample),
      onFinding: (finding) => this.#report(finding),
    });
  }

  async #exists(key: string): Promise<boolean> {
    for (const name of candidateNames(key))
      if (await objectExists(this.#options.store, name)) return true;
    return false;
  }
}

function describeMissing({ entries, kb }: Pick<ChunkRef, "kb" | "entries">): string {
  return `the index names it, with ${entries} entries and ${kb} KiB, and there is no such object`;
}

/** The expected keys other than chunks and index files. */
const EXPECTED_KEY_PATTERNS = [/^loki_cluster_seed\.json$/, /^rules\//, /^lokits\//];

/** Whether the key shows that neither Loki nor lokits wrote the object. */
function isForeign(object: string, indexPrefix: string): boolean {
  if (object.startsWith(`${indexPrefix}${DELETE_REQUESTS}/`)) return false;
  return !EXPECTED_KEY_PATTERNS.some((name) => name.test(object));
}

interface IndexedChunks {
  readonly refs: ChunkRefTable;
  readonly files: readonly IndexObject[];
}

/** Reads and checks every index file, while a compactor may be replacing them. */
async function readIndexedChunks(
  folder: IndexFolder,
  report: (finding: Finding) => Promise<void>,
): Promise<IndexedChunks> {
  const refs = new ChunkRefTable();
  const files = await visitIndexFiles(await listIndex(folder), folder, async (indexFile) => {
    const stored = await readIndexBytes(indexFile, folder);
    const findings = await checkIndex(indexFile, stored, folder.codecs, (series) => {
      for (const ref of series.chunks) refs.add({ ...series, ...ref }, ref);
    });
    for (const finding of findings) await report(finding);
  });
  return { refs, files };
}

/** Returns the current references, rereading the index only if its file list has changed. */
async function refreshIndexedChunks(
  folder: IndexFolder,
  before: IndexedChunks,
): Promise<ChunkRefTable> {
  const keys = (files: readonly IndexObject[]) => files.map(({ key }) => key).join("\n");
  if (keys(await listIndex(folder)) === keys(before.files)) return before.refs;
  return (await readIndexedChunks(folder, async () => {})).refs;
}
