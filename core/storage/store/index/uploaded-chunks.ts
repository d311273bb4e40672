/**
 * Chunks whose index was uploaded lately. Other processes look for new index files only now and then, so queriers ask the
 * ingesters for the names of such chunks and read them from the store.
 */

import { labelValue, printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { type Labels, METRIC_NAME } from "../../../model/labels.ts";
import { getOrInsert, groupBy } from "../../../model/maps.ts";
import { periodAt, type Schema } from "../../../model/schema.ts";
import { storedTenant } from "../../../model/tenant.ts";
import { nsToMs } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Select, StreamVolume } from "../../../ports/log-source.ts";
import { chunkKey } from "../../chunk/keys.ts";
import type { SeriesRefs } from "../../tsdb/reader.ts";
import { parseFileName, TENANT_LABEL, withoutTenant } from "../../tsdb/table.ts";
import type { Buckets } from "../objects/buckets.ts";
import { chunkId } from "../segments/keys.ts";
import type { ChunkSink, IndexEntry, StoredChunk } from "../sink.ts";
import { weigh } from "./weigh.ts";

export interface UploadedParts {
  readonly clock: Clock;
  readonly schema: Schema;
}

interface Upload {
  readonly chunks: readonly IndexEntry[];
  /** Infinite while it is in progress. */
  doneMs: number;
}

/** Loki's queriers and index gateways may need so long: an index cache of 5 minutes, and three tries of as much. */
export const SEEN_MS = 20 * 60_000;
/** How many of the newest tables are recalled: few lines arrive more days late. */
const RECALLED_TABLES = 8;

/** A sink that knows what went through it. */
export class UploadedChunks implements ChunkSink {
  readonly #sink: ChunkSink;
  readonly #parts: UploadedParts;
  #waiting: IndexEntry[] = [];
  #uploads: Upload[] = [];
  readonly #restored = new Set<string>();

  constructor(sink: ChunkSink, parts: UploadedParts) {
    this.#sink = sink;
    this.#parts = parts;
  }

  async put(chunk: StoredChunk): Promise<void> {
    await this.#sink.put(chunk);
    const { tenant, fingerprint, ref, labels } = chunk;
    this.#waiting.push({ tenant, fingerprint, ref, labels });
  }

  async uploadIndex(): Promise<void> {
    const upload: Upload = { chunks: this.#waiting, doneMs: Infinity };
    this.#waiting = [];
    const { clock } = this.#parts;
    const seen = clock.nowMs() - SEEN_MS;
    if (this.#uploads.some(({ doneMs }) => doneMs < seen)) this.#restored.clear();
    this.#uploads = this.#uploads.filter(({ doneMs }) => doneMs >= seen);
    if (upload.chunks.length > 0) this.#uploads.push(upload);
    try {
      await this.#sink.uploadIndex();
    } catch (error) {
      this.#uploads = this.#uploads.filter((other) => other !== upload);
      this.#waiting = [...upload.chunks, ...this.#waiting];
      throw error;
    }
    upload.doneMs = clock.nowMs();
  }

  /**
   * Reads the last index files of this instance's previous process, which others may not see yet.
   * `instance` is the name in index files without the time at which its process began.
   */
  async recall(buckets: Buckets, instance: string): Promise<void> {
    const doneMs = this.#parts.clock.nowMs();
    const sinceMs = doneMs - SEEN_MS;
    const node = instance.replace(/[^\w.-]/g, "_");
    const isOwn = (key: string) => {
      const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
      if (name === undefined || name.kind === "compacted" || name.timeMs < sinceMs) return false;
      return name.node.replace(/-\d+$/, "") === node;
    };
    for (const { files } of buckets.all) {
      const tables = await files.tables({ fresh: true });
      for (const table of tables.slice(0, RECALLED_TABLES)) {
        const { keys } = await files.folder(table, { fresh: true });
        for await (const [, { reader }] of files.readable(keys.filter(isOwn))) {
          this.restore(reader.wholeSeries(), doneMs);
        }
      }
    }
  }

  /** Adds an index file of the previous process. A chunk that several files name is added once. */
  restore(series: Iterable<SeriesRefs>, doneMs: number): void {
    const chunks: IndexEntry[] = [];
    for (const chunk of indexEntries(series)) {
      const id = `${chunk.tenant} ${chunkId(chunk)}`;
      if (!this.#restored.has(id)) chunks.push(chunk);
      this.#restored.add(id);
    }
    this.#uploads.push({ chunks, doneMs });
  }

  /** Keys of those that match and have a part in the time asked for. */
  names(select: Select): string[] {
    return Array.from(this.#matching(select), ({ tenant, fingerprint, ref }) =>
      chunkKey(periodAt(this.#parts.schema, ref.fromMs)!.schema, tenant, fingerprint, ref),
    );
  }

  /** The same chunks by stream, with the sizes that the index has for them. */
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
      return { stream: { labels, fingerprint }, ...weigh(refs, window) };
    });
  }

  *#matching({ tenant, matchers, from, through }: Select): Generator<IndexEntry> {
    const compiled = matchers.filter(({ name }) => name !== METRIC_NAME).map(compileMatcher);
    const fromMs = nsToMs(from);
    const throughMs = nsToMs(through);
    const tested = new Map<Labels, boolean>();
    const seenMs = this.#parts.clock.nowMs() - SEEN_MS;
    for (const { chunks, doneMs } of this.#uploads) {
      // The compactor may have replaced these chunks; naming them would bring deleted lines back.
      if (doneMs < seenMs) continue;
      for (const chunk of chunks) {
        const { tenant: owner, ref, labels } = chunk;
        if (owner !== tenant || ref.fromMs > throughMs || ref.throughMs < fromMs) continue;
        if (getOrInsert(tested, labels, () => matchesAll(compiled, labels))) yield chunk;
      }
    }
  }
}

function* indexEntries(series: Iterable<SeriesRefs>): Generator<IndexEntry> {
  for (const { labels, fingerprint, chunks } of series) {
    const tenant = storedTenant(labelValue(labels, TENANT_LABEL));
    if (tenant === undefined) continue;
    const own = withoutTenant(labels);
    for (const ref of chunks) yield { tenant, fingerprint, labels: own, ref };
  }
}
