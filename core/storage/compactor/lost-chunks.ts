/**
 * Accepts the loss of indexed chunks that are missing or damaged, so that queries of their time range
 * succeed again. The readable blocks of a damaged chunk become a new chunk.
 *
 * A run that is interrupted can be repeated: new chunks are stored first, then the new index files,
 * and only then are the old files and the damaged objects deleted. The caller holds the lease.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt, ignoreCorrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { getIndexVersion, type Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import {
  groupByTable,
  type IndexObject,
  listIndex,
  readIndex,
  readTenantSeries,
  type TenantSeries,
} from "../repair/index-walk.ts";
import { openBlock, openChunk } from "../repair/open-chunk.ts";
import { startCopy } from "../repair/rewrite-chunk.ts";
import { rangesOverlap, type Table, type TimeRange, tableNamed } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import type { IndexLocation } from "./compact-table.ts";
import { compressIndexFile, removeIndex, uploadIndex } from "./index-io.ts";

const CONCURRENT_READS = 8;

export interface LostChunk {
  readonly key: string;
  readonly tenant: string;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
  readonly cause: "missing" | "damaged";
  /** The chunk with the lines that could be read, if there are any. */
  readonly copy: ChunkRef | undefined;
}

export interface LossOptions {
  readonly locations: readonly IndexLocation[];
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Only chunks that overlap it are read. */
  readonly window: TimeRange;
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
  readonly onChunkRead: (bytes: number) => void;
  /** Called once for each lost chunk, before the index is changed. */
  readonly onLost: (chunk: LostChunk) => Promise<void>;
  /** Called for an index file that is itself damaged, and therefore left as it is. */
  readonly onDamagedIndex: (error: Corrupt) => void;
}

export async function acceptLostChunks(options: LossOptions): Promise<void> {
  for (const location of options.locations) await new LossRun(location, options).run();
}

class LossRun {
  readonly #location: IndexLocation;
  readonly #options: LossOptions;
  readonly #lost = new Map<string, LostChunk>();

  constructor(location: IndexLocation, options: LossOptions) {
    this.#location = location;
    this.#options = options;
  }

