/**
 * An object store in a local directory, where each key is a path below the root. Objects are
 * written to a temporary file, synced and then moved into place atomically, so a crash leaves
 * either the old or the new object.
 */
import { link, mkdir, readdir, rm, rmdir, stat, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { compareText } from "../../core/lib/bytes/text.ts";
import { mapConcurrent } from "../../core/lib/concurrency/map-concurrent.ts";
import { assert } from "../../core/model/errors.ts";
import {
  type CallOptions,
  type Folders,
  type GetOptions,
  type ListOptions,
  type MeasureDisk,
  type ObjectBytes,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  readPieces,
} from "../../core/ports/object-store.ts";
import {
  createSyncedFile,
  ignoreErrorCodes,
  readRange,
  renameWithRetry,
  syncFolder,
  syncNewFolders,
  wrapDiskErrors,
} from "./files.ts";
import { InlineReader, isOnLocalDisk } from "./inline-reader.ts";

/**
 * The suffix of temporary files, which listings skip. An object's key must not end in it, but a
 * directory name may.
 */
const TEMP_SUFFIX = ".partial";

/** A temporary file older than this is assumed to be left over from a crash, and is deleted. */
const MAX_TEMP_AGE_MS = 3_600_000;

/** The maximum number of concurrent stat calls in a listing. */
const STAT_CONCURRENCY = 64;

/** Error codes that mean the object does not exist. */
const NOT_FOUND_CODES = ["ENOENT", "EISDIR", "ENOTDIR", "ENAMETOOLONG"];

/** Matches a path component that is empty, "." or "..". */
const UNSAFE_PART = /(?:^|\/)\.{0,2}(?:\/|$)/;

export class DiskObjectStore implements ObjectStore {
  readonly #root: string;
  readonly #isDurable: boolean;
  readonly #inlineReader = new InlineReader();
  /** Checked after the first successful read, when the root is certain to exist. */
  #isLocal: boolean | undefined;

  /** Without `isDurable`, nothing is synced, and a crash may lose or damage recent objects. */
  constructor(root: string, { isDurable = true } = {}) {
    this.#root = root;
    this.#isDurable = isDurable;
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    options.signal?.throwIfAborted();
    const path = this.#path(key);
    const { offset, size } = options.range ?? {};
    if (this.#isLocal && !options.shared) {
      const bytes = this.#inlineReader.tryRead(path, offset, size);
      if (bytes !== undefined) return bytes;
    }
    const bytes = await wrapDiskErrors(
      path,
      ignoreErrorCodes(NOT_FOUND_CODES, readRange(path, offset, size, options.shared)),
    );
    if (bytes !== undefined) this.#isLocal ??= await isOnLocalDisk(this.#root);
    return bytes;
  }

  async put(key: string, bytes: ObjectBytes, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const target = this.#path(key);
    const mode = { ifAbsent: options.ifAbsent === true, isDurable: this.#isDurable };
    return wrapDiskErrors(target, writeObject(target, bytes, mode));
  }

  async *list(prefix: string, options: ListOptions = {}): AsyncGenerator<ObjectInfo> {
    options.signal?.throwIfAborted();
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    yield* this.#walk(folder, prefix, options);
  }

  async folders(prefix: string, options?: CallOptions): Promise<Folders> {
    assert(prefix === "" || prefix.endsWith("/"), `prefix ${prefix} does not end in /`);
    options?.signal?.throwIfAborted();
    const isFolder = (name: string) => name.endsWith("/");
    let names = await this.#listNames(prefix);
    for (;;) {
      const folders = names.filter(isFolder).map((name) => name.slice(0, -1));
      const keys = names.filter((name) => !isFolder(name)).map((name) => prefix + name);
      const objects = await this.#statObjects(keys);
      if (objects.length === keys.length) return { folders, objects };
      // A file vanished during the listing. List again, because a new file may have replaced it.
      const current = await this.#listNames(prefix);
      // Stop if nothing changed. Otherwise a dangling symbolic link would cause an endless loop.
      if (current.join() === names.join()) return { folders, objects };
      names = current;
    }
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    options?.signal?.throwIfAborted();
    const path = this.#path(key);
    await wrapDiskErrors(path, ignoreErrorCodes(["ENOENT", "ENOTDIR", "ENAMETOOLONG"], rm(path)));
    // Prune empty directories so that listings do not show them.
    for (let folder = dirname(key); folder !== "."; folder = dirname(folder)) {
      const removed = await rmdir(join(this.#root, folder)).then(
        () => true,
        () => false,
      );
      if (!removed) break;
    }
  }

  /** The root does not exist before the first write. */
  readonly measureDisk: MeasureDisk = () => measureDiskAt(this.#root);

  /** The objects of a folder ("" or ending in "/") and those below it, in key order. */
  async *#walk(folder: string, prefix: string, options: ListOptions): AsyncGenerator<ObjectInfo> {
    const after = options.startAfter ?? "";
    let files: string[] = [];
    for (const name of await this.#listNames(folder)) {
      const key = folder + name;
      const isFolder = name.endsWith("/");
      const containsStart = isFolder && after.startsWith(key);
      if (compareText(key, after) <= 0 && !containsStart) continue;
      const containsPrefix = isFolder && prefix.startsWith(key);
      if (!key.startsWith(prefix) && !containsPrefix) continue;
      // Files are collected and looked up in batches. A folder ends the batch, to keep key order.
      if (!isFolder) {
        files.push(key);
        if (files.length < STAT_CONCURRENCY) continue;
      }
      options.signal?.throwIfAborted();
      yield* await this.#statObjects(files);
      files = [];
      if (isFolder) yield* this.#walk(key, prefix, options);
    }
    yield* await this.#statObjects(files);
  }

  /** Lists a directory's entries in key order. Names of subdirectories end in "/". */
  async #listNames(folder: string): Promise<string[]> {
    const path = folder === "" ? this.#root : this.#resolve(folder.slice(0, -1));
    const items = await wrapDiskErrors(
      path,
      ignoreErrorCodes(["ENOENT", "ENOTDIR"], readdir(path, { withFileTypes: true })),
    );
    const names: string[] = [];
    for (const item of items ?? []) {
      if (item.isDirectory()) names.push(`${item.name}/`);
      else if (item.name.endsWith(TEMP_SUFFIX)) await removeIfOld(join(path, item.name));
      else names.push(item.name);
    }
    return names.sort(compareText);
  }

  /** Stats the objects, skipping those deleted meanwhile. */
  async #statObjects(keys: readonly string[]): Promise<ObjectInfo[]> {
    const infos = await mapConcurrent(keys, STAT_CONCURRENCY, async (key) => {
      const path = join(this.#root, key);
      const found = await wrapDiskErrors(key, ignoreErrorCodes(["ENOENT"], stat(path)));
      return found && { key, size: found.size, modifiedMs: Math.floor(found.mtimeMs) };
    });
    return infos.filter((info) => info !== undefined);
  }

  #path(key: string): string {
    assert(!key.endsWith(TEMP_SUFFIX), `key ${key} has the suffix of temporary files`);
    return this.#resolve(key);
  }

  /** Guards against path traversal, although core already validates tenants. */
  #resolve(key: string): string {
    assert(!UNSAFE_PART.test(key) && !key.includes("\0"), `key ${key} is outside the store`);
    return join(this.#root, key);
  }
}

async function measureDiskAt(path: string): ReturnType<MeasureDisk> {
  const disk = await statfs(path).catch(() => undefined);
  // Some network mounts report no blocks.
  if (!disk?.blocks) return undefined;
  return { total: disk.blocks * disk.bsize, free: disk.bavail * disk.bsize };
}

/** Measures the disk on which a folder is, or will be created. */
export async function measureDiskAbove(path: string): ReturnType<MeasureDisk> {
  const exists = (await stat(path).catch(() => undefined)) !== undefined;
  return exists || dirname(path) === path ? measureDiskAt(path) : measureDiskAbove(dirname(path));
}

async function writeObject(
  target: string,
  bytes: ObjectBytes,
  { ifAbsent, isDurable }: { ifAbsent: boolean; isDurable: boolean },
): Promise<boolean> {
  const folder = dirname(target);
  const tempPath = join(folder, `.${crypto.randomUUID()}${TEMP_SUFFIX}`);
  try {
    await createFile(tempPath, bytes, isDurable);
    // link() fails if the target exists, which implements `ifAbsent`. rename() overwrites the
    // target.
    if (ifAbsent) {
      const linked = await ignoreErrorCodes(
        ["EEXIST"],
        link(tempPath, target).then(() => true),
      );
      await removeTempFile(tempPath);
      if (linked === undefined) return false;
    } else {
      await renameWithRetry(tempPath, target);
    }
  } catch (error) {
    await removeTempFile(tempPath);
    // Keeping an existing object needs no space, so it must work on a full disk.
    if (ifAbsent && (await stat(target).catch(() => undefined))?.isFile()) return false;
    throw error;
  }
  if (isDurable) await syncFolder(folder);
  return true;
}

async function removeTempFile(path: string): Promise<void> {
  await rm(path, { force: true }).catch(() => {});
}

/**
 * Creates a file and its directory. Retries if a concurrent delete prunes the directory in between.
 */
async function createFile(path: string, bytes: ObjectBytes, isDurable: boolean): Promise<void> {
  const folder = dirname(path);
  for (let tries = 1; ; tries++) {
    const content = bytes instanceof Uint8Array ? bytes : readPieces(bytes);
    const written = isDurable ? createSyncedFile(path, content) : writeFile(path, content);
    const created = written.then(() => true);
    // On the tenth try, a missing directory is thrown as an error.
    if (await ignoreErrorCodes(tries < 10 ? ["ENOENT"] : [], created)) return;
    const firstCreatedDir = await mkdir(folder, { recursive: true });
    if (isDurable) await ignoreErrorCodes(["ENOENT"], syncNewFolders(folder, firstCreatedDir));
  }
}

async function removeIfOld(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined || Date.now() - found.mtimeMs < MAX_TEMP_AGE_MS) return;
  await rm(path, { force: true }).catch(() => {});
}
