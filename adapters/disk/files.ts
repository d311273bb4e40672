/** File system helpers: directory syncs, range reads and error mapping. */
import fs from "node:fs";
import { type FileHandle, open, readFile, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Unavailable } from "../../core/model/errors.ts";
import { fullSync } from "./full-sync.ts";

/**
 * Whether a write with O_DSYNC is as durable as a write and an fdatasync. Using the flag saves one
 * of two trips to the thread pool. On macOS it would not flush the drive's cache, and Deno does not
 * promise to pass it on.
 */
export const HAS_SYNCED_WRITES = process.platform === "linux" && !("Deno" in globalThis);

/** These take a file descriptor, which costs less to create than a `FileHandle`. */
const openDescriptor = promisify(fs.open);
const syncDescriptor = promisify(fs.fsync);

/**
 * The syncs of each directory. Callers that arrive during the `running` sync all wait for the same
 * `next` one.
 */
const syncsByFolder = new Map<
  string,
  { running: Promise<void>; next: Promise<void> | undefined }
>();

/** Syncs a directory so that its entries survive a crash. Concurrent calls are coalesced. */
export function syncFolder(path: string): Promise<void> {
  const current = syncsByFolder.get(path);
  if (current === undefined) return beginSync(path);
  // The running sync may have missed the new entry.
  current.next ??= current.running.then(
    () => beginSync(path),
    () => beginSync(path),
  );
  return current.next;
}

function beginSync(path: string): Promise<void> {
  // Windows cannot sync a directory, and says so with one of these codes. NTFS journals its entries.
  const running = ignoreErrorCodes(["EPERM", "EISDIR"], syncNow(path)).finally(() => {
    if (syncsByFolder.get(path)?.next === undefined) syncsByFolder.delete(path);
  });
  syncsByFolder.set(path, { running, next: undefined });
  return running;
}

async function syncNow(path: string): Promise<void> {
  const folder = await openDescriptor(path, "r");
  // Closing a directory does no I/O, so it needs no trip to the thread pool.
  await syncDescriptor(folder).finally(() => fs.closeSync(folder));
}

const RENAME_RETRY_DELAYS_MS = [10, 20, 50, 100, 300, 500, 1000];

/**
 * Renames a file or directory. Windows rejects that while a reader or a virus scanner has either
 * path open, so those errors are retried for two seconds.
 */
export async function renameWithRetry(from: string, to: string): Promise<void> {
  for (const delayMs of RENAME_RETRY_DELAYS_MS) {
    const renamed = rename(from, to).then(() => true);
    if (await ignoreErrorCodes(["EPERM", "EBUSY"], renamed)) return;
    await sleep(delayMs);
  }
  await rename(from, to);
}

/** Node writes a larger file in several pieces, each of which would wait for the disk. */
const MAX_SYNCED_WRITE_BYTES = 512 << 10;

/** Creates a file that must not exist yet, and resolves when its content is on disk. */
export async function createSyncedFile(
  path: string,
  bytes: Uint8Array | Iterable<Uint8Array>,
): Promise<void> {
  // An empty file has no write that would sync it.
  const size = bytes instanceof Uint8Array ? bytes.length : Infinity;
  if (HAS_SYNCED_WRITES && size > 0 && size <= MAX_SYNCED_WRITE_BYTES) {
    const { O_WRONLY, O_CREAT, O_EXCL, O_SYNC } = fs.constants;
    return await writeFile(path, bytes, { flag: O_WRONLY | O_CREAT | O_EXCL | O_SYNC });
  }
  await using file = await open(path, "wx");
  for (const piece of bytes instanceof Uint8Array ? [bytes] : bytes) await file.writeFile(piece);
  await (fullSync?.(file.fd) ?? file.sync());
}

/**
 * Makes new directories durable. `firstCreated` is mkdir's result: the topmost directory created, if any.
 */
export async function syncNewFolders(
  folder: string,
  firstCreated: string | undefined,
): Promise<void> {
  if (firstCreated === undefined) return;
  const top = dirname(firstCreated);
  for (let path = dirname(folder); path.length >= top.length; path = dirname(path)) {
    await syncFolder(path);
    if (path === top) break;
  }
}

/**
 * Reads a byte range of a file, by default the whole file. The result is shorter if the file ends
 * early. With `shared`, the result is backed by a SharedArrayBuffer.
 */
export async function readRange(
  path: string,
  offset = 0,
  size = Number.POSITIVE_INFINITY,
  shared = false,
): Promise<Uint8Array> {
  if (offset === 0 && size === Number.POSITIVE_INFINITY && !shared) {
    // readFile needs one round trip to the I/O threads, whereas open, stat, read and close need
    // four.
    const { buffer, byteOffset, length } = await readFile(path);
    return new Uint8Array(buffer, byteOffset, length);
  }
  if ("Bun" in globalThis && !shared && size > 0 && size <= SMALL_RANGE_BYTES) {
    // Bun.file also needs only one round trip. This matters because a query reads dozens of small
    // ranges of index segments.
    const range = Bun.file(path).slice(offset, offset + size);
    return await range.bytes();
  }
  await using file = await open(path);
  return await readFrom(file, offset, size, shared);
}

const SMALL_RANGE_BYTES = 1 << 20;

export async function readFrom(
  file: FileHandle,
  offset: number,
  size: number,
  shared: boolean,
): Promise<Uint8Array> {
  // Allocate nothing for the part of a range beyond the end of the file.
  const remainingBytes = Math.max(0, (await file.stat()).size - offset);
  const length = Math.min(size, remainingBytes);
  const bytes = shared ? new Uint8Array(new SharedArrayBuffer(length)) : new Uint8Array(length);
  let filled = 0;
  while (filled < bytes.length) {
    const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}

/** Turns errors with the given codes into undefined. */
export function ignoreErrorCodes<T>(
  codes: readonly string[],
  result: Promise<T>,
): Promise<T | undefined> {
  return result.catch((error: unknown) => {
    if (codes.includes(getErrnoCode(error) ?? "")) return undefined;
    throw error;
  });
}

/** Converts system errors to Unavailable errors that name the path. */
export async function wrapDiskErrors<T>(path: string, result: Promise<T>): Promise<T> {
  try {
    return await result;
  } catch (error) {
    const code = getErrnoCode(error);
    if (code === undefined) throw error;
    const text = error instanceof Error ? error.message : String(error);
    throw new Unavailable(`disk error ${code} for ${path}: ${text}`, { cause: error });
  }
}

/** The system's name of an error, such as ENOSPC; undefined for errors of other kinds. */
function getErrnoCode(error: unknown): string | undefined {
  if (!(error instanceof Error && "code" in error)) return undefined;
  return typeof error.code === "string" && /^E[A-Z0-9]+$/.test(error.code) ? error.code : undefined;
}
