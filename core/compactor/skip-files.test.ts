/** The compactor gives chunks skip files that have none: those of the tables that it merges. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../bytes/search.ts";
import { portableCodecs } from "../compress/table.ts";
import { DAY_MS } from "../model/schema.ts";
import { makeSkipFile } from "../skip/make-file.ts";
import { ChunkStore } from "../store/chunks/chunks.ts";
import { SKIP_PREFIX } from "../store/skip-files.ts";
import { runPass } from "./pass.ts";
import { MissingSkipFiles } from "./skip-files.ts";
import { DAY_0, World } from "./testing/world.ts";

async function given() {
  const world = new World({ nowMs: DAY_0 + 2 * DAY_MS });
  const chunk = (tenant: string, day: number) => ({
    tenant,
    labels: { app: "x" },
    lines: [{ timeMs: DAY_0 + day * DAY_MS, line: `${tenant} ${day}` }],
  });
  await world.store([chunk("t", 0), chunk("u", 0), chunk("t", 1)]);
  let made = 0;
  const { objects } = world;
  const chunks = new ChunkStore({
    objects,
    form: "plain",
    makeSkipFile: (chunk) => {
      made++;
      return makeSkipFile(chunk, { codecs: portableCodecs, search: portableSearch });
    },
  });
  const sites = [{ store: objects, prefix: "index/", objects, chunks }];
  const keys = async () => (await Array.fromAsync(objects.list(SKIP_PREFIX))).length;
  return { world, chunk, keys, options: world.options({}, { sites }), made: () => made };
}

test("a pass makes them for the tables that it merges, each once", async () => {
  const { world, chunk, keys, options, made } = await given();
  const would = await runPass({ ...options, dryRun: true });
  assert.deepEqual([would.skipFiles.missing, would.skipFiles.made, await keys()], [3, 0, 0]);
  assert.equal((await runPass(options)).skipFiles.made, 3);
  assert.equal(await keys(), 3);
  await world.store([chunk("v", 1)]);
  assert.equal((await runPass(options)).skipFiles.made, 1);
  assert.equal((await runPass(options)).skipFiles.missing, 0);
  assert.equal(made(), 4);
});

test("what there is no time for waits for the next pass", async () => {
  const { options, keys } = await given();
  const skipFiles = new MissingSkipFiles();
  for (const day of [0, 1]) skipFiles.add(0, `index_${DAY_0 / DAY_MS + day}`);
  assert.equal((await skipFiles.make(options, options.clock.ticksMs())).made, 0);
  assert.equal(await keys(), 0);
  assert.equal((await skipFiles.make(options)).made, 3);
});

test("a store that has none gets none", async () => {
  const { world, keys } = await given();
  assert.equal((await runPass(world.options())).skipFiles.missing, 0);
  assert.equal(await keys(), 0);
});
