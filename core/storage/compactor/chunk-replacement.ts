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
import { ByteWindow } from "../../lib/spill/byte-window.ts";
import type { ScratchBuffer } from "../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { StoredChunk } from "../store/sink.ts";
import type { StoredSeries } from "../tsdb/series-cursor.ts";
import { IndexEdits } from "./index-edits.ts";
import { removeIndex, uploadIndex } from "./index-io.ts";
import type { ChunkJobOptions, TenantIndex } from "./index-jobs.ts";
import { CREATED, MAX_MARKS_PER_FILE, type Mark, Marker, REPLACED } from "./marks.ts";
import type { MergedChunk } from "./merge-entries.ts";
import { maxPendingUploadBytes, reserveForTask } from "./task-memory.ts";

const CONCURRENT_UPLOADS = 8;
/** A fingerprint, two times and a checksum. */
const NAME_BYTES = 28;

export class ChunkReplacement {
  readonly #index: TenantIndex;
  readonly #options: ChunkJobOptions;
  readonly #marker: Marker;
  readonly #edits: IndexEdits;
  /** The names of the replaced chunks. */
  readonly #originals: ScratchBuffer;
  #originalCount = 0;
  #pending: StoredChunk[] = [];
  #pendingBytes = 0;
  #reserved: Promise<void> | undefined;

  constructor(index: TenantIndex, options: ChunkJobOptions) {
    this.#index = index;
    this.#options = options;
    this.#marker = new Marker({ ...options, store: options.objects });
    this.#edits = new IndexEdits(index.reader, index.scratch);
    this.#originals = index.scratch.createBuffer();
  }

  /** The number of chunks that have been replaced so far. */
  get originalCount(): number {
    return this.#originalCount;
  }

  /**
   * Nothing is visible before `commit`. By then, each line of `originals` in this table must be in a
   * chunk that stays or was added. The caller must have taken the space for `created`.
   */
  async replace(
    { reference, labels, fingerprint }: StoredSeries,
    originals: readonly ChunkRef[],
    created: readonly MergedChunk[],
  ): Promise<void> {
    const { tenant } = this.#index;
    await (this.#reserved ??= this.#reserve());
    this.#edits.add({ reference, removed: [...originals], added: created.map(({ ref }) => ref) });
    for (const { fromMs, throughMs, checksum } of originals) {
      const out = this.#originals.tail;
      for (const number of [fingerprint, BigInt(fromMs), BigInt(throughMs)]) out.u64(number);
      out.u32(checksum);
      this.#originals.commit();
      this.#originalCount++;
    }
    for (const { ref, object } of created) {
      this.#pending.push({ tenant, labels, fingerprint, ref, object });
      this.#pendingBytes += object.length;
    }
    if (this.#pendingBytes >= maxPendingUploadBytes(this.#options)) await this.#uploadPending();
  }

  /** Returns the key of the tenant's index file afterwards. */
  async commit(): Promise<string> {
    const { table, tenant, key: oldKey } = this.#index;
    const { schema, signal } = this.#options;
    signal?.throwIfAborted();
    if (this.#originalCount === 0) return oldKey;
    await this.#uploadPending();
    const compressed = await this.#edits.apply({ table, tenant, schema }, this.#options);
    await this.#markOriginals();
    const key = await uploadIndex(
      { table, tenant, existingKeys: [oldKey], compressed },
      this.#options,
    );
    await removeIndex({ table, tenant, keys: [oldKey] }, this.#options);
    return key;
  }

  async #markOriginals(): Promise<void> {
    const { tenant } = this.#index;
    const names = new ByteWindow(this.#originals.contents);
    const marks: Mark[] = [];
    for (let index = 0; index < this.#originalCount; index++) {
      const name = names.seek(index * NAME_BYTES, NAME_BYTES);
      const fingerprint = name.u64();
      const times = { fromMs: Number(name.i64()), throughMs: Number(name.i64()) };
      marks.push({ tenant, fingerprint, ...times, checksum: name.u32(), reason: REPLACED });
      if (marks.length === MAX_MARKS_PER_FILE) await this.#marker.mark(marks.splice(0));
    }
    await this.#marker.mark(marks);
  }

  /** Most index files need no change, so this waits for the first one. */
  #reserve(): Promise<void> {
    // One buffer of new chunks fills while the previous one is uploaded.
    const bytes = 2 * maxPendingUploadBytes(this.#options);
    return reserveForTask(this.#index.scratch.memory, bytes, "new chunks", this.#options);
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
