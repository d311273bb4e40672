/** An object store in memory, for a server without persistence. */

import {
  type CallOptions,
  type Folders,
  type GetOptions,
  type ListOptions,
  type ObjectBytes,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  readWhole,
} from "../../ports/object-store.ts";
import { compareText } from "../bytes/text.ts";

interface StoredObject {
  readonly bytes: Uint8Array;
  readonly modifiedMs: number | undefined;
}

export class VolatileObjectStore implements ObjectStore {
  readonly #objects = new Map<string, StoredObject>();
  /** The sorted keys, computed on demand. */
  #keys: readonly string[] | undefined;
  readonly #nowMs: (() => number) | undefined;

  /** With `nowMs`, objects have a modification time. */
  constructor(nowMs?: () => number) {
    this.#nowMs = nowMs;
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    options.signal?.throwIfAborted();
    this.intercept?.("get", key);
    const stored = this.#objects.get(key);
    if (stored === undefined) return undefined;
    const { offset, size } = options.range ?? { offset: 0, size: stored.bytes.length };
    return stored.bytes.slice(offset, offset + size);
  }

  async put(key: string, bytes: ObjectBytes, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const errorAfterWrite = this.intercept?.("put", key);
    if (options.ifAbsent && this.#objects.has(key)) return false;
    if (!this.#objects.has(key)) this.#keys = undefined;
    this.#objects.set(key, { bytes: readWhole(bytes).slice(), modifiedMs: this.#nowMs?.() });
    if (errorAfterWrite !== undefined) throw errorAfterWrite;
    return true;
  }

  async *list(prefix: string, options: ListOptions = {}): AsyncGenerator<ObjectInfo> {
    options.signal?.throwIfAborted();
    this.intercept?.("list", prefix);
    const keys = (this.#keys ??= [...this.#objects.keys()].sort(compareText));
    for (const key of keys) {
      options.signal?.throwIfAborted();
      if (!key.startsWith(prefix)) continue;
      if (options.startAfter !== undefined && compareText(key, options.startAfter) <= 0) continue;
      const stored = this.#objects.get(key);
      // The object may have been deleted since the listing began.
      if (stored !== undefined) yield toObjectInfo(key, stored);
    }
  }

  async folders(prefix: string, options?: CallOptions): Promise<Folders> {
    options?.signal?.throwIfAborted();
    this.intercept?.("folders", prefix);
    const folders = new Set<string>();
    const objects: ObjectInfo[] = [];
    for (const key of [...this.#objects.keys()].sort(compareText)) {
      if (!key.startsWith(prefix)) continue;
      const slash = key.indexOf("/", prefix.length);
      if (slash >= 0) folders.add(key.slice(prefix.length, slash));
      else objects.push(toObjectInfo(key, this.#objects.get(key)!));
    }
    return { folders: [...folders], objects };
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    options?.signal?.throwIfAborted();
    this.intercept?.("delete", key);
    if (this.#objects.delete(key)) this.#keys = undefined;
  }

  /** Lets a subclass fail a request. An error that it returns is thrown after a put took effect. */
  protected intercept?(operation: string, key: string): Error | undefined;
}

function toObjectInfo(key: string, { bytes, modifiedMs }: StoredObject): ObjectInfo {
  const info = { key, size: bytes.length };
  return modifiedMs === undefined ? info : { ...info, modifiedMs };
}
