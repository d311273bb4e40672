/** Checks that the server could write to its folders, without creating or locking anything. */
import { constants } from "node:fs";
import { access, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Role } from "../../core/config/targets.ts";
import { withKeysInError } from "../platform/error-keys.ts";
import type { CheckedSettings } from "./config.ts";

/** Throws, naming the setting, for the first folder that cannot be created or written. */
export async function checkFolders(
  { loaded, ingester, schema, walDir }: CheckedSettings,
  roles: readonly Role[],
) {
  const ingests = roles.includes("ingester");
  const { config } = loaded;
  const folders: [key: string, folder: string][] = [];
  if (ingests && ingester.wal.enabled) folders.push(["ingester.wal.dir", walDir]);
  const chunks = "storage_config.filesystem.directory";
  if (ingests && schema.some(({ objectStore }) => objectStore === "filesystem")) {
    folders.push([chunks, config.text(chunks)]);
  }
  const compactor = "compactor.working_directory";
  if (roles.includes("compactor") && config.bool("compactor.retention_enabled"))
    folders.push([compactor, config.text(compactor)]);
  for (const [key, folder] of folders) {
    if (folder !== "")
      await withKeysInError(`${key} ${folder}`, () => assertWritable(resolve(folder)));
  }
}

async function assertWritable(folder: string): Promise<void> {
  if (!(await exists(folder))) return await assertCreatable(folder);
  await access(folder, constants.W_OK | constants.X_OK);
}

/** Checks the nearest existing ancestor. */
async function assertCreatable(folder: string): Promise<void> {
  const parent = dirname(folder);
  if (!(await exists(parent))) return await assertCreatable(parent);
  await access(parent, constants.W_OK | constants.X_OK).catch(() => {
    const text = `ENOENT: no such folder, and ${parent} cannot be written to`;
    throw Object.assign(new Error(text), { code: "ENOENT" });
  });
}

async function exists(folder: string): Promise<boolean> {
  const found = await stat(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (found?.isDirectory() === false) throw new Error(`ENOTDIR: not a directory, '${folder}'`);
  return found !== undefined;
}
