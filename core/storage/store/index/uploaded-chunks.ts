/**
 * Tracks the chunks whose index was uploaded recently. Other processes discover index files with a
 * delay, so queriers get these chunks' keys from the ingesters and read them from the store.
 */

import type { MemoryHolder, MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { labelValue, printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher } from "../../../lib/labels/matcher.ts";
import { FlushedChunks } from "../../../model/flushed-chunks.ts";
import { METRIC_NAME } from "../../../model/labels.ts";
import { periodAt, type Schema } from "../../../model/schema.ts";
import { storedTenant, type Tenant } from "../../../model/tenant.ts";
import { nsToMs } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import { toTicksMs } from "../../../ports/clock.ts";
import type { Select, StreamVolume } from "../../../ports/log-source.ts";
import { chunkKey } from "../../chunk/keys.ts";
import type { SeriesRefs } from "../../tsdb/reader.ts";
import { parseFileName, sanitizeNodeName, TENANT_LABEL, withoutTenant } from "../../tsdb/table.ts";
import type { Buckets } from "../objects/buckets.ts";
import { chunkId } from "../segments/keys.ts";
import type { ChunkLocation, ChunkSink, IndexEntry, StoredChunk } from "../sink.ts";
import { estimateVolume } from "./estimate-volume.ts";
import { UPLOADED_CHUNK_BYTES, UploadedList } from "./uploaded-list.ts";

export interface UploadedChunksDeps {
  readonly clock: Clock;
  readonly schema: Schema;
  readonly holder?: MemoryHolder;
}

interface Upload {
  readonly lists: (readonly [Tenant, UploadedList])[];
  /** When the upload finished by the monotonic clock, or Infinity while it is in progress. */
  doneMs: number;
  /** Set if the chunks are those of other replicas. These have not been added to `lists` yet. */
  readonly adopted?: IndexEntry[];
  bytes: number;
}

/** Chunks of other replicas are added to the lists when there are this many, or when needed. */
const MAX_UNLISTED_CHUNKS = 2048;
/** The labels of a chunk from before a restart are not those of a stream. */
const RESTORED_CHUNK_BYTES = UPLOADED_CHUNK_BYTES + 700;
/** Chunks of other replicas that were indexed within this time expire together. */
const SAME_UPLOAD_MS = 5000;

/**
 * The time Loki's queriers and index gateways may need to see a file: a 5-minute cache plus three
 * 5-minute syncs.
 */
export const INDEX_PROPAGATION_MS = 20 * 60_000;
/**
 * The number of newest tables that `recall` searches. A table usually covers a day, and few lines
 * arrive more than a week late.
 */
const RECALLED_TABLES = 8;

/** A sink that records the chunks passing through it. */
export class UploadedChunks implements ChunkSink {
  readonly #sink: ChunkSink;
  readonly #deps: UploadedChunksDeps;
  readonly #memory: MemoryReservation | undefined;
  #pending: IndexEntry[] = [];
  #uploads: Upload[] = [];
  /** The tenants and IDs of the chunks that `restore` has added. */
  readonly #restored = new Set<string>();

  constructor(sink: ChunkSink, deps: UploadedChunksDeps) {
    this.#sink = sink;
    this.#deps = deps;
    this.#memory = deps.holder?.createReservation();
  }

  get generation(): number | undefined {
    return this.#sink.generation;
  }

  async put(chunk: StoredChunk): Promise<void> {
    await this.#sink.put(chunk);
    const { tenant, fingerprint, ref, labels } = chunk;
    this.#pending.push({ tenant, fingerprint, ref, labels });
  }

  async isMissing(chunk: ChunkLocation): Promise<boolean> {
    return (await this.#sink.isMissing?.(chunk)) ?? false;
  }

  async uploadIndex(): Promise<void> {
    const chunks = this.#pending;
    this.#pending = [];
    const upload = this.#add(chunks, Infinity);
    try {
      await this.#sink.uploadIndex();
    } catch (error) {
      this.#keep((other) => other !== upload);
      this.#pending = [...chunks, ...this.#pending];
      throw error;
    }
    upload.doneMs = this.#deps.clock.ticksMs();
  }

  /** Adds a chunk that another replica has stored in place of this one. */
  adopt(entry: IndexEntry, indexedMs: number): void {
    let upload = this.#uploads.findLast(
      ({ adopted, doneMs }) => adopted && Math.abs(doneMs - indexedMs) < SAME_UPLOAD_MS,
    );
    if (upload === undefined) {
      this.#dropExpired();
      upload = { lists: [], adopted: [], doneMs: indexedMs, bytes: 0 };
      this.#uploads.push(upload);
    }
    upload.bytes += UPLOADED_CHUNK_BYTES;
    this.#memory?.forceReserve(UPLOADED_CHUNK_BYTES);
    if (upload.adopted!.push(entry) === MAX_UNLISTED_CHUNKS) listAdopted(upload);
  }

  #add(chunks: readonly IndexEntry[], doneMs: number, chunkBytes = UPLOADED_CHUNK_BYTES): Upload {
    this.#dropExpired();
    const upload = { lists: createLists(chunks), doneMs, bytes: chunkBytes * chunks.length };
    if (chunks.length > 0) this.#uploads.push(upload);
    this.#memory?.forceReserve(upload.bytes);
    return upload;
  }

  /**
   * The compactor may have rewritten the chunks of an expired upload, and reporting the originals
   * would expose deleted lines.
   */
  #dropExpired(): void {
    const oldestMs = this.#deps.clock.ticksMs() - INDEX_PROPAGATION_MS;
    if (!this.#uploads.some(({ doneMs }) => doneMs < oldestMs)) return;
    this.#restored.clear();
    this.#keep(({ doneMs }) => doneMs >= oldestMs);
  }

  #keep(isKept: (upload: Upload) => boolean): void {
    this.#uploads = this.#uploads.filter(isKept);
    this.#memory?.resize(this.#uploads.reduce((sum, { bytes }) => sum + bytes, 0));
  }

  /**
   * Reloads the chunks of the index files that were uploaded shortly before this instance restarted.
   * `instance`, an uploader name without its start time suffix, selects the files of one uploader.
   */
  async recall(buckets: Buckets, instance: string | undefined): Promise<void> {
    const doneMs = this.#deps.clock.nowMs();
    const sinceMs = doneMs - INDEX_PROPAGATION_MS;
    const isOwn = (key: string) => {
      const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
      if (name === undefined || name.kind === "compacted" || name.timeMs < sinceMs) return false;
      if (instance === undefined) return true;
      const startTimeSuffix = /-\d+$/.exec(name.node)?.[0] ?? "";
      return name.node === sanitizeNodeName(instance + startTimeSuffix);
    };
    for (const { files } of buckets.all) {
      const tables = await files.tables({ fresh: true });
      for (const table of tables.slice(0, RECALLED_TABLES)) {
        const { keys } = await files.folder(table, { fresh: true });
        for await (const [, { reader }] of files.openReadable(keys.filter(isOwn))) {
          this.restore(reader.wholeSeries(), doneMs);
        }
      }
    }
  }

  /**
   * Adds the chunks of an index file from before the restart, skipping any that were already
   * restored.
   */
  restore(series: Iterable<SeriesRefs>, doneUnixMs: number): void {
    const doneMs = toTicksMs(this.#deps.clock, doneUnixMs);
    if (doneMs < this.#deps.clock.ticksMs() - INDEX_PROPAGATION_MS) return;
    const chunks: IndexEntry[] = [];
    for (const chunk of indexEntries(series)) {
      const id = `${chunk.tenant} ${chunkId(chunk)}`;
      if (!this.#restored.has(id)) chunks.push(chunk);
      this.#restored.add(id);
    }
    this.#add(chunks, doneMs, RESTORED_CHUNK_BYTES);
  }

  /** Returns the matching chunks of the pass that overlap the time range. */
  list(select: Select): FlushedChunks {
    const found = this.#find(select);
    return FlushedChunks.decode(found.map(([{ chunks }, at]) => chunks.select(at).bytes));
  }

  /** Returns their keys. */
  names(select: Select): string[] {
    return this.#listEntries(select).map(({ tenant, fingerprint, ref }) =>
      chunkKey(periodAt(this.#deps.schema, ref.fromMs)!.schema, tenant, fingerprint, ref),
    );
  }

  /** Returns the estimated volume of the matching chunks, per stream. */
  volumes(select: Select): StreamVolume[] {
    const window = {
      fromMs: nsToMs(select.from),
      throughMs: nsToMs(select.through),
      wholeKb: true,
    };
    const streams = Map.groupBy(this.#listEntries(select), ({ labels }) => printLabels(labels));
    return Array.from(streams.values(), (chunks) => {
      const { labels, fingerprint } = chunks[0]!;
      const refs = chunks.map(({ ref }) => ref);
      return { stream: { labels, fingerprint }, ...estimateVolume(refs, window) };
    });
  }

  #listEntries(select: Select): IndexEntry[] {
    const { tenant } = select;
    return this.#find(select).flatMap(([{ chunks, labels }, positions]) =>
      positions.map((position) => ({ ...chunks.at(position), tenant, labels: labels[position]! })),
    );
  }

  #find({ tenant, matchers, from, through, pass }: Select): [UploadedList, positions: number[]][] {
    const compiled = matchers.filter(({ name }) => name !== METRIC_NAME).map(compileMatcher);
    const select = { matchers: compiled, pass, fromMs: nsToMs(from), throughMs: nsToMs(through) };
    this.#dropExpired();
    const found: [UploadedList, number[]][] = [];
    for (const upload of this.#uploads) {
      listAdopted(upload);
      for (const [owner, list] of upload.lists)
        if (owner === tenant) found.push([list, list.find(select)]);
    }
    return found;
  }
}

function createLists(chunks: readonly IndexEntry[]): Upload["lists"] {
  const byTenant = Map.groupBy(chunks, ({ tenant }) => tenant);
  return Array.from(byTenant, ([tenant, entries]) => [tenant, new UploadedList(entries)]);
}

function listAdopted({ lists, adopted }: Upload): void {
  if (adopted?.length) for (const list of createLists(adopted.splice(0))) lists.push(list);
}

function* indexEntries(series: Iterable<SeriesRefs>): Generator<IndexEntry> {
  for (const { labels, fingerprint, chunks } of series) {
    const tenant = storedTenant(labelValue(labels, TENANT_LABEL));
    if (tenant === undefined) continue;
    const streamLabels = withoutTenant(labels);
    for (const ref of chunks) yield { tenant, fingerprint, labels: streamLabels, ref };
  }
}
