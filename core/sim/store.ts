/**
 * An in-memory object store with fault injection, for tests and for a server without persistence.
 */
import { compareText } from "../lib/bytes/text.ts";
import { Unavailable } from "../model/errors.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../ports/object-store.ts";
import { type Fault, Faults, faultError } from "./faults.ts";

interface StoredObject {
  readonly bytes: Uint8Array;
  readonly modifiedMs: number | undefined;
}

export class MemoryObjectStore implements ObjectStore {
  readonly #objects = new Map<string, StoredObject>();
  /** The sorted keys, computed on demand. */
  #keys: readonly string[] | undefined;
  /** The injected faults. Tests may add more while the store is in use. */
  readonly faults: Faults;
  readonly #nowMs: (() => number) | undefined;
  #stopped = false;

  /** With `nowMs`, objects have a modification time. */
  constructor(options: { faults?: Faults; nowMs?: () => number } = {}) {
    this.faults = options.faults ?? new Faults();
    this.#nowMs = options.nowMs;
  }

  /** Makes the store work again after a fault with `stop`. */
  restart(): void {
    this.#stopped = false;
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    options.signal?.throwIfAborted();
    this.#throwIfFault("get", key);
    const stored = this.#objects.get(key);
    if (stored === undefined) return undefined;
    const { offset, size } = options.range ?? { offset: 0, size: stored.bytes.length };
    return stored.bytes.slice(offset, offset + size);
  }

  /**
   * An injected fault normally leaves the object unchanged. With `writtenFraction: 1`, the object
   * is written and the call still fails, as if the response were lost.
   */
  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const fault = this.#matchFault("put", key);
    if (fault !== undefined && fault.writtenFraction !== 1) throw faultError(fault, "put", key);
    if (options.ifAbsent && this.#objects.has(key)) return false;
    if (!this.#objects.has(key)) this.#keys = undefined;
    this.#objects.set(key, { bytes: bytes.slice(), modifiedMs: this.#nowMs?.() });
    if (fault !== undefined) throw faultError(fault, "put", key);
    return true;
  }

  async *list(prefix: string, options: ListOptions = {}): AsyncGenerator<ObjectInfo> {
    options.signal?.throwIfAborted();
    this.#throwIfFault("list", prefix);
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
    this.#throwIfFault("folders", prefix);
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
    this.#throwIfFault("delete", key);
    if (this.#objects.delete(key)) this.#keys = undefined;
  }

  #throwIfFault(op: string, key: string): void {
    const fault = this.#matchFault(op, key);
    if (fault !== undefined) throw faultError(fault, op, key);
  }

  #matchFault(op: string, key: string): Fault | undefined {
    if (this.#stopped) throw new Unavailable(`stopped: ${op} ${key}`);
    const fault = this.faults.match(op, key);
    this.#stopped ||= fault?.stop === true;
    return fault;
  }
}

function toObjectInfo(key: string, { bytes, modifiedMs }: StoredObject): ObjectInfo {
  const info = { key, size: bytes.length };
  return modifiedMs === undefined ? info : { ...info, modifiedMs };
}
