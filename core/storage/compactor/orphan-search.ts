/**
 * Finds orphans: chunks that are in the store, but that no index references and that are not marked
 * for deletion. The search reads the index and the marks, and compares a listing with them.
 */
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import { type ChunkName, hasStreamFolders } from "../chunk/keys.ts";
import { readChunkName } from "../repair/chunk-name.ts";
import { type Table, tablesFor } from "../tsdb/table.ts";
import { ChunkSet } from "./chunk-set.ts";
import type { IndexLocation } from "./compact-table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { withIndex } from "./index-io.ts";
import { indexFiles, MAX_CHUNK_SPAN_DAYS, spannedDays } from "./index-lookup.ts";
import { MARKS_PREFIX, parseKeyTimestamp } from "./keys.ts";
import { decodeMarks } from "./marks.ts";
import type { SweepOptions } from "./sweep.ts";
import type { TaskMemory } from "./task-memory.ts";

export interface OrphanSearchOptions extends SweepOptions {
  readonly indexes: readonly IndexLocation[];
  readonly schema: Schema;
  /** Limits the search to the tenants and time ranges of the delete requests being applied. */
  readonly deleteRun?: DeleteRun;
}

export interface Orphan extends ChunkName {
  readonly tenant: Tenant;
  readonly key: string;
  readonly modifiedMs: number;
}

/** Yields the orphans for which this store has an index table. */
export async function* findOrphans(
  options: OrphanSearchOptions,
  memory: TaskMemory,
): AsyncGenerator<Orphan> {
  const { objects, signal, deleteRun } = options;
  const referenced = new ChunkSet(memory);
  await addIndexedChunks(referenced, options);
  await addMarkedChunks(referenced, options);
  for (const prefix of prefixesToList(options)) {
    for await (const { key, modifiedMs = 0 } of objects.list(prefix, signal && { signal })) {
      const name = readChunkName(key)?.name;
      if (name === undefined || referenced.has(name)) continue;
      const tenant = storedTenant(name.tenant);
      if (tenant === undefined || tablesForChunk(name, options).length === 0) continue;
      if (deleteRun && !deleteRun.getFilter(tenant, name.fromMs, name.throughMs)) continue;
      yield { ...name, tenant, key, modifiedMs };
    }
  }
}

const WHOLE_STORE = "";

function prefixesToList({ schema, deleteRun }: OrphanSearchOptions): string[] {
  // Older schemas have no tenant folders on a filesystem.
  const hasTenantFolders = schema.every((period) => hasStreamFolders(period.schema));
  if (deleteRun === undefined || !hasTenantFolders) return [WHOLE_STORE];
  return Array.from(deleteRun.tenants, (tenant) => `${tenant}/`);
}

async function addIndexedChunks(referenced: ChunkSet, options: OrphanSearchOptions): Promise<void> {
  const { deleteRun } = options;
  const tenants = deleteRun?.tenants;
  const days = deleteRun && spannedDays(deleteRun.ranges);
  for await (const { key, tenant, deps } of indexFiles(options, days)) {
    if (tenant !== undefined && tenants?.has(tenant) === false) continue;
    await withIndex(key, deps, async (reader) => {
      for (const { fingerprint, chunks } of reader.wholeSeries())
        await referenced.addAll(chunks.map(({ checksum }) => ({ fingerprint, checksum })));
    });
  }
}

async function addMarkedChunks(
  referenced: ChunkSet,
  { objects, deleteRun }: OrphanSearchOptions,
): Promise<void> {
  for await (const { key } of objects.list(MARKS_PREFIX)) {
    if (parseKeyTimestamp(MARKS_PREFIX, key) === undefined) continue;
    const bytes = await objects.get(key);
    if (bytes === undefined) continue;
    try {
      await referenced.addAll(decodeMarks(bytes));
    } catch (error) {
      // The sweep never deletes the chunks of a corrupt mark file, so deletes must treat them as
      // orphans. Any other search fails, or it would bring removed chunks back.
      if (!(error instanceof Corrupt) || deleteRun === undefined) throw error;
    }
  }
}

/** Returns the index tables of this store that should reference a chunk. */
export function tablesForChunk(
  { fromMs, throughMs }: Pick<ChunkName, "fromMs" | "throughMs">,
  { schema, indexes }: OrphanSearchOptions,
): { table: Table; indexLocation: IndexLocation }[] {
  if (throughMs - fromMs > MAX_CHUNK_SPAN_DAYS * DAY_MS) return [];
  const tables = tablesFor(schema, fromMs, throughMs);
  // A "late_" table belongs to a period whose real index lokits cannot read. That index may
  // reference the chunk.
  if (tables.some(({ period }) => period.indexPrefix.endsWith("late_"))) return [];
  return tables.flatMap((table) => {
    const indexLocation = indexes.find(({ ownsTable }) => ownsTable?.(table.name) ?? true);
    return indexLocation ? [{ table, indexLocation }] : [];
  });
}
