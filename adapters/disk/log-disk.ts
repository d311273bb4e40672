/**
 * The disk under a WAL: files in a local folder. A file or a name that was synced survives a loss of
 * power; the folder is synced whenever a name in it is made or changed.
 */
import { type FileHandle, mkdir, open, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { assert } from "../../core/model/errors.ts";
import type { WalDisk, WalFile } from "../../core/ports/wal-disk.ts";
import { readRange, syncFolder, syncNewFolders, undefinedOn, wrapDiskErrors } from "./files.ts";

export class DiskLogDisk implements WalDisk {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  async list(folder: string): Promise<string[]> {
    const path = this.#path(folder);
    return (await wrapDiskErrors(path, undefinedOn(["ENOENT"], readdir(path)))) ?? [];
  }

  async size(path: string): Promise<number> {
    const full = this.#path(path);
    return (await wrapDiskErrors(full, undefinedOn(["ENOENT"], stat(full))))?.size ?? 0;
  }

  async read(path: string, offset: number, size: number): Promise<Uint8Array> {
    const full = this.#path(path);
    return wrapDiskErrors(full, readRange(full, offset, size));
  }

  async space(): Promise<{ total: number; free: number }> {
    const { blocks, bavail, bsize } = await wrapDiskErrors(this.#root, statfs(this.#root));
    return { total: blocks * bsize, free: bavail * bsize };
  }

  async append(path: string): Promise<WalFile> {
    const full = this.#path(path);
    return wrapDiskErrors(full, openToAppend(full));
  }

  async rename(source: string, target: string): Promise<void> {
    const from = this.#path(source);
    const to = this.#path(target);
    await wrapDiskErrors(from, rename(from, to));
    await wrapDiskErrors(to, syncFolder(dirname(to)));
    if (dirname(from) !== dirname(to)) await wrapDiskErrors(from, syncFolder(dirname(from)));
  }

  async remove(path: string): Promise<void> {
    const full = this.#path(path);
    await wrapDiskErrors(full, rm(full, { recursive: true, force: true }));
  }

  #path(path: string): string {
    assert(
      !path.startsWith("/") && !path.split("/").includes(".."),
      `path ${path} is outside the log directory`,
    );
    return join(this.#root, path);
  }
}

async function openToAppend(path: string): Promise<WalFile> {
  const folder = dirname(path);
  const made = await mkdir(folder, { recursive: true });
  const file = await open(path, "a");
  try {
    await syncFolder(folder);
    await syncNewFolders(folder, made);
  } catch (error) {
    await file.close();
    throw error;
  }
  return logFile(path, file);
}

function logFile(path: string, file: FileHandle): WalFile {
  return {
    write: (bytes) => wrapDiskErrors(path, writeAll(file, bytes)),
    // datasync persists the file size, and skips only the timestamps.
    sync: () => wrapDiskErrors(path, file.datasync()),
    close: () => wrapDiskErrors(path, file.close()),
  };
}

/** A write may take fewer bytes than it was given. */
async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  let at = 0;
  while (at < bytes.length) {
    const { bytesWritten } = await file.write(bytes, at, bytes.length - at);
    at += bytesWritten;
  }
}
