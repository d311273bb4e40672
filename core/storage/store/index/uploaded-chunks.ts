/**
 * Tracks the chunks whose index was uploaded recently. Other processes discover index files with a
 * delay, so queriers get these chunks' keys from the ingesters and read them from the store.
 */

import { labelValue, printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { filterPass, hashLabels32 } from "../../../lib/labels/stream-pass.ts";
import { METRIC_NAME } from "../../../model/labels.ts";
import { groupBy } from "../../../model/maps.ts";
import { periodAt, type Schema } from "../../../model/schema.ts";
import { storedTenant } from "../../../model/tenant.ts";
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

export interface UploadedChunksDeps {
  readonly clock: Clock;
  readonly schema: Schema;
}

/** Every pass of a query looks at every entry, so its hash is kept. */
interface UploadedChunk extends IndexEntry {
  readonly hash32: number;
}

interface Upload {
  readonly chunks: UploadedChunk[];
  /** When the upload finished by the monotonic clock, or Infinity while it is in progress. */
  doneMs: number;
  /** The same list as `chunks`, if they are those of other replicas. */
  readonly adopted?: UploadedChunk[];
}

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
  #pending: UploadedChunk[] = [];
  #uploads: Upload[] = [];
  /** The tenants and IDs of the chunks that `restore` has added. */
  readonly #restored = new Set<string>();

  constructor(sink: ChunkSink, deps: UploadedChunksDeps) {
    this.#sink = sink;
    this.#deps = deps;
  }

  get generation(): number | undefined {
    return this.#sink.generation;
  }

  async put(chunk: StoredChunk): Promise<void> {
    await this.#sink.put(chunk);
    this.#pending.push(toUploadedChunk(chunk));
  }

  async isMissing(chunk: ChunkLocation): Promise<boolean> {
    return (await this.#sink.isMissing?.(chunk)) ?? false;
  }

  async uploadIndex(): Promise<void> {
    const upload: Upload = { chunks: this.#pending, doneMs: Infinity };
    this.#pending = [];
    const { clock } = this.#deps;
    this.#dropExpired();
    if (upload.chunks.length > 0) this.#uploads.push(upload);
    try {
      await this.#sink.uploadIndex();
    } catch (error) {
      this.#uploads = this.#uploads.filter((other) => other !== upload);
      this.#pending = [...upload.chunks, ...this.#pending];
      throw error;
    }
    upload.doneMs = clock.ticksMs();
  }

  /** Adds a chunk that another replica has stored in place of this one. */
  adopt(entry: IndexEntry, indexedMs: number): void {
    const chunk = toUploadedChunk(entry);
    const upload = this.#uploads.findLast(
      ({ adopted, doneMs }) => adopted && Math.abs(doneMs - indexedMs) < SAME_UPLOAD_MS,
    );
    if (upload !== undefined) return void upload.adopted!.push(chunk);
    this.#dropExpired();
    const chunks = [chunk];
    this.#uploads.push({ chunks, adopted: chunks, doneMs: indexedMs });
  }

  #dropExpired(): void {
    const oldestMs = this.#deps.clock.ticksMs() - INDEX_PROPAGATION_MS;
    if (!this.#uploads.some(({ doneMs }) => doneMs < oldestMs)) return;
    this.#restored.clear();
    this.#uploads = this.#uploads.filter(({ doneMs }) => doneMs >= oldestMs);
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
    const chunks: UploadedChunk[] = [];
    for (const chunk of indexEntries(series)) {
      const id = `${chunk.tenant} ${chunkId(chunk)}`;
      if (!this.#restored.has(id)) chunks.push(toUploadedChunk(chunk));
      this.#restored.add(id);
    }
    const { clock } = this.#deps;
    this.#uploads.push({ chunks, doneMs: toTicksMs(clock, doneUnixMs) });
  }

  /** Returns the matching chunks of the pass that overlap the time range. */
  list(select: Select): IndexEntry[] {
    return [...this.#matching(select)];
  }

  /** Returns their keys. */
  names(select: Select): string[] {
    return Array.from(this.#matching(select), ({ tenant, fingerprint, ref }) =>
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
    const streams = groupBy(this.#matching(select), ({ labels }) => printLabels(labels));
    return Array.from(streams.values(), (chunks) => {
      const { labels, fingerprint } = chunks[0]!;
      const refs = chunks.map(({ ref }) => ref);
      return { stream: { labels, fingerprint }, ...estimateVolume(refs, window) };
    });
  }

  *#matching({ tenant, matchers, from, through, pass }: Select): Generator<IndexEntry> {
    const compiled = matchers.filter(({ name }) => name !== METRIC_NAME).map(compileMatcher);
    const fromMs = nsToMs(from);
    const throughMs = nsToMs(through);
    const oldestMs = this.#deps.clock.ticksMs() - INDEX_PROPAGATION_MS;
    for (const { chunks, doneMs } of this.#uploads) {
      // Skip expired uploads. The compactor may have rewritten their chunks, and reporting the
      // originals would expose deleted lines.
      if (doneMs < oldestMs) continue;
      for (const chunk of filterPass(chunks, pass, (entry) => entry)) {
        const { tenant: owner, ref, labels } = chunk;
        if (owner !== tenant || ref.fromMs > throughMs || ref.throughMs < fromMs) continue;
        if (matchesAll(compiled, labels)) yield chunk;
      }
    }
  }
}

function toUploadedChunk({ tenant, fingerprint, ref, labels }: IndexEntry): UploadedChunk {
  return { tenant, fingerprint, ref, labels, hash32: hashLabels32({ labels, fingerprint }) };
}

function* indexEntries(series: Iterable<SeriesRefs>): Generator<IndexEntry> {
  for (const { labels, fingerprint, chunks } of series) {
    const tenant = storedTenant(labelValue(labels, TENANT_LABEL));
    if (tenant === undefined) continue;
    const streamLabels = withoutTenant(labels);
    for (const ref of chunks) yield { tenant, fingerprint, labels: streamLabels, ref };
  }
}
