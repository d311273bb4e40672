/**
 * Counts the data that retention and deletes remove, or would remove in a dry run. The counts are
 * grouped by tenant, stream and day.
 */

import { printLabels } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Table } from "../tsdb/table.ts";
import { formatChunkName } from "./marks.ts";

/**
 * Beyond this size, the smaller half of the streams is forgotten. They still count towards their
 * tenant and day.
 */
const MAX_STREAMS_BYTES = 16 << 20;
const STREAM_BYTES = 160;

export interface Amount {
  chunks: number;
  lines: number;
  /**
   * The approximate uncompressed size. The index stores whole KiB, and a chunk counts as at least 1
   * KiB.
   */
  bytes: number;
}

export interface AffectedStream {
  readonly tenant: Tenant;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly table: Table;
}

export interface RemovalReport {
  readonly total: Amount;
  readonly tenants: readonly (Amount & { readonly tenant: string })[];
  /** The streams with the most bytes removed. */
  readonly streams: readonly (Amount & { readonly tenant: string; readonly stream: string })[];
  readonly days: readonly (Amount & { readonly day: string })[];
}

/**
 * Expects index tables to be visited newest first. A chunk that several tables reference is counted
 * when the first one drops it, since older tables may have dropped it long ago.
 */
export class RemovalStats {
  readonly #total: Amount = zeroAmount();
  readonly #tenants = new Map<string, Amount>();
  readonly #streams = new Map<string, Amount & { tenant: string; stream: string }>();
  readonly #days = new Map<string, Amount>();
  /**
   * The counted chunks that begin before their table, as a map from chunk name to start time. An
   * older table may reference them too, and must not count them again.
   */
  readonly #multiTableChunks = new Map<string, number>();
  #tableFromMs = Infinity;
  #streamsBytes = 0;

  /** Counts a whole chunk, or some of its lines with a proportional share of its size. */
  add(affected: AffectedStream, ref: ChunkRef, removedLines?: number): void {
    if (this.#checkAndRecordSeen(affected, ref)) return;
    const { tenant, labels } = affected;
    const lines = removedLines ?? ref.entries;
    // Older index formats have no entry count.
    const isWholeChunk =
      removedLines === undefined || (ref.entries > 0 && removedLines >= ref.entries);
    const size = Math.max(1, ref.kb) * 1024;
    const bytes = isWholeChunk ? size : Math.round((size * lines) / Math.max(lines, ref.entries));
    const amount = { chunks: isWholeChunk ? 1 : 0, lines, bytes };
    const day = new Date(ref.fromMs).toISOString().slice(0, 10);
    addAmount(this.#total, amount);
    addAmount(this.#tenants.getOrInsertComputed(tenant, zeroAmount), amount);
    addAmount(this.#days.getOrInsertComputed(day, zeroAmount), amount);
    const stream = printLabels(labels);
    const key = `${tenant} ${stream}`;
    if (!this.#streams.has(key)) this.#streamsBytes += measureStream(key);
    addAmount(
      this.#streams.getOrInsertComputed(key, () => ({ tenant, stream, ...zeroAmount() })),
      amount,
    );
    if (this.#streamsBytes > MAX_STREAMS_BYTES) this.#forgetSmallStreams();
  }

  #forgetSmallStreams(): void {
    const bySize = [...this.#streams].sort(([, a], [, b]) => b.bytes - a.bytes);
    for (const [key] of bySize.slice(bySize.length >> 1)) {
      this.#streams.delete(key);
      this.#streamsBytes -= measureStream(key);
    }
  }

  /** Returns whether the chunk was already counted for a newer table. */
  #checkAndRecordSeen({ tenant, fingerprint, table }: AffectedStream, ref: ChunkRef): boolean {
    if (table.fromMs !== this.#tableFromMs) {
      this.#tableFromMs = table.fromMs;
      // Chunks that start after this table cannot occur in it or in any older one.
      for (const [name, fromMs] of this.#multiTableChunks)
        if (fromMs > table.throughMs) this.#multiTableChunks.delete(name);
    }
    // Fast path: no other table references the chunk.
    if (ref.fromMs >= table.fromMs && ref.throughMs <= table.throughMs) return false;
    const name = formatChunkName({ tenant, fingerprint, ...ref });
    if (this.#multiTableChunks.has(name)) return true;
    if (ref.fromMs < table.fromMs) this.#multiTableChunks.set(name, ref.fromMs);
    return false;
  }

  get total(): Readonly<Amount> {
    return this.#total;
  }

  /** Returns all totals, with the stream list limited to the largest `streams` entries. */
  report({ streams }: { streams: number }): RemovalReport {
    const byKey = (map: Map<string, Amount>) => [...map].sort(([a], [b]) => (a < b ? -1 : 1));
    return {
      total: this.#total,
      tenants: byKey(this.#tenants).map(([tenant, amount]) => ({ tenant, ...amount })),
      streams: [...this.#streams.values()].sort((a, b) => b.bytes - a.bytes).slice(0, streams),
      days: byKey(this.#days).map(([day, amount]) => ({ day, ...amount })),
    };
  }
}

function measureStream(key: string): number {
  return STREAM_BYTES + 2 * key.length;
}

function zeroAmount(): Amount {
  return { chunks: 0, lines: 0, bytes: 0 };
}

function addAmount(into: Amount, { chunks, lines, bytes }: Amount): void {
  into.chunks += chunks;
  into.lines += lines;
  into.bytes += bytes;
}
