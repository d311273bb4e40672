/** Checks beforehand that a start can write to its folders; nothing is made, written or locked. */
import { constants } from "node:fs";
import { access, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Role } from "../../core/config/targets.ts";
import { withKeysInError } from "../platform/error-keys.ts";
import type { CheckedSettings } from "./config.ts";

/** Throws, naming the key, for the first that could not be made or written to. */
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
  if (!(await exists(folder))) return await assertCanBeMade(folder);
  await access(folder, constants.W_OK | constants.X_OK);
}

/** In the nearest folder above it. */
async function assertCanBeMade(folder: string): Promise<void> {
  const above = dirname(folder);
  if (!(await exists(above))) return await assertCanBeMade(above);
  await access(above, constants.W_OK | constants.X_OK).catch(() => {
    const text = `ENOENT: no such folder, and ${above} cannot be written to`;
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
