/**
 * Applies a bucket's prefix and `chunk_delimiter`. Objects are written under Loki's names, in which
 * the delimiter replaces the colons. Up to stored format 3, names below a prefix kept the colons,
 * so reads, listings and deletes also cover those "legacy" names.
 */

import { compareText } from "../../../lib/bytes/text.ts";
import type { ObjectInfo, ObjectStore } from "../../../ports/object-store.ts";
import { mergeListings } from "../../objstore/bucket-sharding.ts";
import { ChunkNames } from "../../objstore/chunk-names.ts";
import { prefixedStore } from "./prefixed.ts";
import { objectExists } from "./visibility.ts";

/**
 * Returns a store whose callers use ordinary chunk keys, with colons and without the prefix,
 * whatever the objects are named in `bucket`. `prefix` is "" or ends in "/".
 */
export function bucketView(bucket: ObjectStore, prefix: string, delimiter = ":"): ObjectStore {
  const legacy = prefixedStore(bucket, prefix);
  if (delimiter === ":") return legacy;
  const renamedPrefix = prefix.split(":").join(delimiter);
  const current = renamedPrefix === prefix ? legacy : prefixedStore(bucket, renamedPrefix);
  const stores = [...new Set([current, legacy])];
  const names = new ChunkNames(delimiter);
  const isRenamed = (key: string) => current !== legacy || names.toStoredName(key) !== key;
  /** Restores the colons in the keys, then sorts and deduplicates them. */
  const restore = (objects: readonly ObjectInfo[]) =>
    objects
      .map((info) => ({ ...info, key: names.toKey(info.key) }))
      .sort((a, b) => compareText(a.key, b.key))
      .filter(({ key }, index, all) => key !== all[index - 1]?.key);

  return {
    async get(key, options = {}) {
      const name = names.toStoredName(key);
      if (!isRenamed(key)) return await current.get(name, options);
      // The `named` option retries a read that finds nothing. Try both names without it first, so
      // that reading a legacy chunk is not delayed.
      const withoutRetries = { ...options, named: false };
      const bytes =
        (await current.get(name, withoutRetries)) ?? (await legacy.get(key, withoutRetries));
      return bytes ?? (options.named ? await current.get(name, options) : undefined);
    },

    async put(key, bytes, options = {}) {
      if (options.ifAbsent && isRenamed(key) && (await objectExists(legacy, key, options)))
        return false;
      return await current.put(names.toStoredName(key), bytes, options);
    },

    async delete(key, options) {
      if (isRenamed(key)) await legacy.delete(key, options);
      await current.delete(names.toStoredName(key), options);
    },

    async *list(prefix, { startAfter = "", ...options } = {}) {
      const listOptions = { ...options, startAfter: streamPrefix(startAfter) };
      const listings = stores.map(async function* (store) {
        // The two forms of a name differ from the first colon on, so list by the part before it.
        yield* store.list(prefix.split(":")[0]!, listOptions);
      });
      const isWanted = ({ key }: ObjectInfo) =>
        key.startsWith(prefix) && compareText(key, startAfter) > 0;
      let group: ObjectInfo[] = [];
      for await (const info of mergeListings(listings)) {
        if (group.length > 0 && streamPrefix(info.key) !== streamPrefix(group[0]!.key)) {
          yield* restore(group).filter(isWanted);
          group = [];
        }
        group.push(info);
      }
      yield* restore(group).filter(isWanted);
    },

    async folders(prefix, options) {
      const found = await Promise.all(stores.map((store) => store.folders(prefix, options)));
      return {
        folders: [...new Set(found.flatMap(({ folders }) => folders))].sort(compareText),
        objects: restore(found.flatMap(({ objects }) => objects)),
      };
    },
  };
}

/**
 * Matches the tenant and the first digits of the fingerprint. Replacing colons changes the sort
 * order only among keys that share this prefix, so listings are re-sorted in those groups.
 */
const STREAM_PREFIX_PATTERN = /^[^/]+\/[0-9a-f]{4}/;

function streamPrefix(key: string): string {
  return STREAM_PREFIX_PATTERN.exec(key)?.[0] ?? key;
}
