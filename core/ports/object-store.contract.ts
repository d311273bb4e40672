/** The tests that every ObjectStore (S3, a local folder, memory and so on) must pass. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import type { ListOptions, ObjectStore } from "./object-store.ts";

/** `create` returns a new, empty store each time. */
export function objectStoreContract(name: string, create: () => Promise<ObjectStore>): void {
  const bytes = (text: string) => new TextEncoder().encode(text);

  /** Creates a store in which each object contains its own key. */
  async function createStore(...initialKeys: string[]): Promise<ObjectStore> {
    const store = await create();
    for (const key of initialKeys) await store.put(key, bytes(key));
    return store;
  }

  async function readText(store: ObjectStore, key: string, offset?: number, size?: number) {
    const range = offset === undefined || size === undefined ? {} : { range: { offset, size } };
    const found = await store.get(key, range);
    return found === undefined ? undefined : new TextDecoder().decode(found);
  }

  async function listKeys(store: ObjectStore, prefix: string, options?: ListOptions) {
    const found: string[] = [];
    for await (const { key } of store.list(prefix, options)) found.push(key);
    return found;
  }

  test(`${name}: get() returns what put() wrote, and undefined for a missing key`, async () => {
    const store = await createStore("a/b/c", "d");
    assert.equal(await readText(store, "a/b/c"), "a/b/c");
    assert.equal(await readText(store, "d"), "d");
    assert.equal(await readText(store, "a/b"), undefined);
    assert.equal(await readText(store, "a/b/c/d"), undefined);
    assert.equal(await readText(store, "nothing"), undefined);
  });

  test(`${name}: put() replaces an object with longer, shorter or empty content`, async () => {
    const store = await createStore("key");
    for (const value of ["longer than before", "short", ""]) {
      assert.equal(await store.put("key", bytes(value)), true);
      assert.equal(await readText(store, "key"), value);
    }
  });

  test(`${name}: put() stores bytes that it must read in ranges`, async () => {
    const store = await create();
    // The larger size takes two parts in a multipart upload.
    for (const length of [5, (8 << 20) + 5]) {
      const content = new Uint8Array(length);
      for (let index = 0; index < length; index += 1001) content[index] = 1 + (index % 251);
      await store.put("key", { length, subarray: (start, end) => content.slice(start, end) });
      assert.ok(Buffer.from(content).equals((await store.get("key"))!));
    }
  });

  test(`${name}: put() with ifAbsent does not overwrite an existing object`, async () => {
    const store = await createStore();
    assert.equal(await store.put("a/key", bytes("first"), { ifAbsent: true }), true);
    assert.equal(await store.put("a/key", bytes("second"), { ifAbsent: true }), false);
    assert.equal(await readText(store, "a/key"), "first");
    assert.deepEqual(await listKeys(store, ""), ["a/key"]);
  });

  test(`${name}: exactly one of several concurrent ifAbsent puts succeeds`, async () => {
    const store = await createStore();
    const names = Array.from({ length: 8 }, (_, index) => `writer ${index}`);
    const won = await Promise.all(
      names.map((value) => store.put("lock", bytes(value), { ifAbsent: true })),
    );
    assert.equal(won.filter(Boolean).length, 1);
    assert.equal(await readText(store, "lock"), names[won.indexOf(true)]);
  });

  test(`${name}: the store shares no buffers with its callers`, async () => {
    const store = await createStore();
    const written = bytes("before");
    await store.put("key", written);
    written.fill(0);
    (await store.get("key"))?.fill(0);
    assert.equal(await readText(store, "key"), "before");
  });

  test(`${name}: get() truncates a range at the end of the object`, async () => {
    const store = await createStore("0123456789");
    assert.equal(await readText(store, "0123456789", 2, 3), "234");
    assert.equal(await readText(store, "0123456789", 8, 100), "89");
    assert.equal(await readText(store, "0123456789", 0, 0), "");
    assert.equal(await readText(store, "0123456789", 10, 5), "");
    assert.equal(await readText(store, "0123456789", 50, 5), "");
    assert.equal(await readText(store, "other", 0, 5), undefined);
  });

  test(`${name}: keys may contain the special characters of Loki's keys`, async () => {
    const key = "fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54";
    const unusualKey = "it's (a) tenant!/ü b+c=d&e%20f#g?h";
    const store = await createStore(key, unusualKey);
    assert.deepEqual(await listKeys(store, ""), [key, unusualKey]);
    assert.equal(await readText(store, unusualKey), unusualKey);
  });

  test(`${name}: list() gives the keys that start with a prefix, in byte order`, async () => {
    // "/" sorts between "." and "0", so folders and files with similar names interleave.
    const sorted = ["a-b", "a.b", "a/b.c", "a/b/c", "a0", "b/a", "é", "😀"];
    const store = await createStore(...sorted.toReversed());
    assert.deepEqual(await listKeys(store, ""), sorted);
    assert.deepEqual(await listKeys(store, "a"), ["a-b", "a.b", "a/b.c", "a/b/c", "a0"]);
    assert.deepEqual(await listKeys(store, "a/"), ["a/b.c", "a/b/c"]);
    assert.deepEqual(await listKeys(store, "a/b"), ["a/b.c", "a/b/c"]);
    assert.deepEqual(await listKeys(store, "a/b/c"), ["a/b/c"]);
    assert.deepEqual(await listKeys(store, "a/b/c/d"), []);
    assert.deepEqual(await listKeys(store, "nothing/here/"), []);
  });

  test(`${name}: list() resumes after a key, whether or not it exists`, async () => {
    const all = ["a/1", "a/2", "a/3/x", "a/3/y", "b/1"];
    const store = await createStore(...all);
    for (const startAfter of ["", ...all, "a", "a/", "a/2x", "a/3", "a/3/", "a/3/xx", "z"]) {
      const expected = all.filter((key) => key > startAfter);
      assert.deepEqual(await listKeys(store, "", { startAfter }), expected, `after ${startAfter}`);
    }
  });

  test(`${name}: list() gives all of many objects, with their sizes`, async () => {
    const store = await createStore();
    const names = Array.from({ length: 200 }, (_, index) => `f/${String(index).padStart(3, "0")}`);
    await Promise.all(names.map((key, size) => store.put(key, new Uint8Array(size))));
    const found: [string, number][] = [];
    for await (const { key, size } of store.list("f/")) found.push([key, size]);
    assert.deepEqual(
      found,
      names.map((key, size) => [key, size]),
    );
  });

  test(`${name}: folders() separates folders from objects`, async () => {
    const store = await createStore(
      "index/t_1/a",
      "index/t_1/fake/b",
      "index/t_2/c",
      "index/d",
      "other",
    );
    const listFolder = async (prefix: string) => {
      const { folders, objects } = await store.folders(prefix);
      return { folders, objects: objects.map(({ key, size }) => `${key} ${size}`) };
    };
    // Each object contains its own key, so its size is the length of the key.
    assert.deepEqual(await listFolder(""), { folders: ["index"], objects: ["other 5"] });
    assert.deepEqual(await listFolder("index/"), {
      folders: ["t_1", "t_2"],
      objects: ["index/d 7"],
    });
    assert.deepEqual(await listFolder("index/t_1/"), {
      folders: ["fake"],
      objects: ["index/t_1/a 11"],
    });
    assert.deepEqual(await listFolder("nothing/"), { folders: [], objects: [] });
  });

  test(`${name}: folders() lists a folder that has only subfolders, like a compacted table`, async () => {
    const store = await createStore("index/t_1/fake/a", "index/t_2/b");
    assert.deepEqual((await store.folders("index/")).folders, ["t_1", "t_2"]);
    assert.deepEqual((await store.folders("")).folders, ["index"]);
  });

  test(`${name}: delete() removes only its object, and ignores a missing one`, async () => {
    const store = await createStore("a/b/c", "a/b/d", "a/e");
    await store.delete("a/b/c");
    await store.delete("a/b/c");
    await store.delete("x/y");
    assert.equal(await readText(store, "a/b/c"), undefined);
    assert.deepEqual(await listKeys(store, ""), ["a/b/d", "a/e"]);
    await store.delete("a/b/d");
    assert.deepEqual((await store.folders("a/")).folders, []);
    await store.put("a/b", bytes("an object where a folder was"));
    assert.deepEqual(await listKeys(store, ""), ["a/b", "a/e"]);
  });

  test(`${name}: concurrent puts and deletes in one folder all take effect`, async () => {
    const store = await createStore();
    const names = Array.from({ length: 30 }, (_, index) => `deep/er/${index % 3}/key${index}`);
    for (let round = 0; round < 3; round++) {
      await Promise.all(
        names.map(async (key) => {
          await store.put(key, bytes(key));
          await store.delete(key);
        }),
      );
      assert.deepEqual(await listKeys(store, ""), []);
    }
  });

  test(`${name}: an aborted signal ends an operation before it starts`, async () => {
    const store = await createStore("key");
    const signal = AbortSignal.abort(new Error("enough"));
    await assert.rejects(store.get("key", { signal }), /enough/);
    await assert.rejects(store.put("key", bytes("x"), { signal }), /enough/);
    await assert.rejects(store.delete("key", { signal }), /enough/);
    await assert.rejects(store.folders("", { signal }), /enough/);
    await assert.rejects(Array.fromAsync(store.list("", { signal })), /enough/);
    assert.equal(await readText(store, "key"), "key");
  });
}
