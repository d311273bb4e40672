/**
 * Verifies the index files that compaction does not read. Otherwise corruption in a tenant's only
 * file would go unnoticed until a query needed it.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Corrupt } from "../../model/errors.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { tableNumber } from "../tsdb/table.ts";
import { type IndexDeps, listTable, withIndex } from "./index-io.ts";

/** Limits the number of files in memory. */
const CONCURRENT_FILES = 2;

/** Reads all files, throws Corrupt for the first corrupt one, and logs the others. */
export async function verifyIndexes(keys: readonly string[], deps: IndexDeps): Promise<void> {
  const damaged: Corrupt[] = [];
  await mapConcurrent(keys, CONCURRENT_FILES, async (key) => {
    try {
      // Opening a file verifies it.
      await withIndex(key, deps, () => {});
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      damaged.push(error);
    }
  });
  for (const { message } of damaged.slice(1)) {
    deps.logger.log("error", "index file is damaged", { err: message });
  }
  if (damaged.length > 0) throw damaged[0]!;
}

/**
 * Verifies the tables that are not in the schema. They may still be ours: a schema inferred from
 * the bucket omits a table whose files are all corrupt.
 */
export async function verifyUnknownTables(
  schemaTables: ReadonlySet<string>,
  deps: IndexDeps,
): Promise<{ table: string; error: Corrupt }[]> {
  const { store, prefix, logger } = deps;
  const failures: { table: string; error: Corrupt }[] = [];
  // Tables of older index types are logged together, because there may be years of them.
  const unsupportedTables: string[] = [];
  for (const table of (await store.folders(prefix)).folders) {
    if (schemaTables.has(table) || tableNumber(table) === undefined) continue;
    const { multiTenantFiles, tenantFiles } = await listTable(store, prefix, table, NOOP_LOGGER);
    const keys = [...multiTenantFiles, ...[...tenantFiles.values()].flat()];
    if (keys.length === 0) {
      unsupportedTables.push(table);
      continue;
    }
    try {
      await verifyIndexes(keys, deps);
      logger.log("warn", "skipped a table that is not in the schema", {
        "table-name": table,
      });
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      logger.log("error", "failed to compact table", { "table-name": table, err: error.message });
      failures.push({ table, error });
    }
  }
  if (unsupportedTables.length > 0) {
    logger.log("info", "skipped tables without a supported index file", {
      tables: unsupportedTables.length,
      first: unsupportedTables[0],
      last: unsupportedTables.at(-1),
    });
  }
  return failures;
}
