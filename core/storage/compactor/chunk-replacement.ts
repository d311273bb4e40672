/**
 * Replaces chunks in one tenant's index file with others that have the same lines. Chunks are not
 * deleted here, only "marked" for a later sweep.
 *
 * The write order is crash-safe: mark the new chunks, upload and read them back, mark the
 * originals, upload the new index file, delete the old one. An index references only existing
 * chunks, and every unreferenced chunk has a mark. While both index files exist, queries
 * deduplicate the entries as they do for replicas.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelsKey } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { getOrInsert } from "../../model/maps.ts";
import { getIndexVersion } from "../../model/schema.ts";
import { chunkId } from "../store/segments/keys.ts";
import type { StoredChunk } from "../store/sink.ts";
import type { SeriesRefs } from "../tsdb/reader.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { compressIndexFile, MEMORY_FACTORS, removeIndex, uploadIndex } from "./index-io.ts";
import type { ChunkJobOptions, TenantIndex } from "./index-jobs.ts";
import { CREATED, type Mark, Marker, REPLACED } from "./marks.ts";
import type { MergedChunk } from "./merge-entries.ts";
import { maxPendingUploadBytes, reserveForTask } from "./task-memory.ts";

const CONCURRENT_UPLOADS = 8;

export class ChunkReplacement {
  readonly #index: TenantIndex;
  readonly #options: ChunkJobOptions;
  readonly #marker: Marker;
  readonly #originals: Mark[] = [];
  /** For each series, by its labels: the IDs of the replaced chunks, and the new ones. */
  readonly #changes = new Map<string, { removed: Set<string>; added: ChunkRef[] }>();
  #pending: StoredChunk[] = [];
  #pendingBytes = 0;
  #reserved: Promise<void> | undefined;

  constructor(index: TenantIndex, options: ChunkJobOptions) {
    this.#index = index;
    this.#options = options;
    this.#marker = new Marker({ ...options, store: options.objects });
  }

  /** The number of chunks that have been replaced so far. */
  get originalCount(): number {
    return this.#originals.length;
  }

  /**
   * Nothing is visible before `commit`. By then, each line of `originals` in this table must be in a
   * chunk that stays or was added. The caller must have taken the space for `created`.
   */
  async replace(
    { labels, fingerprint }: SeriesRefs,
    originals: readonly ChunkRef[],
    created: readonly MergedChunk[],
  ): Promise<void> {
    const { tenant } = this.#index;
    await (this.#reserved ??= this.#reserve());
    const { removed, added } = getOrInsert(this.#changes, labelsKey(labels), () => ({
      removed: new Set<string>(),
      added: [],
    }));
    for (const ref of originals) {
      removed.add(chunkId({ fingerprint, ref }));
      this.#originals.push({ tenant, fingerprint, ...ref, reason: REPLACED });
    }
    for (const { ref, object } of created) {
      added.push(ref);
      this.#pending.push({ tenant, labels, fingerprint, ref, object });
      this.#pendingBytes += object.length;
    }
    if (this.#pendingBytes >= maxPendingUploadBytes(this.#options)) await this.#uploadPending();
  }

  /** Returns the key of the tenant's index file afterwards. */
  async commit(): Promise<string> {
    const { table, tenant, key: oldKey, reader } = this.#index;
    const { schema, codecs, clock, signal } = this.#options;
    signal?.throwIfAborted();
    if (this.#originals.length === 0) return oldKey;
    await this.#uploadPending();
    const writer = new IndexWriter({ version: getIndexVersion(table.period) });
    const pacer = new Pacer(clock, signal, "background");
    for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
      const { removed, added = [] } = this.#changes.get(labelsKey(labels)) ?? {};
      const kept = chunks.filter((ref) => !removed?.has(chunkId({ fingerprint, ref })));
      writer.add(labels, fingerprint, kept.concat(added));
      await pacer.step();
    }
    const compressed = await compressIndexFile(writer.finish(), { table, tenant, schema }, codecs);
    await this.#marker.mark(this.#originals);
    const key = await uploadIndex(
      { table, tenant, existingKeys: [oldKey], compressed },
      this.#options,
    );
    await removeIndex({ table, tenant, keys: [oldKey] }, this.#options);
    return key;
  }

  /** Most index files need no change, so this waits for the first one. */
  async #reserve(): Promise<void> {
    const { memory, sizeBytes, key } = this.#index;
    const options = this.#options;
    const rewriteBytes = (MEMORY_FACTORS.rewrite - MEMORY_FACTORS.read) * sizeBytes;
    // One buffer of new chunks fills while the previous one is uploaded.
    await reserveForTask(memory, 2 * maxPendingUploadBytes(options), "new chunks", options);
    await reserveForTask(memory, rewriteBytes, `index file ${key}`, options);
  }

  async #uploadPending(): Promise<void> {
    const { chunks, signal } = this.#options;
    const pending = this.#pending;
    this.#pending = [];
    this.#pendingBytes = 0;
    await this.#marker.mark(
      pending.map(({ tenant, fingerprint, ref }) => ({
        tenant,
        fingerprint,
        ...ref,
        reason: CREATED,
      })),
    );
    await mapConcurrent(pending, CONCURRENT_UPLOADS, async (chunk) => {
      await chunks.put(chunk);
      const stored = await chunks.readRange(chunk, undefined, signal);
      if (stored === undefined || crc32c(stored) !== chunk.ref.checksum)
        throw new Corrupt(
          `new chunk ${chunks.formatKey(chunk)} does not read back as it was written`,
        );
    });
  }
}
