/**
 * Reads the write-ahead log (WAL) of a server that may be running. The files are opened first and
 * read afterwards, so a checkpoint that removes them in between takes no line away.
 */
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { Unavailable } from "../../core/model/errors.ts";
import type { WalDisk } from "../../core/ports/wal-disk.ts";
import { ignoreErrorCodes, readFrom } from "./files.ts";
import { LocalWalDisk } from "./log-disk.ts";

const MAX_ATTEMPTS = 20;
const SEGMENT = /^\d+$/;
const ACKNOWLEDGED = /^\d+\.acked$/;
/** The file that keeps older programs from starting has a similar name. */
const CHECKPOINT = /^checkpoint\.(?!9{9})\d+$/;
const PART = /^\d+\.\d+$/;

type OpenFiles = Map<string, { readonly handle: FileHandle; readonly size: number }>;

/** Calls `read` with the WAL as it is now, and with the time of its last write. */
export async function withWalSnapshot<T>(
  root: string,
  read: (disk: WalDisk, writtenMs: number) => Promise<T>,
): Promise<T> {
  const disk = new LocalWalDisk(root);
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const files: OpenFiles = new Map();
    try {
      const paths = await listWalFiles(disk);
      let writtenMs = 0;
      for (const path of paths) {
        const handle = await ignoreErrorCodes(["ENOENT"], open(join(root, path)));
        if (handle === undefined) break;
        const { size, mtimeMs } = await handle.stat();
        files.set(path, { handle, size });
        if (size > 0) writtenMs = Math.max(writtenMs, mtimeMs);
      }
      // A listing is not atomic, so one alone can miss both a file and its replacement.
      if (files.size === paths.length && `${await listWalFiles(disk)}` === `${paths}`)
        return await read(createDisk(files), writtenMs);
    } finally {
      for (const { handle } of files.values()) await handle.close();
    }
  }
  throw new Unavailable(`${root} changed during each of ${MAX_ATTEMPTS} attempts to read it`);
}

/** Returns a text that changes whenever the WAL does. */
export async function describeWal(root: string): Promise<string> {
  const disk = new LocalWalDisk(root);
  const paths = await listWalFiles(disk);
  return `${paths} ${await Promise.all(paths.map((path) => disk.size(path)))}`;
}

async function listWalFiles(disk: WalDisk): Promise<string[]> {
  const names = await disk.list("");
  const paths = names.filter((name) => SEGMENT.test(name));
  for (const folder of names.filter((name) => CHECKPOINT.test(name)))
    for (const name of await disk.list(folder)) paths.push(`${folder}/${name}`);
  for (const name of await disk.list("parts")) if (PART.test(name)) paths.push(`parts/${name}`);
  // These are measured first, so that they name no record beyond a segment's size.
  return [...names.filter((name) => ACKNOWLEDGED.test(name)).sort(), ...paths.sort()];
}

function createDisk(files: OpenFiles): WalDisk {
  const refuse = () => Promise.reject(new Error("a snapshot of a WAL is read-only"));
  return {
    list: async (folder) => {
      const prefix = folder === "" ? "" : `${folder}/`;
      const paths = [...files.keys()].filter((path) => path.startsWith(prefix));
      return [...new Set(paths.map((path) => path.slice(prefix.length).split("/")[0]!))];
    },
    size: async (path) => files.get(path)?.size ?? 0,
    read: (path, offset, size) => {
      const file = files.get(path)!;
      return readFrom(file.handle, offset, Math.min(size, file.size - offset), false);
    },
    space: async () => undefined,
    append: refuse,
    rename: refuse,
    remove: refuse,
  };
}
