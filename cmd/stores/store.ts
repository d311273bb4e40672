/** A bucket by its address: `file:///path`, a path, or `s3://bucket`. */
import { isAbsolute, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { UsageError } from "../terminal/flags.ts";
import type { OpenedStore } from "./opened-store.ts";
import { REMOTE_TYPES } from "./remote-types.ts";

export async function openStore(address: string): Promise<OpenedStore> {
  const scheme = address.match(/^([a-z0-9+.-]+):\/\//i)?.[1]?.toLowerCase();
  if (scheme === undefined) return disk(isAbsolute(address) ? address : resolve(address));
  if (scheme === "file") return disk(fileURLToPath(relativeFile(address)));
  const type = REMOTE_TYPES.find(({ schemes }) => schemes.includes(scheme));
  if (type !== undefined) return await (await type.load()).byAddress(address);
  throw new UsageError(
    `--store has the scheme "${scheme}", want file:///path/of/bucket or s3://bucket/prefix?region=…`,
  );
}

function disk(path: string): OpenedStore {
  const objects = new DiskObjectStore(path);
  return { objects, form: "filesystem", name: `file://${path}`, folder: path };
}

/** `file://./bucket` means a folder here, though a URL cannot say so. */
function relativeFile(address: string): string {
  const path = address.slice("file://".length);
  return path.startsWith("/") ? address : `file://${resolve(path)}`;
}