  async run(): Promise<void> {
    const { schema, window, dryRun } = this.#options;
    const { store, prefix, chunks, ownsTable } = this.#location;
    const tables = groupByTable(await listIndex({ ...this.#options, store, indexPrefix: prefix }))
      .map(([name, files]) => ({ table: tableNamed(schema, name)!, files }))
      .filter(({ table }) => table !== undefined && ownsTable?.(table.name) !== false);
    for (const { table, files } of tables) {
      if (rangesOverlap(table, window)) await this.#findLost(files);
    }
    if (dryRun) return;
    // A chunk is in every table that it overlaps, also in those outside the window.
    const lost = [...this.#lost.values()];
    for (const { table, files } of tables) {
      if (lost.some(({ ref }) => rangesOverlap(table, ref))) await this.#rewriteTable(table, files);
    }
    for (const chunk of lost) {
      // If only the object's header was damaged, the copy is the original again.
      if (chunk.cause === "damaged" && chunk.copy?.checksum !== chunk.ref.checksum)
        await chunks.remove(chunk);
    }
  }

  async #findLost(files: readonly IndexObject[]): Promise<void> {
    const checked = new Set<string>();
    for (const file of files) {
      const unchecked = (await this.#readSeries(file, this.#options.onDamagedIndex)).flatMap(
        ({ chunks, ...stream }) =>
          chunks.flatMap((ref) => {
            const key = this.#location.chunks.formatKey({ ...stream, ref });
            if (
              checked.has(key) ||
              this.#lost.has(key) ||
              !rangesOverlap(ref, this.#options.window)
            )
              return [];
            checked.add(key);
            return { ...stream, ref, key };
          }),
      );
      const results = await mapConcurrent(unchecked, CONCURRENT_READS, (chunk) =>
        this.#check(chunk),
      );
      for (const chunk of results.filter((result) => result !== undefined)) {
        this.#lost.set(chunk.key, chunk);
        await this.#options.onLost(chunk);
      }
    }
  }

  /** Returns undefined if the chunk is intact. Otherwise it stores what can be read of it. */
  async #check(chunk: Omit<LostChunk, "cause" | "copy">): Promise<LostChunk | undefined> {
    const { signal, codecs, dryRun, onChunkRead } = this.#options;
    const { chunks } = this.#location;
    const read = () => chunks.readRange(chunk, undefined, signal);
    const isIntact = (bytes: Uint8Array | undefined) =>
      bytes !== undefined && crc32c(bytes) === chunk.ref.checksum;
    signal.throwIfAborted();
    let bytes = await read();
    onChunkRead(bytes?.length ?? 0);
    if (isIntact(bytes)) return undefined;
    // A response that was damaged in transit is no evidence.
    bytes = await read();
    if (isIntact(bytes)) return undefined;
    if (bytes === undefined) return { ...chunk, cause: "missing", copy: undefined };
    const copy = await copyReadableBlocks(chunk, bytes, codecs);
    if (copy !== undefined && !dryRun)
      await chunks.put({ ...chunk, tenant: chunk.tenant as Tenant, ...copy });
    return { ...chunk, cause: "damaged", copy: copy?.ref };
  }

  /**
   * Replaces each file that names a lost chunk with one file per tenant. Readers recognize those as
   * the replacement of an ingester's file, even if they are empty.
   */
  async #rewriteTable(table: Table, files: readonly IndexObject[]): Promise<void> {
    const { schema, codecs } = this.#options;
    const { store, prefix, chunks: chunkStore } = this.#location;
    const deps = { ...this.#options, store, prefix };
    const existingKeys = files.map(({ key }) => key);
    for (const file of files) {
      const writers = new Map<string, IndexWriter>();
      let hasChanged = false;
      for (const { tenant, labels, fingerprint, chunks } of await this.#readSeries(file)) {
        const kept = chunks.flatMap((ref) => {
          const lost = this.#lost.get(chunkStore.formatKey({ tenant, fingerprint, ref }));
          if (lost === undefined) return ref;
          hasChanged = true;
          return lost.copy !== undefined && rangesOverlap(lost.copy, table) ? lost.copy : [];
        });
        const version = getIndexVersion(table.period);
        const writer = writers.getOrInsertComputed(tenant, () => new IndexWriter({ version }));
        if (kept.length > 0) writer.add(labels, fingerprint, kept);
      }
      if (!hasChanged) continue;
      for (const [name, writer] of writers) {
        const tenant = name as Tenant;
        const target = { table, tenant, schema };
        const compressed = await compressIndexFile(writer.finish(), target, codecs);
        existingKeys.push(await uploadIndex({ table, tenant, existingKeys, compressed }, deps));
      }
      await removeIndex({ table, keys: [file.key] }, deps);
    }
  }

  /** Returns no series if the file is damaged. */
  async #readSeries(
    file: IndexObject,
    onDamaged?: (error: Corrupt) => void,
  ): Promise<TenantSeries[]> {
    const { store, prefix } = this.#location;
    try {
      const reader = await readIndex(file, { ...this.#options, store, indexPrefix: prefix });
      return [...readTenantSeries(reader, file)];
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      onDamaged?.(error);
      return [];
    }
  }
}

/** Returns undefined if no line is readable, or if the object is that of another chunk. */
async function copyReadableBlocks(
  { tenant, fingerprint, labels, ref }: Omit<LostChunk, "cause" | "copy">,
  bytes: Uint8Array,
  codecs: Codecs,
): Promise<{ ref: ChunkRef; object: Uint8Array } | undefined> {
  const chunk = await openChunk(bytes, codecs).catch(ignoreCorrupt);
  if (chunk?.tenant !== tenant || chunk.fingerprint !== fingerprint || chunk.fromMs !== ref.fromMs)
    return undefined;
  const builder = startCopy(chunk.table, codecs);
  for (const meta of chunk.table.blocks) {
    const block = await openBlock(chunk, meta, codecs).catch(ignoreCorrupt);
    if (block !== undefined) builder.appendBlock(block);
  }
  return builder.rows === 0 ? undefined : await builder.closeAs({ ...chunk, labels });
}
