/**
 * Stores the files of the write-ahead log (WAL) in a local directory. The directory is synced
 * whenever a file is created or renamed, so that the change survives a power loss.
 */
import { constants, write, writeSync } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { assert } from "../../core/model/errors.ts";
import type { AppendOptions, WalDisk, WalFile } from "../../core/ports/wal-disk.ts";
import {
  HAS_SYNCED_WRITES,
  ignoreErrorCodes,
  readRange,
  renameWithRetry,
  syncFolder,
  syncNewFolders,
  wrapDiskErrors,
} from "./files.ts";
import { fullSync } from "./full-sync.ts";
import { InlineReader, isOnLocalDisk } from "./inline-reader.ts";

const SYNCED_APPEND_FLAGS =
  constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_DSYNC;

export class LocalWalDisk implements WalDisk {
  readonly #root: string;
  readonly #inlineReader = new InlineReader();
  #isLocal: boolean | undefined;

  constructor(root: string) {
    this.#root = root;
  }

  async list(folder: string): Promise<string[]> {
    const path = this.#path(folder);
    return (await wrapDiskErrors(path, ignoreErrorCodes(["ENOENT"], readdir(path)))) ?? [];
  }

  async size(path: string): Promise<number> {
    const fullPath = this.#path(path);
    return (
      (await wrapDiskErrors(fullPath, ignoreErrorCodes(["ENOENT"], stat(fullPath))))?.size ?? 0
    );
  }

  async read(path: string, offset: number, size: number): Promise<Uint8Array> {
    const fullPath = this.#path(path);
    this.#isLocal ??= await isOnLocalDisk(this.#root);
    const bytes = this.#isLocal ? this.#inlineReader.tryRead(fullPath, offset, size) : undefined;
    return bytes ?? (await wrapDiskErrors(fullPath, readRange(fullPath, offset, size)));
  }

  async space(): Promise<{ total: number; free: number }> {
    const { blocks, bavail, bsize } = await wrapDiskErrors(this.#root, statfs(this.#root));
    return { total: blocks * bsize, free: bavail * bsize };
  }

  async append(path: string, options: AppendOptions = {}): Promise<WalFile> {
    const fullPath = this.#path(path);
    return wrapDiskErrors(fullPath, openToAppend(fullPath, options));
  }

  async rename(source: string, target: string): Promise<void> {
    const from = this.#path(source);
    const to = this.#path(target);
    await wrapDiskErrors(from, renameWithRetry(from, to));
    await wrapDiskErrors(to, syncFolder(dirname(to)));
    if (dirname(from) !== dirname(to)) await wrapDiskErrors(from, syncFolder(dirname(from)));
  }

  async remove(path: string): Promise<void> {
    const fullPath = this.#path(path);
    await wrapDiskErrors(fullPath, rm(fullPath, { recursive: true, force: true }));
  }

  #path(path: string): string {
    assert(
      !path.startsWith("/") && !path.split("/").includes(".."),
      `path ${path} is outside the log directory`,
    );
    return join(this.#root, path);
  }
}

async function openToAppend(path: string, options: AppendOptions): Promise<WalFile> {
  const usesSyncedWrites = options.syncsEveryWrite && HAS_SYNCED_WRITES;
  const folder = dirname(path);
  const firstCreatedDir = await mkdir(folder, { recursive: true });
  const file = await open(path, usesSyncedWrites ? SYNCED_APPEND_FLAGS : "a");
  try {
    if (!options.isScratch) await syncFolder(folder);
    await syncNewFolders(folder, firstCreatedDir);
  } catch (error) {
    await file.close();
    throw error;
  }
  let lastWrite: Promise<void> | undefined;
  let isClosing = false;
  return {
    write: (bytes) => {
      if (isClosing) return Promise.reject(new Error(`${path} is closed`));
      lastWrite = options.hasTinyWrites ? writeAtOnce(file, bytes) : writeAll(file, bytes);
      return wrapDiskErrors(path, lastWrite);
    },
    sync: async () => {
      // datasync persists the file size, and skips only the timestamps.
      if (!usesSyncedWrites) await wrapDiskErrors(path, fullSync?.(file.fd) ?? file.datasync());
    },
    close: async () => {
      isClosing = true;
      // The descriptor must not be reused while a write is pending. The writer sees any failure.
      await lastWrite?.catch(() => {});
      await wrapDiskErrors(path, file.close());
    },
  };
}

/**
 * Writes all bytes, continuing after partial writes. Every push waits for this, and the callback API
 * costs less than `FileHandle.write`.
 */
function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    write(file.fd, bytes, 0, bytes.length, null, (error, written) => {
      if (error) reject(error);
      else if (written < bytes.length) resolve(writeAll(file, bytes.subarray(written)));
      else resolve();
    });
  });
}

async function writeAtOnce(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let written = 0; written < bytes.length;) written += writeSync(file.fd, bytes, written);
}
