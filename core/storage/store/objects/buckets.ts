/**
 * Presents several buckets as one, for a `schema_config` that names different buckets for different
 * periods of time. A chunk and its index go to the bucket of their period. A chunk with lines from
 * two periods goes to both, because an index references only chunks in its own bucket.
 */

import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { BadRequest } from "../../../model/errors.ts";
import type { Schema } from "../../../model/schema.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { LogSource, Select, Span, StreamSpans } from "../../../ports/log-source.ts";
import type { Bucket } from "../bucket.ts";
import { createUnsupportedSource, type UnsupportedPeriod } from "../index/unsupported-periods.ts";
import { joinSources } from "../merged-source.ts";
import type { ChunkLocation, ChunkSink, IndexEntry, StoredChunk } from "../sink.ts";

/** How many index tables are listed at once. */
const CONCURRENT_TABLES = 8;

export class Buckets implements ChunkSink {
  /** At least one bucket, ordered from the oldest period. */
  readonly all: readonly Bucket[];
  readonly source: LogSource;
  readonly schema: Schema | undefined;
  /** Counts the calls of `expireListings`. */
  listingGeneration = 0;

  constructor(all: readonly Bucket[], unsupported: readonly UnsupportedPeriod[] = []) {
    this.all = all;
    this.schema = all[0]?.schema;
    const sources = all.map(({ source }) => source);
    if (unsupported.length > 0) sources.push(createUnsupportedSource(unsupported));
    this.source = joinSources(sources);
  }

  /** Makes later lookups see every index file that the stores list now. */
  expireListings(): void {
    this.listingGeneration++;
    for (const { files } of this.all) files.expireListings();
  }

  /** Returns the first bucket whose periods overlap the chunk. */
  findBucket(ref: ChunkRef): Bucket | undefined {
    return this.all.find((bucket) => bucket.ownsChunk(ref));
  }

  /**
   * Creates spans (the handles through which queries read chunks) for chunks that may not be
   * indexed yet.
   */
  spans(select: Select, stream: StreamId, refs: readonly ChunkRef[]): Span[] {
    if (select.wants?.(stream) === false) return [];
    const spans = refs.map((ref) => this.findBucket(ref)?.span(select, stream, ref));
    return spans.includes(undefined)
      ? spans.filter((span) => span !== undefined)
      : (spans as Span[]);
  }

  /** Like `spans` for each item, but looks its chunks up in the segments. They share one bucket. */
  async locatedSpans(
    select: Select,
    items: readonly { readonly stream: StreamId; readonly refs: readonly ChunkRef[] }[],
  ): Promise<StreamSpans[]> {
    const located = new Array<StreamSpans>(items.length);
    const byBucket = Map.groupBy(items.keys(), (index) => this.findBucket(items[index]!.refs[0]!));
    for (const [bucket, indexes] of byBucket) {
      if (bucket === undefined)
        throw new BadRequest("no period of schema_config has a chunk's time");
      const found = indexes.map((index) => ({ ...items[index]!, chunks: items[index]!.refs }));
      (await bucket.locatedSpans(select, found)).forEach((spans, position) => {
        located[indexes[position]!] = spans;
      });
    }
    return located;
  }

  /** Returns the sorted tenants of all indexes. */
  async tenants(): Promise<string[]> {
    const tenants = new Set<string>();
    for (const { files } of this.all) {
      await mapConcurrent(await files.tables(), CONCURRENT_TABLES, async (table) => {
        for (const tenant of await files.tenants(table)) tenants.add(tenant);
      });
    }
    return [...tenants].sort();
  }

  /** Returns the time range of the tenant's index files, or 0 to 0 if there are none. */
  async bounds(tenant: Tenant): Promise<{ fromMs: number; throughMs: number }> {
    const bounds = { fromMs: Number.POSITIVE_INFINITY, throughMs: Number.NEGATIVE_INFINITY };
    for (const { files } of this.all) {
      for (const table of await files.tables()) {
        for await (const [, { reader }] of files.openReadable(await files.list(table, tenant))) {
          bounds.fromMs = Math.min(bounds.fromMs, reader.fromMs);
          bounds.throughMs = Math.max(bounds.throughMs, reader.throughMs);
        }
      }
    }
    return bounds.fromMs <= bounds.throughMs ? bounds : { fromMs: 0, throughMs: 0 };
  }

  async put(chunk: StoredChunk): Promise<void> {
    for (const bucket of this.all) if (bucket.ownsChunk(chunk.ref)) await bucket.upload(chunk);
    // Index only after all puts succeed, so that a retry does not add the chunk twice.
    this.remember(chunk);
    // A chunk's index segment goes to the store of the day on which the chunk ends.
    await this.all.findLast((bucket) => bucket.ownsChunk(chunk.ref))?.segmentWriter?.add(chunk);
  }

  async isMissing(chunk: ChunkLocation): Promise<boolean> {
    for (const bucket of this.all) if (await bucket.isMissing(chunk)) return true;
    return false;
  }

  /** Adds an uploaded chunk to the in-memory index of each bucket that owns it. */
  remember(chunk: IndexEntry): void {
    for (const bucket of this.all) if (bucket.ownsChunk(chunk.ref)) bucket.remember(chunk);
  }

  async uploadIndex(): Promise<void> {
    for (const bucket of this.all) await bucket.uploadIndex();
  }
}
