/**
 * Creates the chunk folder at startup; otherwise a bad path would only fail hours later, at the
 * first flush.
 */
import { constants } from "node:fs";
import { access, mkdir } from "node:fs/promises";
import type { Config } from "../../../core/config/config.ts";
import type { Schema } from "../../../core/model/schema.ts";
import { withKeysInError } from "../../platform/error-keys.ts";

/**
 * Does nothing unless a schema period uses the filesystem store. Throws an error that names the
 * setting if the folder cannot be created or written to.
 */
export async function makeChunkFolder(config: Config, schema: Schema): Promise<void> {
  if (schema.every(({ objectStore }) => objectStore !== "filesystem")) return;
  const folder = config.text("storage_config.filesystem.directory");
  await withKeysInError(`storage_config.filesystem.directory ${folder}`, async () => {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  });
}
