/**
 * The buckets of a schema whose periods lie in several stores, as one: a chunk and its index are in the
 * store of their period, and a chunk that lies across the border between two is in both, since each
 * store's tables name only what is beside them.
 */
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type { Schema } from "../../../model/schema.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { LogSource, Select, Span } from "../../../ports/log-source.ts";
import type { Bucket } from "../bucket.ts";
import { type UnreadPeriod, unreadSource } from "../index/unread-periods.ts";
import { joinSources } from "../joined-source.ts";
import type { ChunkSink, IndexEntry, StoredChunk } from "../sink.ts";

export class Buckets implements ChunkSink {
  /** At least one; that of the oldest period first. */
  readonly all: readonly Bucket[];
  readonly source: LogSource;
  readonly schema: Schema | undefined;

  constructor(all: readonly Bucket[], unread: readonly UnreadPeriod[] = []) {
    this.all = all;
    this.schema = all[0]?.schema;
    const sources = all.map(({ source }) => source);
    if (unread.length > 0) sources.push(unreadSource(unread));
    this.source = joinSources(sources);
  }

  /** The first that has a chunk of this time. */
  bucketOf(ref: ChunkRef): Bucket | undefined {
    return this.all.find((bucket) => bucket.takes(ref));
  }

  /** Chunks of a stream that no index may name yet, each in its bucket. */
  spans(select: Select, stream: StreamId, refs: readonly ChunkRef[]): Span[] {
    return refs.flatMap((ref) => this.bucketOf(ref)?.span(select, stream, ref) ?? []);
  }

  /** Tenants that the index of any of them knows, sorted. */
  async tenants(): Promise<string[]> {
    const tenants = new Set<string>();
    for (const { files } of this.all) {
      for (const table of await files.tables()) {
        for (const tenant of await files.tenants(table)) tenants.add(tenant);
      }
    }
    return [...tenants].sort();
  }

  /** From the first to the last moment of a tenant; from 0 to 0 when there is nothing. */
  async bounds(tenant: Tenant): Promise<{ fromMs: number; throughMs: number }> {
    const bounds = { fromMs: Number.POSITIVE_INFINITY, throughMs: Number.NEGATIVE_INFINITY };
    for (const { files } of this.all) {
      for (const table of await files.tables()) {
        for await (const [, { reader }] of files.readable(await files.list(table, tenant))) {
          bounds.fromMs = Math.min(bounds.fromMs, reader.fromMs);
          bounds.throughMs = Math.max(bounds.throughMs, reader.throughMs);
        }
      }
    }
    return bounds.fromMs <= bounds.throughMs ? bounds : { fromMs: 0, throughMs: 0 };
  }

  async put(chunk: StoredChunk): Promise<void> {
    for (const bucket of this.all) if (bucket.takes(chunk.ref)) await bucket.chunks.put(chunk);
    // All or none: a put that failed half way comes again, and a table must not name a chunk twice.
    this.remember(chunk);
    // A segment belongs with the table of the day on which its chunks end.
    await this.all.findLast((bucket) => bucket.takes(chunk.ref))?.segmentWriter?.add(chunk);
  }

  /** Names a chunk that is stored in the next index files. */
  remember(chunk: IndexEntry): void {
    for (const bucket of this.all) if (bucket.takes(chunk.ref)) bucket.remember(chunk);
  }

  async uploadIndex(): Promise<void> {
    for (const bucket of this.all) await bucket.uploadIndex();
  }
}
