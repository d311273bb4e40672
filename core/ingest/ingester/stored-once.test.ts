/** Tests that a restart does not replay indexed chunks, so statistics count them once. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const START = 1_700_000_000_000_000_000n;

interface Deps {
  readonly disk: SimDisk;
  readonly objects: MemoryObjectStore;
  readonly clock: SimClock;
}

async function boot({ disk, objects, clock }: Deps) {
  const schema = SIM_SCHEMA;
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const sharedDeps = { schema, limits, codecs: portableCodecs, clock, logger: NOOP_LOGGER };
  const bucket = new Bucket({
    ...sharedDeps,
    objects,
    form: "plain",
    indexPrefix: "index/",
    uploader: `u-${clock.now()}`,
  });
  const ingester = new Ingester({ ...sharedDeps, settings: DEFAULT_INGESTER, meter: NOOP_METER });
  const lifecycle = new IngesterLifecycle(ingester, bucket, disk);
  await lifecycle.start();
  return { ingester, lifecycle, sources: [new IngesterSource(ingester), bucket.source] };
}

type Server = Awaited<ReturnType<typeof boot>>;

async function push({ ingester }: Server, second: number): Promise<void> {
  const labels = createLabels({ app: "x" });
  const text = utf8("a line");
  const rows = {
    rows: 1,
    times: BigInt64Array.of(START + BigInt(second) * 1_000_000_000n),
    text,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(text.length),
  };
  await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
}

async function countVolume({ sources }: Server): Promise<{ entries: number; chunks: number }> {
  let entries = 0;
  let chunks = 0;
  const select = { tenant: SINGLE_TENANT, matchers: [], from: START, through: START + 10n ** 13n };
  for (const source of sources) {
    for (const volume of await source.volume(select)) {
      entries += volume.entries;
      chunks += volume.chunks;
    }
  }
  return { entries, chunks };
}

async function assertStableAcrossCrash(run: (deps: Deps) => Promise<Server>): Promise<void> {
  const deps = {
    disk: new SimDisk({ seed: 1 }),
    objects: new MemoryObjectStore(),
    clock: new SimClock(START),
  };
  const before = await run(deps);
  const expected = await countVolume(before);
  deps.disk.crash("process");
  await deps.clock.advance(1);
  const after = await boot(deps);
  assert.deepEqual(await countVolume(after), expected);
  // Another flush must not store the chunks a second time.
  await after.lifecycle.flusher.sweep({ force: true });
  assert.deepEqual(await countVolume(after), expected);
}

test("entries count once after a manual flush and a crash", async () => {
  await assertStableAcrossCrash(async (deps) => {
    const server = await boot(deps);
    await push(server, 1);
    await server.lifecycle.flusher.sweep({ force: true });
    assert.deepEqual(await countVolume(server), { entries: 1, chunks: 1 });
    return server;
  });
});

test("entries count once after a manual flush, more pushes and a crash", async () => {
  await assertStableAcrossCrash(async (deps) => {
    const server = await boot(deps);
    await push(server, 1);
    await server.lifecycle.flusher.sweep({ force: true });
    await push(server, 2);
    await push(server, 3);
    assert.deepEqual(await countVolume(server), { entries: 3, chunks: 2 });
    return server;
  });
});

test("entries count once after an idle flush, an index upload and a crash", async () => {
  await assertStableAcrossCrash(async (deps) => {
    const server = await boot(deps);
    await push(server, 1);
    await deps.clock.advance(DEFAULT_INGESTER.chunkIdlePeriodMs + 60_000);
    // Sweeps are serialized, so this waits for the running one.
    await server.lifecycle.flusher.sweep();
    const index = await Array.fromAsync(deps.objects.list("index/"));
    assert.equal(index.length, 1);
    assert.deepEqual(await countVolume(server), { entries: 1, chunks: 1 });
    return server;
  });
});

test("entries count once after a shutdown that uploaded the index", async () => {
  await assertStableAcrossCrash(async (deps) => {
    const server = await boot(deps);
    await push(server, 1);
    await deps.clock.advance(DEFAULT_INGESTER.chunkIdlePeriodMs + 60_000);
    await server.lifecycle.flusher.sweep();
    await push(server, 2_000);
    await server.lifecycle.stop({ flush: false });
    assert.deepEqual(await countVolume(server), { entries: 2, chunks: 2 });
    return server;
  });
});

for (const kind of ["replayed", "late"])
  test(`a ${kind} chunk is stored again if the compactor deletes it before it is indexed`, async () => {
    const deps = {
      disk: new SimDisk({ seed: 1 }),
      objects: new MemoryObjectStore(),
      // Another replica may have stored the late chunk three hours ago.
      clock: new SimClock(kind === "late" ? START + 3n * 3600n * 1_000_000_000n : START),
    };
    let server = await boot(deps);
    await push(server, 1);
    if (kind === "replayed") {
      deps.disk.crash("process");
      server = await boot(deps);
    }
    const { objects } = deps;
    const put = objects.put.bind(objects);
    let sweptKeys: string[] = [];
    objects.put = async (key, ...rest) => {
      // The sweep runs just before the first index file arrives.
      if (key.startsWith("index/") && sweptKeys.length === 0) {
        sweptKeys = await listKeys(objects, `${SINGLE_TENANT}/`);
        for (const sweptKey of sweptKeys) await objects.delete(sweptKey);
      }
      return await put(key, ...rest);
    };
    await server.lifecycle.flusher.sweep({ force: true });
    assert.equal(sweptKeys.length, 1);
    assert.deepEqual(await listKeys(objects, `${SINGLE_TENANT}/`), sweptKeys);
    assert.deepEqual(await countVolume(server), { entries: 1, chunks: 1 });
  });

test("a replayed chunk that the compactor has deleted is stored again before an index lists it", async () => {
  const objects = new MemoryObjectStore();
  const deps = { disk: new SimDisk({ seed: 1 }), objects, clock: new SimClock(START) };
  await push(await boot(deps), 1);
  deps.disk.crash("process");
  const { flusher } = (await boot(deps)).lifecycle;
  const listChunks = () => listKeys(objects, `${SINGLE_TENANT}/`);
  const put = objects.put.bind(objects);
  let isSwept = false;
  const chunksAtIndexUpload: number[] = [];
  objects.put = async (key, ...rest) => {
    if (key.startsWith("index/")) chunksAtIndexUpload.push((await listChunks()).length);
    const result = await put(key, ...rest);
    if (key.startsWith(`${SINGLE_TENANT}/`) && !isSwept) {
      isSwept = true;
      await objects.delete(key);
    }
    return result;
  };
  await flusher.sweep({ force: true });
  assert.deepEqual(chunksAtIndexUpload, [1]);
});
