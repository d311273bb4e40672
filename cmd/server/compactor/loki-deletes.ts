/**
 * Imports the delete requests that Loki accepted but had not carried out when lokits replaced it,
 * so that their lines are still deleted. Loki's database files are read but never changed.
 */
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ignoreErrorCodes } from "../../../adapters/disk/files.ts";
import type { Config } from "../../../core/config/config.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import { literalTenant } from "../../../core/model/tenant.ts";
import { ENCODINGS } from "../../../core/ports/codecs.ts";
import type { DeleteRequests } from "../../../core/ports/delete-requests.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { STATE_PREFIX } from "../../../core/storage/compactor/keys.ts";
import { decodeLokiRequests } from "../../../core/storage/compactor/loki-files.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";
import type { PeriodStore } from "../../stores/store-config.ts";
import type { AppSettings } from "../config.ts";

/** Each imported request is recorded as an empty object `<tenant>/<id>` under this prefix. */
const IMPORTED_PREFIX = `${STATE_PREFIX}deletes-from-loki/`;
const MAX_FILE_BYTES = 256 << 20;

export interface DeleteStorageSettings extends Pick<AppSettings, "loaded"> {
  readonly storage: Pick<AppSettings["storage"], "stores">;
}

interface LokiLocation {
  readonly loaded: { readonly config: Config };
  readonly storage: {
    readonly stores: readonly Pick<PeriodStore, "objects" | "indexObjects" | "indexPrefix">[];
  };
}

/**
 * Reads Loki's pending and processed delete requests from its SQLite or BoltDB file. Returns
 * undefined if neither exists. `objects` is the delete request store.
 */
export async function readLokiDeleteRequests(
  { loaded: { config }, storage }: LokiLocation,
  objects: ObjectStore,
): Promise<DeleteRequest[] | undefined> {
  const prefixes = new Set([
    config.text("compactor.delete_request_store_key_prefix"),
    config.text("compactor.shared_store_key_prefix"),
    ...storage.stores.map(({ indexPrefix }) => indexPrefix),
  ]);
  const stores = new Set([
    objects,
    ...storage.stores.map((store) => store.indexObjects ?? store.objects),
  ]);
  const readFirstCopy = async (name: string, decode: typeof decodeLokiRequests) => {
    for (const store of stores) {
      for (const prefix of prefixes) {
        const key = `${prefix}delete_requests/${name}.gz`;
        const stored = await store.get(key, { failFast: true });
        if (stored === undefined) continue;
        return await withKeysInError(key, async () => {
          const file = runtime.codecs.decompress(ENCODINGS.gzip, stored, {
            maxBytes: MAX_FILE_BYTES,
          });
          return decode(file);
        });
      }
    }
    return undefined;
  };
  const workingDir = config.text("compactor.working_directory");
  const sqlite = await readFirstCopy("delete_requests.sqlite", (file) =>
    decodeSqlite(file, workingDir),
  );
  // After Loki's move to SQLite the BoltDB file is stale: it may have requests that were cancelled since.
  if (sqlite && config.text("compactor.delete_request_store_db_type") === "sqlite") return sqlite;
  const bolt =
    (await readFirstCopy("delete_requests", decodeLokiRequests)) ??
    (await readLocalBoltFile(workingDir));
  if (sqlite === undefined || bolt === undefined) return sqlite ?? bolt;
  const existingNames = new Set(sqlite.map(requestName));
  return [...sqlite, ...bolt.filter((request) => !existingNames.has(requestName(request)))];
}

/**
 * Imports Loki's pending requests, and cancels earlier imports that Loki no longer has. This is
 * idempotent. Returns true if anything changed.
 */
export async function importLokiDeletes(
  settings: AppSettings,
  objects: ObjectStore,
  requests: DeleteRequests,
  logger: Logger,
): Promise<boolean> {
  const lokiRequests = await readLokiDeleteRequests(settings, objects);
  if (lokiRequests === undefined) return false;
  const byName = Map.groupBy(lokiRequests, requestName);
  const existingNames = new Set((await requests.list()).map(requestName));
  let changed = false;
  for (const [name, parts] of byName) {
    const pending = parts.filter(({ status }) => status === "received");
    if (pending.length === 0 || existingNames.has(name)) continue;
    await objects.put(IMPORTED_PREFIX + name, new Uint8Array());
    try {
      await requests.add(pending);
      changed = true;
      logger.log("info", "imported a pending delete request from Loki", { request: name });
    } catch (error) {
      // A BadRequest means that the request was cancelled in lokits, or that another process just
      // imported it.
      if (!(error instanceof BadRequest)) throw error;
    }
  }
  // Cancel the earlier imports that are gone from Loki's file.
  for await (const { key } of objects.list(IMPORTED_PREFIX)) {
    const name = key.slice(IMPORTED_PREFIX.length);
    if (byName.has(name)) continue;
    const [tenant = "", id = ""] = name.split("/");
    if (await requests.cancel(literalTenant(tenant), id)) {
      changed = true;
      logger.log("warn", "cancelled an imported delete request that Loki no longer has", {
        request: name,
      });
    }
    await objects.delete(key);
  }
  return changed;
}

function requestName({ tenant, id }: DeleteRequest): string {
  return `${tenant}/${id}`;
}

async function readLocalBoltFile(workingDir: string): Promise<DeleteRequest[] | undefined> {
  if (workingDir === "") return undefined;
  const path = join(workingDir, "deletion/delete_requests/delete_requests");
  const file = await ignoreErrorCodes(["ENOENT"], readFile(path));
  return file && (await withKeysInError(path, () => decodeLokiRequests(file)));
}

async function decodeSqlite(file: Uint8Array, workingDir: string): Promise<DeleteRequest[]> {
  const { SqliteDeleteRequests } = await import("../../../adapters/sqlite/delete-requests.ts");
  // In a container the temporary directory is often read-only.
  await using folder = await mkdtempDisposable(join(tmpdir(), "lokits-deletes-")).catch(() =>
    mkdtempDisposable(join(workingDir, "import-")),
  );
  const path = join(folder.path, "copy.sqlite");
  await writeFile(path, file);
  const database = new SqliteDeleteRequests(path, { clock: runtime.clock });
  try {
    // The file may contain requests written by Loki as well as requests written by lokits.
    return [...database.listLokiRequests(), ...(await database.list())];
  } finally {
    await database.close();
  }
}
