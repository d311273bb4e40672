/**
 * The tests that every Cache implementation must pass. Each one's test file calls `cacheContract`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cache } from "./cache.ts";

/** `create` returns a new, empty cache with a capacity of at least 1 MiB. */
export function cacheContract(
  name: string,
  create: () => Promise<Cache & { close?(): unknown }>,
  options: { skip?: string | false } = {},
): void {
  const bytes = (text: string) => new TextEncoder().encode(text);

  function withCache(run: (cache: Cache) => Promise<void>) {
    return async () => {
      const cache = await create();
      try {
        await run(cache);
      } finally {
        await cache.close?.();
      }
    };
  }

  const skip = options.skip ?? false;

  test(
    `${name}: get() returns stored values in the order of the keys`,
    { skip },
    withCache(async (cache) => {
      await cache.put("a", bytes("one"));
      // The value includes CR LF, which ends a line in memcached's text protocol.
      await cache.put("b", Uint8Array.of(0, 13, 10, 255));
      await cache.put("c", new Uint8Array(0));
      const found = await cache.get(["c", "nobody", "b", "a", "a"]);
      assert.deepEqual(
        found.map((value) => value && [...value]),
        [[], undefined, [0, 13, 10, 255], [...bytes("one")], [...bytes("one")]],
      );
    }),
  );

  test(
    `${name}: put() replaces a value, and keys may contain any characters`,
    { skip },
    withCache(async (cache) => {
      const key = `fake:{app="x"} |= "ä b"\r\nget a:${"long ".repeat(100)}`;
      await cache.put(key, bytes("old"));
      await cache.put(key, bytes("new"));
      const [found, other] = await cache.get([key, `${key} `]);
      assert.deepEqual([found && [...found], other], [[...bytes("new")], undefined]);
    }),
  );

  test(
    `${name}: concurrent requests never receive another key's value`,
    { skip },
    withCache(async (cache) => {
      const keys = Array.from({ length: 50 }, (_, index) => `key ${index}`);
      await Promise.all(keys.map((key) => cache.put(key, bytes(key))));
      const found = await Promise.all(keys.map((key) => cache.get([key])));
      // A cache may lose entries, so misses are allowed as long as there is one hit.
      for (const [index, [value]] of found.entries()) {
        if (value !== undefined) assert.deepEqual([...value], [...bytes(keys[index]!)]);
      }
      assert.ok(found.some(([value]) => value !== undefined));
    }),
  );
}
