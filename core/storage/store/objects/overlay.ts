/** Shows a store together with further objects, without writing those to it. */
import { compareText } from "../../../lib/bytes/text.ts";
import type { ObjectInfo, ObjectStore } from "../../../ports/object-store.ts";
import { overrideStore } from "./override.ts";

/** An object of `extra` hides the store's object with the same key. `extra` must be small to list. */
export function overlayStore(store: ObjectStore, extra: ObjectStore): ObjectStore {
  return overrideStore(store, {
    get: async (key, options) => (await extra.get(key, options)) ?? (await store.get(key, options)),
    async *list(prefix, options) {
      const added: ObjectInfo[] = [];
      for await (const info of extra.list(prefix, options)) added.push(info);
      let next = 0;
      for await (const info of store.list(prefix, options)) {
        while (next < added.length && compareText(added[next]!.key, info.key) < 0)
          yield added[next++]!;
        if (added[next]?.key !== info.key) yield info;
      }
      yield* added.slice(next);
    },
    async folders(prefix, options) {
      const both = [await store.folders(prefix, options), await extra.folders(prefix, options)];
      const objects = new Map(
        both.flatMap(({ objects }) => objects).map((info) => [info.key, info]),
      );
      return {
        folders: [...new Set(both.flatMap(({ folders }) => folders))].sort(compareText),
        objects: [...objects.values()].sort((a, b) => compareText(a.key, b.key)),
      };
    },
  });
}
