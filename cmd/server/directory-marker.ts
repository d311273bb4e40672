/**
 * Marks a data directory that was empty when a server without a configuration file first used it, so
 * that its store is known not to be another program's. The marker is the file `begun.json`, which
 * contains `{"version":1,"defaults":"3","crc32c":"…"}`.
 */

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { ignoreErrorCodes } from "../../adapters/disk/files.ts";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { READ_ONLY_FOLDER } from "../../core/config/read-only.ts";
import { decodeVersionedJson, encodeVersionedJson } from "../../core/lib/bytes/versioned-json.ts";
import { Corrupt } from "../../core/model/errors.ts";
import { DEFAULTS_KEY } from "../../core/storage/compactor/keys.ts";
import { withKeysInError } from "../platform/error-keys.ts";

export const MARKER_FILE = "begun.json";
/** The major version of Loki whose defaults the server uses. */
const CURRENT_DEFAULTS = "3";

/**
 * Whether the directory is empty or has the marker. Throws if the marker is
 * corrupt or from a later release.
 */
export async function isBegunByLokits(folder: string): Promise<boolean> {
  return await withKeysInError(`common.path_prefix ${folder}`, async () => {
    const names = await ignoreErrorCodes(["ENOENT"], readdir(folder));
    // A freshly formatted volume contains lost+found, and a read-only server stores no lines.
    if (
      names === undefined ||
      names.every((name) => name === "lost+found" || name === READ_ONLY_FOLDER)
    )
      return true;
    const files = new DiskObjectStore(folder);
    // A restored backup has the marker in its store.
    const bytes = (await files.get(MARKER_FILE)) ?? (await files.get(`chunks/${DEFAULTS_KEY}`));
    if (bytes === undefined) return false;
    await withKeysInError(join(folder, MARKER_FILE), () => {
      const { defaults } = decodeVersionedJson(bytes);
      if (defaults !== CURRENT_DEFAULTS)
        throw new Corrupt(`defaults are ${JSON.stringify(defaults)}`);
    });
    return true;
  });
}

/**
 * Writes the marker. Call this before any other write, so that a crash cannot leave
 * files without it.
 */
export async function writeDirectoryMarker(folder: string): Promise<void> {
  await withKeysInError(`common.path_prefix ${folder}`, async () => {
    const store = new DiskObjectStore(folder);
    await store.put(MARKER_FILE, encodeVersionedJson({ defaults: CURRENT_DEFAULTS }), {
      ifAbsent: true,
    });
  });
}
