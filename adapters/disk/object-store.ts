/**
 * An object store in a local folder. A key is a path below the root. A write goes to a partial
 * name, is synced, and takes its real name in one step: a crash leaves the old object or the new.
 */
import { link, mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { compareText } from "../../core/lib/bytes/text.ts";
import { mapConcurrent } from "../../core/lib/concurrency/map-concurrent.ts";
import { assert } from "../../core/model/errors.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../core/ports/object-store.ts";
import { readRange, syncFolder, syncNewFolders, undefinedOn, wrapDiskErrors } from "./files.ts";

/**
 * The suffix of temporary files. Keys may not end in it, though directories may, and listings skip
 * such files.
 */
const PARTIAL = ".partial";

/** A partial file this old belongs to no write any more: its writer crashed. */
const PARTIAL_AGE_MS = 3_600_000;

/** How many files of a folder are asked for their size at once. */
const STATS_AT_ONCE = 64;

/** Error codes that mean the object does not exist. */
const ABSENT = ["ENOENT", "EISDIR", "ENOTDIR", "ENAMETOOLONG"];

export class DiskObjectStore implements ObjectStore {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    options.signal?.throwIfAborted();
    const path = this.#path(key);
    const { offset, size } = options.range ?? {};
    return wrapDiskErrors(path, undefinedOn(ABSENT, readRange(path, offset, size, options.shared)));
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const target = this.#path(key);
    return wrapDiskErrors(target, writeObject(target, bytes, options.ifAbsent === true));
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
      // A file that was removed meanwhile may have a replacement that is newer than `names`.
      const current = await this.#listNames(prefix);
      // A dangling symbolic link is listed every time.
      if (current.join() === names.join()) return { folders, objects };
      names = current;
    }
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    options?.signal?.throwIfAborted();
    const path = this.#path(key);
    await wrapDiskErrors(path, undefinedOn(["ENOENT", "ENOTDIR", "ENAMETOOLONG"], rm(path)));
    // Prune empty directories so that listings do not show them.
    for (let folder = dirname(key); folder !== "."; folder = dirname(folder)) {
      const removed = await rmdir(join(this.#root, folder)).then(
        () => true,
        () => false,
      );
      if (!removed) break;
    }
  }

  /** The objects of a folder ("" or ending in "/") and those below it, in key order. */
  async *#walk(folder: string, prefix: string, options: ListOptions): AsyncGenerator<ObjectInfo> {
    const after = options.startAfter ?? "";
    let files: string[] = [];
    for (const name of await this.#listNames(folder)) {
      const key = folder + name;
      // A folder also holds what is after `startAfter` when `startAfter` is within it.
      if (compareText(key, after) <= 0 && !(name.endsWith("/") && after.startsWith(key))) continue;
      if (!(key.startsWith(prefix) || (name.endsWith("/") && prefix.startsWith(key)))) continue;
      if (!name.endsWith("/")) {
        files.push(key);
        if (files.length < STATS_AT_ONCE) continue;
      }
      options.signal?.throwIfAborted();
      yield* await this.#statObjects(files);
      files = [];
      if (name.endsWith("/")) yield* this.#walk(key, prefix, options);
    }
    yield* await this.#statObjects(files);
  }

  /** Names in a folder in the order of the keys that they lead to: those of folders end in "/". */
  async #listNames(folder: string): Promise<string[]> {
    const path = folder === "" ? this.#root : this.#resolve(folder.slice(0, -1));
    const items = await wrapDiskErrors(
      path,
      undefinedOn(["ENOENT", "ENOTDIR"], readdir(path, { withFileTypes: true })),
    );
    const names: string[] = [];
    for (const item of items ?? []) {
      if (item.isDirectory()) names.push(`${item.name}/`);
      else if (item.name.endsWith(PARTIAL)) await removeIfOld(join(path, item.name));
      else names.push(item.name);
    }
    return names.sort(compareText);
  }

  /** Stats the objects, skipping those deleted meanwhile. */
  async #statObjects(keys: readonly string[]): Promise<ObjectInfo[]> {
    const infos = await mapConcurrent(keys, STATS_AT_ONCE, async (key) => {
      const path = join(this.#root, key);
      const found = await wrapDiskErrors(key, undefinedOn(["ENOENT"], stat(path)));
      return found && { key, size: found.size, modifiedMs: Math.floor(found.mtimeMs) };
    });
    return infos.filter((info) => info !== undefined);
  }

  #path(key: string): string {
    assert(!key.endsWith(PARTIAL), `key ${key} has the suffix of temporary files`);
    return this.#resolve(key);
  }

  /** Guards against path traversal, although core already validates tenants. */
  #resolve(key: string): string {
    const parts = key.split("/");
    const leaves = parts.some((part) => part === "" || part === "." || part === "..");
    assert(!leaves && !key.includes("\0"), `key ${key} is outside the store`);
    return join(this.#root, key);
  }
}

async function writeObject(target: string, bytes: Uint8Array, ifAbsent: boolean): Promise<boolean> {
  const folder = dirname(target);
  const source = join(folder, `.${crypto.randomUUID()}${PARTIAL}`);
  try {
    await writeSynced(source, bytes);
    // link() refuses a name that is taken, rename() replaces it: the two halves of the contract.
    if (ifAbsent) {
      const linked = await undefinedOn(
        ["EEXIST"],
        link(source, target).then(() => true),
      );
      await removePartial(source);
      if (linked === undefined) return false;
    } else {
      await rename(source, target);
    }
  } catch (error) {
    await removePartial(source);
    throw error;
  }
  await syncFolder(folder);
  return true;
}

async function removePartial(path: string): Promise<void> {
  await rm(path, { force: true }).catch(() => {});
}

async function writeSynced(path: string, bytes: Uint8Array): Promise<void> {
  const file = await openInFolder(path);
  try {
    await file.writeFile(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Opens a new file, making its folder. A delete may prune the folder in between: then once more. */
async function openInFolder(path: string): Promise<Awaited<ReturnType<typeof open>>> {
  const folder = dirname(path);
  for (let tries = 1; ; tries++) {
    const file = await undefinedOn(tries < 10 ? ["ENOENT"] : [], open(path, "wx"));
    if (file !== undefined) return file;
    const made = await mkdir(folder, { recursive: true });
    await undefinedOn(["ENOENT"], syncNewFolders(folder, made));
  }
}

async function removeIfOld(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined || Date.now() - found.mtimeMs < PARTIAL_AGE_MS) return;
  await rm(path, { force: true }).catch(() => {});
}
