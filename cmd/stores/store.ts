/**
 * Opens an object store from the value of `--store`: a local path, a `file://` URL, or a remote URL
 * such as `s3://bucket`.
 */
import { isAbsolute, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { UsageError } from "../terminal/flags.ts";
import { STORE_PROVIDERS } from "./providers.ts";
import type { OpenedStore } from "./remote-opener.ts";

export async function openStore(address: string): Promise<OpenedStore> {
  const scheme = address.match(/^([a-z0-9+.-]+):\/\//i)?.[1]?.toLowerCase();
  if (scheme === undefined) return openDiskStore(isAbsolute(address) ? address : resolve(address));
  if (scheme === "file") return openDiskStore(fileURLToPath(toAbsoluteFileUrl(address)));
  const provider = STORE_PROVIDERS.find(({ schemes }) => schemes.includes(scheme));
  if (provider !== undefined) return await (await provider.load()).openFromUrl(address);
  throw new UsageError(
    `--store has the scheme "${scheme}", want file:///path/of/bucket or s3://bucket/prefix?region=…`,
  );
}

function openDiskStore(path: string): OpenedStore {
  const objects = new DiskObjectStore(path);
  const { measureDisk } = objects;
  return { objects, measureDisk, form: "filesystem", name: `file://${path}`, folder: path };
}

/** Accepts `file://./bucket` as a relative path, although it is not a valid file URL. */
function toAbsoluteFileUrl(address: string): string {
  const path = address.slice("file://".length);
  return path.startsWith("/") ? address : `file://${resolve(path)}`;
}
