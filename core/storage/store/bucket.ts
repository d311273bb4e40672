/**
 * Reads and writes the logs in one object store. It combines the chunks, the index files that map
 * labels to chunks, and the index segments that index the lines themselves. A new chunk is first
 * recorded in an in-memory index, the head, which `uploadIndex` writes out as index files.
 *
 * A bucket can be written only if its schema is known. If the schema spans several stores, each
 * Bucket serves its own periods.
 */

import { MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { assert } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import { DAY_MS, isBolt, periodRange, type Schema, type SchemaPeriod } from "../../model/schema.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import { overlaps, UNBOUNDED_WINDOW } from "../tsdb/chunk-list.ts";
import {
  boltIngesterName,
  ingesterFileName,
  tableNamed,
  tableNumber,
  tablesFor,
} from "../tsdb/table.ts";
import { ChunkStore, type KeyForm } from "./chunks/chunk-store.ts";
import { type IndexCacheSettings, IndexFiles } from "./index/index-files.ts";
import { buildHeadFile, IndexHead } from "./index/index-head.ts";
import { Indexes } from "./index/index-lookup.ts";
import { ReplacementTracker } from "./index/replacement-tracker.ts";
import { encodeStoredIndex } from "./index/stored-index.ts";
import { countOutcome, meteredSource, meteredStore } from "./metered.ts";
import { failFastStore } from "./objects/fail-fast.ts";
import type { StartBuild } from "./segments/build.ts";
import { type CatalogSettings, SegmentCatalog } from "./segments/catalog.ts";
import { SegmentWriter } from "./segments/writer.ts";
import type { ChunkLocation, ChunkSink, IndexEntry, StoredChunk } from "./sink.ts";
import { StoreSource } from "./store-source.ts";
import { UploadClaims } from "./upload-claims.ts";

export interface SegmentSettings extends CatalogSettings {
  /** Starts building an index segment. If omitted, segments are read but never written. */
  readonly startBuild?: StartBuild;
  /** Set if segments are kept on the local disk although the store is remote. */
  readonly areLocal?: boolean;
  /** Builds segments in the background, so that chunk and index uploads do not wait for them. */
  readonly inBackground?: boolean;
  /** The part of the memory budget for the chunks that wait to be indexed. */
  readonly buildMemory?: MemoryHolder;
}

export interface BucketOptions {
  readonly objects: ObjectStore;
  /** Where index files are, when they are not with the chunks (`shared_store`). */
  readonly indexObjects?: ObjectStore;
  /** Set if `objects` is on a local disk. */
  readonly measureDisk?: MeasureDisk | undefined;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly limits: LimitsProvider;
  readonly logger: Logger;
  /** Without a schema the bucket is read-only. */
  readonly schema?: Schema;
  /** The schema periods stored in this bucket; all by default. */
  readonly periods?: ReadonlySet<SchemaPeriod>;
  /** How chunk keys map to object names. */
  readonly form: KeyForm;
  /** The key prefix of the index tables, such as `index/`. */
  readonly indexPrefix: string;
  /** The settings for caching index files. */
  readonly keeping?: IndexCacheSettings;
  readonly segments?: SegmentSettings;
  readonly meter?: Meter;
  /** The process-wide memory cache. If omitted, the bucket creates its own. */
  readonly memory?: MemoryCache;
  /** Makes query reads fail fast while the store is unavailable. */
  readonly failFast?: boolean;
  /** The size of the in-memory chunk cache; disabled by default. */
  readonly cacheBytes?: number | undefined;
  /** Names this process in index files: `<instance>-<start in nanoseconds>`. */
  readonly uploader: string;
}

export class Bucket implements ChunkSink {
  /** The interface through which queries read the bucket. */
  readonly source: LogSource;
  /** Creates the handle through which a query reads one stored chunk. */
  readonly span: StoreSource["span"];
  readonly locatedSpans: StoreSource["locatedSpans"];
  readonly schema: Schema | undefined;
  readonly objects: ObjectStore;
  readonly indexObjects: ObjectStore;
  readonly indexPrefix: string;
  readonly measureDisk: MeasureDisk | undefined;
  readonly files: IndexFiles;
  readonly chunks: ChunkStore;
  readonly segments: SegmentCatalog;
  readonly segmentWriter: SegmentWriter | undefined;
  readonly #options: BucketOptions;
  readonly #head = new IndexHead();
  readonly #claims: UploadClaims;
  readonly #ownsPeriod = (period: SchemaPeriod) => this.#options.periods?.has(period) ?? true;
  readonly #ownedRanges: readonly ReturnType<typeof periodRange>[];
  #lastUploadSeconds = 0;

  constructor(options: BucketOptions) {
    const { objects, codecs, clock, logger, limits, schema, form, cacheBytes } = options;
    const { meter = NOOP_METER, memory = new MemoryCache() } = options;
    // Periods are compared by identity. With those of another schema, no chunk would be stored.
    for (const period of options.periods ?? [])
      assert(schema?.includes(period) ?? true, "a store has a period of another schema");
    this.#options = options;
    this.schema = schema;
    this.#ownedRanges = (schema ?? []).flatMap((period, index) =>
      this.#ownsPeriod(period) ? periodRange(schema!, index) : [],
    );
    this.objects = objects;
    this.measureDisk = options.measureDisk;
    this.indexObjects = options.indexObjects ?? objects;
    this.indexPrefix = options.indexPrefix;
    const index = { store: this.indexObjects, prefix: this.indexPrefix };
    this.#claims = new UploadClaims(index, options.uploader);

    const forQueries = (store: ObjectStore) => (options.failFast ? failFastStore(store) : store);
    const sharedDeps = { objects: forQueries(objects), codecs, clock, logger, meter, memory };
    const isLocal = form === "filesystem";
    const name = "loki_boltdb_shipper_request_duration_seconds";
    this.files = new IndexFiles({
      ...sharedDeps,
      ...options.keeping,
      objects: meteredStore(forQueries(this.indexObjects), { meter, clock, name }),
      prefix: this.indexPrefix,
      batchedPrefix: isLocal ? undefined : this.indexPrefix,
    });
    this.chunks = new ChunkStore({ ...sharedDeps, form, schema, cacheBytes });
    this.segments = new SegmentCatalog({
      ...sharedDeps,
      ...options.segments,
      isLocal: isLocal || options.segments?.areLocal === true,
    });

    const { files, chunks, segments } = this;
    const { enabled = true, startBuild, inBackground = false } = options.segments ?? {};
    if (enabled && startBuild !== undefined) {
      this.segmentWriter = new SegmentWriter({
        ...sharedDeps,
        objects,
        chunks,
        startBuild,
        inBackground,
        buildMemory: options.segments?.buildMemory,
        onWritten: (partition) => segments.invalidate(partition),
      });
    }

    const isWanted = this.ownsTable.bind(this);
    const replacements = new ReplacementTracker(sharedDeps.objects, clock);
    const indexes = new Indexes({ files, replacements, head: this.#head, isWanted, meter });
    const source = new StoreSource({ chunks, indexes, segments, codecs, clock, limits, meter });
    this.source = meteredSource(source, sharedDeps);
    this.span = source.span.bind(source);
    this.locatedSpans = source.locatedSpans.bind(source);
  }

  /** Whether a chunk with this time range belongs in this bucket. */
  ownsChunk(time: Pick<ChunkRef, "fromMs" | "throughMs">): boolean {
    if (this.schema === undefined) return true;
    return this.#ownedRanges.some(
      ({ fromMs, endMs }) => fromMs <= time.throughMs && time.fromMs < endMs,
    );
  }

  /**
   * Whether a table belongs to this bucket and overlaps the window. Without a schema, every table
   * belongs to it.
   */
  ownsTable(name: string, window = UNBOUNDED_WINDOW): boolean {
    if (this.schema !== undefined) {
      const table = tableNamed(this.schema, name);
      return table !== undefined && this.#ownsPeriod(table.period) && overlaps(table, window);
    }
    const number = tableNumber(name);
    if (number === undefined) return false;
    // Older indexes may use weekly tables.
    return [DAY_MS, 7 * DAY_MS].some((tableMs) =>
      overlaps({ fromMs: number * tableMs, throughMs: (number + 1) * tableMs - 1 }, window),
    );
  }

  /** Returns a writable copy of this bucket that uses the given schema. */
  withSchema(schema: Schema): Bucket {
    return new Bucket({ ...this.#options, schema });
  }

  async put(chunk: StoredChunk): Promise<void> {
    await this.upload(chunk);
    this.remember(chunk);
    await this.segmentWriter?.add(chunk);
  }

  /** Stores a chunk without indexing it yet. */
  async upload(chunk: StoredChunk): Promise<void> {
    await this.#claims.add({ ...chunk, ...chunk.ref });
    await this.chunks.put(chunk);
  }

  async isMissing(chunk: ChunkLocation): Promise<boolean> {
    return this.ownsChunk(chunk.ref) && (await this.chunks.detectSchema(chunk)) === undefined;
  }

  /**
   * Adds an uploaded chunk to the index head, making it visible to queries and part of the next
   * index file.
   */
  remember(chunk: IndexEntry): void {
    if (this.schema === undefined) return;
    const tables = tablesFor(this.schema, chunk.ref.fromMs, chunk.ref.throughMs);
    const ownedTables = tables.filter(({ period }) => this.#ownsPeriod(period));
    for (const table of ownedTables) this.#head.add(table, chunk);
    this.#claims.noteUploaded({ ...chunk, ...chunk.ref });
    this.#options.meter?.observe("loki_chunk_store_index_entries_per_chunk", ownedTables.length);
  }

  uploadIndex(): Promise<void> {
    return this.#claims.releaseAfter(() => this.#uploadIndex());
  }

  async #uploadIndex(): Promise<void> {
    const { uploader, codecs, schema, logger, meter = NOOP_METER } = this.#options;
    if (schema === undefined) return;
    const keys: string[] = [];
    await this.#head.flush(async (tables) => {
      const build = () => tables.map((head) => ({ table: head.table, bytes: buildHeadFile(head) }));
      const files = await countOutcome(meter, "loki_tsdb_build_index_attempts_total", build);
      logger.log("info", "uploading tables", { count: files.length });
      for (const { table, bytes } of files) {
        const fileName = isBolt(table.period) ? boltIngesterName : ingesterFileName;
        const compressed = await encodeStoredIndex(bytes, { table, schema }, codecs);
        const name = fileName(this.#nextUploadSeconds(), uploader);
        keys.push(await this.files.upload(table.name, name, bytes, compressed));
      }
    });
    // Wait until other processes can find the files, because the caller will then drop its lines
    // from memory or report them as flushed.
    if (this.#options.form !== "filesystem") await this.files.waitUntilListed(keys);
    await this.segmentWriter?.flush();
  }

  /**
   * Returns strictly increasing seconds, because a repeated name would overwrite the previous file.
   */
  #nextUploadSeconds(): number {
    const seconds = Number(this.#options.clock.now() / NS_PER_SECOND);
    this.#lastUploadSeconds = Math.max(this.#lastUploadSeconds + 1, seconds);
    return this.#lastUploadSeconds;
  }
}
