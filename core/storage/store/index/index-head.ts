/**
 * Keeps an in-memory index (the "head") of the chunks that this process has stored since its last
 * index upload. A flush writes it as one multi-tenant file per table, as Loki's ingesters do.
 */

import { labelsKey } from "../../../lib/labels/labels.ts";
import { matchesAll } from "../../../lib/labels/matcher.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { getIndexVersion } from "../../../model/schema.ts";
import type { Tenant } from "../../../model/tenant.ts";
import { overlaps } from "../../tsdb/chunk-list.ts";
import { type IndexedSeries, orderChunks } from "../../tsdb/series-cache.ts";
import { type Table, withTenant } from "../../tsdb/table.ts";
import { IndexWriter } from "../../tsdb/writer.ts";
import type { IndexEntry } from "../sink.ts";
import type { IndexSelect } from "./open-index.ts";

interface HeadSeries extends IndexedSeries {
  readonly chunks: ChunkRef[];
}

interface HeadTable {
  readonly table: Table;
  /** By tenant, then by fingerprint and labels, since fingerprints may collide. */
  readonly tenants: Map<Tenant, Map<string, HeadSeries>>;
}

export class IndexHead {
  readonly #tables = new Map<string, HeadTable>();
  /** Tables that are being uploaded. They accept no more chunks but remain queryable. */
  readonly #uploading = new Set<HeadTable>();

  add(table: Table, { tenant, labels, fingerprint, ref }: IndexEntry): void {
    const { tenants } = this.#tables.getOrInsertComputed(table.name, () => ({
      table,
      tenants: new Map(),
    }));
    const series = tenants.getOrInsertComputed(tenant, () => new Map());
    const key = `${fingerprint} ${labelsKey(labels)}`;
    const stream = { labels, fingerprint };
    series.getOrInsertComputed(key, () => ({ stream, chunks: [] })).chunks.push(ref);
  }

  /** Returns the matching series. A stream appears once for each table that contains it. */
  find(select: IndexSelect): IndexedSeries[] {
    const found: IndexedSeries[] = [];
    for (const { table, tenants } of [...this.#uploading, ...this.#tables.values()]) {
      if (!overlaps(table, select)) continue;
      for (const { stream, chunks } of tenants.get(select.tenant)?.values() ?? []) {
        if (!matchesAll(select.matchers, stream.labels)) continue;
        const inside = chunks.filter((ref) => overlaps(ref, select));
        if (inside.length > 0) found.push({ stream, chunks: orderChunks(inside) });
      }
    }
    return found;
  }

  /** Hands all tables to `upload`. If it fails, their chunks are part of the next flush. */
  async flush(upload: (tables: readonly HeadTable[]) => Promise<void>): Promise<void> {
    const tables = [...this.#tables.values()];
    this.#tables.clear();
    for (const table of tables) this.#uploading.add(table);
    try {
      if (tables.length > 0) await upload(tables);
    } catch (error) {
      for (const table of tables) this.#restore(table);
      throw error;
    } finally {
      for (const table of tables) this.#uploading.delete(table);
    }
  }

  #restore({ table, tenants }: HeadTable): void {
    for (const [tenant, series] of tenants) {
      for (const { stream, chunks } of series.values()) {
        for (const ref of chunks) this.add(table, { ...stream, tenant, ref });
      }
    }
  }
}

/** Serializes one table of the head as an uncompressed multi-tenant index file. */
export function buildHeadFile({ table, tenants }: HeadTable): Uint8Array {
  const writer = new IndexWriter({ version: getIndexVersion(table.period) });
  for (const [tenant, series] of tenants) {
    for (const { stream, chunks } of series.values()) {
      writer.add(withTenant(stream.labels, tenant), stream.fingerprint, chunks);
    }
  }
  return writer.finish();
}
