/**
 * Lists the index files of a table. Multi-tenant files are directly in its folder, and each
 * subfolder belongs to one tenant.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectInfo, ObjectStore } from "../../ports/object-store.ts";
import { parseFileName, tablePrefix } from "../tsdb/table.ts";
import type { TableFiles } from "./plan.ts";

const CONCURRENT_LISTINGS = 8;

/** Objects that are not named like index files, and folders that are not named like tenants, are left alone. */
export async function listTable(
  store: ObjectStore,
  prefix: string,
  table: string,
  logger: Logger,
): Promise<TableFiles> {
  const base = tablePrefix(prefix, table);
  const warn = (key: string) =>
    logger.log("warn", "left alone what is no index file", { "table-name": table, key });
  const { folders, objects } = await store.folders(base);
  const tenants = folders.flatMap((folder) => {
    const tenant = storedTenant(folder);
    if (tenant === undefined) warn(`${base}${folder}/`);
    return tenant ?? [];
  });
  const listings = await mapConcurrent(tenants, CONCURRENT_LISTINGS, (tenant) =>
    store.folders(`${base}${tenant}/`),
  );

  const own = new Map<Tenant, string[]>();
  tenants.forEach((tenant, index) => {
    const keys = indexFiles(listings[index]!.objects, warn);
    if (keys.length > 0) own.set(tenant, keys);
  });
  return { common: indexFiles(objects, warn), own };
}

function indexFiles(objects: readonly ObjectInfo[], warn: (key: string) => void): string[] {
  return objects
    .map(({ key }) => key)
    .filter((key) => parseFileName(key.slice(key.lastIndexOf("/") + 1)) !== undefined || warn(key));
}
