/** Tests inferring a bucket's schema periods from its index tables and chunk keys. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  cloneStore,
  DAY,
  openTestBucket,
  smallBucket,
} from "../../../../fixtures/repair/small-bucket.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { discoverSchema, NEW_SCHEMA } from "./discover-schema.ts";

/** Returns `[first day, schema version, table prefix]` for each inferred period. */
async function discover(objects: ObjectStore, form: "filesystem" | "plain" = "plain") {
  const schema = await discoverSchema(openTestBucket(objects, { form }));
  return schema.map(({ fromMs, schema, indexPrefix }) => [fromMs / DAY_MS, schema, indexPrefix]);
}

test("discoverSchema() tells v11, v12 and v13 apart in either form of the keys", async () => {
  for (const schema of ["v11", "v12", "v13"] as const) {
    for (const form of ["filesystem", "plain"] as const) {
      const { objects } = await smallBucket({ schema, form });
      assert.deepEqual(await discover(objects, form), [[0, schema, "index_"]], `${schema} ${form}`);
    }
  }
});

test("discoverSchema() finds where the schema or the prefix changes", async () => {
  const mergedStore = await cloneStore((await smallBucket({ schema: "v12" })).objects);
  const v13Store = (await smallBucket({ schema: "v13" })).objects;
  for await (const { key } of mergedStore.list(`index/index_${DAY + 1}/`))
    await mergedStore.delete(key);
  // Add ten more days with the old schema, then ten with the new one.
  const copyTable = async (from: ObjectStore, table: string, to: string) => {
    for await (const { key } of from.list(`index/${table}/`))
      await mergedStore.put(key.replace(table, to), (await from.get(key))!);
  };
  for (let day = 1; day <= 10; day++)
    await copyTable(mergedStore, `index_${DAY}`, `index_${DAY + day}`);
  for (let day = 11; day <= 20; day++)
    await copyTable(v13Store, `index_${DAY + 1}`, `loki_index_${DAY + day}`);
  assert.deepEqual(await discover(mergedStore), [
    [0, "v12", "index_"],
    [DAY + 11, "v13", "loki_index_"],
  ]);
});

test("discoverSchema() skips unreadable tables and gives an empty bucket the newest schema", async () => {
  const { objects } = await smallBucket({ schema: "v12" });
  for await (const { key } of objects.list(`index/index_${DAY}/`))
    await objects.put(key, new Uint8Array(9));
  assert.deepEqual(await discover(objects), [[0, "v12", "index_"]]);
  const { indexPrefix } = NEW_SCHEMA[0]!;
  for await (const { key } of objects.list("")) await objects.delete(key);
  assert.deepEqual(await discover(objects), [[0, "v13", indexPrefix]]);
});

test("discoverSchema() finds a change although the newest tables are unreadable", async () => {
  const file = readFileSync(new URL("../../../../fixtures/boltdb/v11.gz", import.meta.url));
  const objects = new MemoryObjectStore();
  const putTable = (table: string, bytes: Uint8Array) =>
    objects.put(`index/${table}/ingester-1698600000000000000-1698600000.gz`, bytes);
  for (const table of ["old_2807", "new_2808"]) await putTable(table, file);
  for (const table of ["new_2809", "new_2810"]) await putTable(table, new Uint8Array(9));
  assert.deepEqual(await discover(objects), [
    [0, "v11", "old_"],
    [7 * 2808, "v11", "new_"],
  ]);
});

test("discoverSchema() starts a period of weekly tables on the first day of its week", async () => {
  const file = readFileSync(new URL("../../../../fixtures/boltdb/v11.gz", import.meta.url));
  const objects = new MemoryObjectStore();
  for (const table of ["old_2807", "new_2808"])
    await objects.put(`index/${table}/ingester-1698600000000000000-1698600000.gz`, file);
  assert.deepEqual(await discover(objects), [
    [0, "v11", "old_"],
    [7 * 2808, "v11", "new_"],
  ]);
});
