/** Reads what the bucket tools need from a store and its optional configuration file. */
import { loadConfig } from "../../../core/config/load.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { compactorSettings } from "../../../core/server/settings/compactor-settings.ts";
import {
  findUnreadTables,
  type UnreadTable,
} from "../../../core/storage/compactor/unread-tables.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { listAppliedDeletes, listStoredDeletes } from "../../server/compactor/deletes.ts";
import { buildCheckedSettings } from "../../server/config.ts";
import { resolveStores } from "../../stores/open-buckets.ts";
import type { Flags } from "../../terminal/flags.ts";
import { readLocation } from "./bucket-tools.ts";

export async function loadAppliedDeletes(flags: Flags): Promise<DeleteRequest[]> {
  return await listAppliedDeletes(await openDeleteStorage(flags), NOOP_LOGGER);
}

/** Returns the processed requests, and the pending ones that hide lines. */
export async function loadDeletes(flags: Flags): Promise<DeleteRequest[]> {
  const requests = await listStoredDeletes(await openDeleteStorage(flags), NOOP_LOGGER);
  const file = flags.text("config.file");
  if (file === undefined || requests.every(({ status }) => status === "processed")) return requests;
  const { limits } = buildCheckedSettings(await loadFile(file));
  await limits.reload();
  return requests.filter(
    ({ tenant, status }) =>
      status === "processed" || limits.forTenant(tenant).deletionMode !== "disabled",
  );
}

/** Whether the configuration says that unindexed chunks may be another installation's. */
export async function isStoreShared(flags: Flags): Promise<boolean> {
  const file = flags.text("config.file");
  return (
    file !== undefined && compactorSettings((await loadFile(file)).config).ignoresOrphans === true
  );
}

/** Without a configuration, every table is read. */
export async function listUnreadTables(
  bucket: Bucket,
  all: readonly Bucket[],
  flags: Flags,
): Promise<UnreadTable[]> {
  const { schema } = bucket;
  if (schema === undefined) return [];
  const locations = listIndexLocations(new Buckets(all));
  const layout = { locations, schema, ignoresOrphans: await isStoreShared(flags) };
  return await findUnreadTables(layout, [locations[all.indexOf(bucket)]!]);
}

async function openDeleteStorage(flags: Flags) {
  const location = readLocation(flags);
  // With --store, the request store of the configuration belongs to another bucket.
  const loaded = await loadFile(location.store === undefined ? location.config : undefined);
  return { loaded, storage: await resolveStores(location) };
}

/** Without a file, an empty document gives the defaults. */
export function loadFile(file: string | undefined) {
  return loadConfig({
    args: ["-config.file", file ?? "empty"],
    readFile: file === undefined ? async () => "{}" : readTextFile,
    env: process.env,
  });
}
