/**
 * Applies a bucket's prefix and `chunk_delimiter`. Objects are written under Loki's names, in which the delimiter
 * replaces the colons. Earlier releases kept the colons below a prefix, so reads, listings and deletes cover both.
 */
import { compareText } from "../../bytes/text.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import { merge } from "../../remote/bucket-of.ts";
import { ChunkNames } from "../../remote/chunk-names.ts";
import { PrefixedStore } from "./prefixed.ts";

/** `prefix` is "" or ends in "/". */
export function bucketView(bucket: ObjectStore, prefix: string, delimiter = ":"): ObjectStore {
  const below = (folder: string) => (folder === "" ? bucket : new PrefixedStore(bucket, folder));
  const legacy = below(prefix);
  if (delimiter === ":") return legacy;
  const current = prefix.includes(":") ? below(prefix.split(":").join(delimiter)) : legacy;
  return new DelimitedStore(current, legacy, new ChunkNames(delimiter));
}

/** Tenant and start of the fingerprint. Renaming changes the order only among keys that share it. */
const STREAM = /^[^/]+\/[0-9a-f]{4}/;

function streamPrefix(key: string): string {
  return STREAM.exec(key)?.[0] ?? key;
}

class DelimitedStore implements ObjectStore {
  readonly #current: ObjectStore;
  /** The same store, unless the prefix has a colon. */
  readonly #legacy: ObjectStore;
  readonly #stores: readonly ObjectStore[];
  readonly #names: ChunkNames;

  constructor(current: ObjectStore, legacy: ObjectStore, names: ChunkNames) {
    this.#current = current;
    this.#legacy = legacy;
    this.#stores = [...new Set([current, legacy])];
    this.#names = names;
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    const name = this.#names.stored(key);
    if (!this.#isRenamed(key)) return await this.#current.get(name, options);
    // Waiting for a lagging store comes last, or each legacy chunk would pay for it.
    const once = { ...options, named: false };
    const bytes = (await this.#current.get(name, once)) ?? (await this.#legacy.get(key, once));
    return bytes ?? (options.named ? await this.#current.get(name, options) : undefined);
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<boolean> {
    if (options.ifAbsent && this.#isRenamed(key)) {
      const probe = { ...options, range: { offset: 0, size: 0 } };
      if ((await this.#legacy.get(key, probe)) !== undefined) return false;
    }
    return await this.#current.put(this.#names.stored(key), bytes, options);
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    if (this.#isRenamed(key)) await this.#legacy.delete(key, options);
    await this.#current.delete(this.#names.stored(key), options);
  }

  async *list(
    prefix: string,
    { startAfter = "", ...options }: ListOptions = {},
  ): AsyncGenerator<ObjectInfo> {
    const wider = { ...options, startAfter: streamPrefix(startAfter) };
    const listings = this.#stores.map(async function* (store) {
      yield* store.list(prefix.split(":")[0]!, wider);
    });
    const isWanted = ({ key }: ObjectInfo) =>
      key.startsWith(prefix) && compareText(key, startAfter) > 0;
    let group: ObjectInfo[] = [];
    for await (const info of merge(listings)) {
      if (group.length > 0 && streamPrefix(info.key) !== streamPrefix(group[0]!.key)) {
        yield* this.#restore(group).filter(isWanted);
        group = [];
      }
      group.push(info);
    }
    yield* this.#restore(group).filter(isWanted);
  }

  async folders(prefix: string, options?: CallOptions): Promise<Folders> {
    const found = await Promise.all(this.#stores.map((store) => store.folders(prefix, options)));
    return {
      folders: [...new Set(found.flatMap(({ folders }) => folders))].sort(compareText),
      objects: this.#restore(found.flatMap(({ objects }) => objects)),
    };
  }

  #isRenamed(key: string): boolean {
    return this.#current !== this.#legacy || this.#names.stored(key) !== key;
  }

  /** With their colons, in key order, each once. */
  #restore(objects: readonly ObjectInfo[]): ObjectInfo[] {
    return objects
      .map((info) => ({ ...info, key: this.#names.key(info.key) }))
      .sort((a, b) => compareText(a.key, b.key))
      .filter(({ key }, index, all) => key !== all[index - 1]?.key);
  }
}
