/**
 * What a folder of data was begun with. A server without a configuration file has the defaults that Logs Drilldown
 * lives on, but not in a folder that an earlier release began: there they would change the labels of its streams.
 *
 *     lokits-data/begun.json    {"version":1,"defaults":"3","crc32c":"…"}
 *
 * A folder without this file has the defaults of format 1, which are Loki 2.9.1's.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { undefinedOn } from "../../adapters/disk/files.ts";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { decodeVersionedJson, encodeVersionedJson } from "../../core/lib/bytes/versioned-json.ts";
import { Corrupt } from "../../core/model/errors.ts";
import { withKeysInError } from "../platform/error-keys.ts";

const FILE = "begun.json";
/** Of Loki 3, as far as Logs Drilldown wants them. */
const DEFAULTS = "3";

/** Whether it has the newer defaults, or nothing yet. Throws for a file that is damaged or of a later release. */
export async function isNewFolder(folder: string): Promise<boolean> {
  return await withKeysInError(`common.path_prefix ${folder}`, async () => {
    const names = await undefinedOn(["ENOENT"], readdir(folder));
    // A volume that was just made is not quite empty.
    if (names === undefined || names.every((name) => name === "lost+found")) return true;
    const bytes = await new DiskObjectStore(folder).get(FILE);
    if (bytes === undefined) return false;
    await withKeysInError(join(folder, FILE), () => {
      const { defaults } = decodeVersionedJson(bytes);
      if (defaults !== DEFAULTS) throw new Corrupt(`defaults are ${JSON.stringify(defaults)}`);
    });
    return true;
  });
}

/** Remembers it before anything else is written there: after a crash the folder is still what it was begun as. */
export async function beginFolder(folder: string): Promise<void> {
  await withKeysInError(`common.path_prefix ${folder}`, async () => {
    const store = new DiskObjectStore(folder);
    await store.put(FILE, encodeVersionedJson({ defaults: DEFAULTS }), { ifAbsent: true });
  });
}
