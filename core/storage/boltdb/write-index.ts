/** Converts a TSDB index to a BoltDB index file, for schema periods that use that format. */

import { labelValue } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { periodAt, periodRange, type Schema } from "../../model/schema.ts";
import { chunkKey } from "../chunk/keys.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { type Table, TENANT_LABEL, withoutTenant } from "../tsdb/table.ts";
import { IndexEntries } from "./index-entries.ts";
import { type Sink, writeBoltFile } from "./write-file.ts";

/** Loki's default for `row_shards`. */
const ROW_SHARDS = 16;

export interface BoltTable {
  readonly table: Table;
  readonly schema: Schema;
  /** The tenant of the index. Without it, each series has a tenant label. */
  readonly tenant?: string | undefined;
}

export async function writeBoltIndex(
  reader: IndexReader,
  { table, schema, tenant }: BoltTable,
  sink: Sink,
): Promise<void> {
  const { period, fromMs, throughMs } = table;
  const reach = periodRange(schema, schema.indexOf(period));
  const entries = new IndexEntries({
    schema: period.schema,
    rowShards: period.rowShards ?? ROW_SHARDS,
    fromMs: Math.max(fromMs, reach.fromMs),
    throughMs,
    periodEndMs: reach.endMs - 1,
    formatChunkKey: (owner: string, fingerprint: bigint, chunk: ChunkRef) =>
      chunkKey(periodAt(schema, chunk.fromMs)!.schema, owner, fingerprint, chunk),
  });
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    const owner = tenant ?? labelValue(labels, TENANT_LABEL);
    entries.add({ tenant: owner, labels: withoutTenant(labels), fingerprint }, chunks);
  }
  entries.list.sort();
  await writeBoltFile([{ name: "index", entries: entries.list }], sink);
}
