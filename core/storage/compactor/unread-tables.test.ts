/** Tests stores with index tables that a process with another schema_config has written. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import { rebuildIndex } from "../repair/rebuild.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { runPass, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";
import { adoptTables, findUnreadTables } from "./unread-tables.ts";

const TABLE = "index/index_19658/";

/** Stores two days, each with a delete request that is due. */
async function setUp() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 3 * DAY_MS });
  for (const day of [0, 1]) {
    const timeMs = DAY_0 + day * DAY_MS + HOUR_MS;
    const lines = ["kept", "secret"].map((line) => ({ timeMs, line }));
    await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
    await env.requestDelete({
      tenant: "t",
      id: `0000000${day}`,
      query: '{app="a"} |= "secret"',
      startMs: timeMs,
      endMs: timeMs + 1,
    });
  }
  await env.clock.advance(2 * DAY_MS);
  const copy = async (from: string, to: string) => {
    for (const key of await listKeys(env.objects, from))
      await env.objects.put(key.replace(from, to), (await env.objects.get(key))!);
  };
  const moveTable = async (folder: string) => {
    await copy(TABLE, folder);
    for (const key of await listKeys(env.objects, TABLE)) await env.objects.delete(key);
  };
  const statuses = async () => (await env.requests.list()).map(({ status }) => status);
  return { env, options: env.passOptions(), copy, moveTable, statuses };
}

for (const folder of [
  "index/old_19658/",
  "tsdb/index_19658/",
  "index/v2/x/index_19658/",
  "a/b/index_19658/",
]) {
  test(`${folder} holds back the deletes of its day until a rebuild`, async () => {
    const { env, options, moveTable, statuses } = await setUp();
    await moveTable(folder);
    const { retention } = await runPass(options);
    assert.deepEqual(await statuses(), ["received", "processed"]);
    assert.deepEqual(
      retention!.failures.map(({ table }) => table),
      [folder],
    );

    const unread = await findUnreadTables(options);
    const { codecs, clock, schema, locations } = options;
    await rebuildIndex({
      store: env.objects,
      codecs,
      clock,
      schema,
      indexPrefix: "index/",
      tablePrefix: "index_",
      owns: locations[0]!.readsTable!,
      replace: false,
      onFinding: () => {},
    });
    await adoptTables(unread);
    assert.deepEqual(await findUnreadTables(options), []);
    await runPass(options);
    assert.deepEqual(await statuses(), ["processed", "processed"]);
    assert.deepEqual(
      (await env.indexedLines()).map((line) => line.slice(-4)),
      ["kept", "kept"],
    );
    assert.deepEqual(await listKeys(env.objects, folder), []);
    assert.equal((await listKeys(env.objects, `lokits/retired-index/${folder}`)).length, 1);
  });
}

test("a rebuild with the wrong configuration costs no table of the right one", async () => {
  const { env, options } = await setUp();
  const unread = await findUnreadTables({
    ...options,
    locations: [{ ...options.locations[0]!, prefix: "tsdb/" }],
  });
  assert.equal(unread.length, 2);
  await adoptTables(unread);
  await runPass(options);
  assert.equal((await env.indexedLines()).length, 2);
});

test("a replacement in an unread table is no evidence, and its request waits", async () => {
  const { env, options, moveTable, statuses } = await setUp();
  const [original] = await env.chunkKeys();
  await runPass({ ...options, sweepSettings: { delayMs: HOUR_MS, workers: 1 } });
  await moveTable("index/old_19658/");
  assert.match((await runSweep(options)).failures[0]!.key, /old_19658/);
  assert.ok((await env.chunkKeys()).includes(original!));
  assert.deepEqual(await statuses(), ["received", "processed"]);
});

test("another installation's index holds back nothing", async () => {
  const { options, copy } = await setUp();
  await copy("index/", "other/index/");
  assert.equal((await findUnreadTables(options)).length, 2);
  assert.deepEqual(await findUnreadTables({ ...options, ignoresOrphans: true }), []);
  await copy("t/", "other/t/");
  assert.deepEqual(await findUnreadTables(options), []);
});
