/** Tests each condition under which a replica drops its copy of a line, or the WAL forgets one. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream } from "../../../fixtures/push/rows.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { SchemaPeriod } from "../../model/schema.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import { IdentityFile } from "../../storage/wal/identity-file.ts";
import { WalWriter } from "../../storage/wal/writer.ts";
import { Checkpointer } from "./checkpointer.ts";
import { Ingester } from "./ingester.ts";
import { Recovery } from "./recovery.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { StoreBinding } from "./store-binding.ts";
import { type ReportedChunk, StoredLines } from "./stored-lines.ts";
import { readChunks } from "./testing/testbed.ts";

const START = 1_700_000_000_000_000_000n;
const random = new Random(1);

interface Setup {
  readonly objects?: MemoryObjectStore;
  readonly indexObjects?: MemoryObjectStore;
  readonly indexPrefix?: string;
  readonly period?: Partial<SchemaPeriod>;
}

async function createReplica({ period, objects = new MemoryObjectStore(), ...setup }: Setup = {}) {
  const deps = {
    schema: [{ ...SIM_SCHEMA[0]!, ...period }],
    settings: { ...DEFAULT_INGESTER, isReplicated: true },
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock: new SimClock(START),
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  };
  const location = { objects, form: "plain", indexPrefix: "index/", uploader: "u-1" } as const;
  const buckets = new Buckets([new Bucket({ ...deps, ...location, ...setup })]);
  const file = new IdentityFile(undefined, NOOP_LOGGER);
  const storeBinding = new StoreBinding({ ...deps, buckets, file, random });
  await storeBinding.start();
  const ingester = new Ingester(deps);
  const flusher = ingester.createFlusher(storeBinding);
  const disk = new SimDisk();
  const wal = await WalWriter.open(disk, { ...deps, sync: "interval" });
  const checkpointer = new Checkpointer({ ingester, disk, identity: undefined, losses: undefined });
  const checkpoint = () => checkpointer.run(wal);
  ingester.parts.disk = disk;
  ingester.useWal({ wal, checkpoint });
  const instance = ingester.instance(SINGLE_TENANT);
  const getStream = () => [...instance.streams()][0]!;
  return {
    objects,
    disk,
    wal,
    ingester,
    flusher,
    storeBinding,
    checkpoint,
    isAllStored: () => ingester.listUnindexedChunks().length === 0,
    /** Each character is a line, whose position is its timestamp. A dot is a missed one. */
    async push(lines: string, app = "x") {
      const labels = createLabels({ app });
      const starts = Uint32Array.from([...lines].keys()).filter((row) => lines[row] !== ".");
      const times = BigInt64Array.from([...starts], (row) => START + BigInt(row));
      const rows = {
        rows: starts.length,
        times,
        text: utf8(lines),
        starts,
        ends: starts.map((row) => row + 1),
      };
      await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
    },
    async flushAndReport(): Promise<ReportedChunk> {
      const {
        fingerprint,
        chunks: [chunk],
      } = getStream();
      const { minTime, maxTime, digests } = chunk!;
      const content = { minTime, maxTime, a: digests!.a, b: digests!.b };
      await flusher.flush();
      const ref = chunk!.storedAs!;
      return { ...content, fingerprint, ref, indexedMs: 0, index: storeBinding.describeIndex(ref) };
    },
    /** Returns the number of lines that are left to upload. */
    async subtract(report: ReportedChunk): Promise<number> {
      const { chunk, rows } = (await readChunks(ingester))[0]!;
      const lines = new StoredLines({ ...deps, buckets, storeBinding, uploaded: { adopt() {} } });
      if ((await lines.findEqual(chunk, [report])) !== undefined) return 0;
      const block = pushStream({}, rows).rows;
      return ((await lines.findStoredRows(chunk))?.(block) ?? block).rows;
    },
    async countReplayed(): Promise<number> {
      const next = new Ingester(deps);
      const recovery = new Recovery(next, next.createFlusher(buckets));
      await recovery.run(disk);
      return recovery.counts.entries;
    },
  };
}

async function createPair(stored: string, held: string, setup: Setup = {}) {
  const owner = await createReplica();
  const replica = await createReplica({ objects: owner.objects, ...setup });
  await owner.push(stored);
  await replica.push(held);
  return { replica, report: await owner.flushAndReport() };
}

async function removeAll(objects: MemoryObjectStore, prefix: string): Promise<void> {
  for (const key of await listKeys(objects, prefix)) await objects.delete(key);
}

test("a replica uploads exactly the lines that the stored chunk lacks", async () => {
  const cases = { abc: 0, abcd: 0, "a.c": 1, aXc: 1, ab: 1, ".bc": 1, XYZ: 3, "...d": 3 };
  for (const [stored, left] of Object.entries(cases)) {
    const { replica, report } = await createPair(stored, "abc");
    assert.equal(await replica.subtract(report), left, stored);
  }
});

test("a chunk counts as equal only with both bounds and both halves of the digest", async () => {
  const {
    report: { a, b },
  } = await createPair("abc", "abc");
  const cases = [
    ["aXc", { a }],
    ["aXc", { b }],
    ["ab", { a, b }],
    [".bc", { a, b }],
  ] as const;
  for (const [stored, collision] of cases) {
    const { replica, report } = await createPair(stored, "abc");
    assert.equal(await replica.subtract({ ...report, ...collision }), 1);
  }
});

test("a chunk is no evidence if it is gone, of another stream, or in an unknown index", async () => {
  for (const stored of ["abc", "abcd"]) {
    const { replica, report } = await createPair(stored, "abc");
    assert.equal(await replica.subtract({ ...report, fingerprint: 1n }), 3);
    assert.equal(await replica.subtract({ ...report, index: [] }), 3);
    await removeAll(replica.objects, `${SINGLE_TENANT}/`);
    assert.equal(await replica.subtract(report), 3);
  }
});

test("a chunk is no evidence if the replica reads another index", async () => {
  const setups: Setup[] = [
    { indexPrefix: "other/" },
    { period: { indexPrefix: "other_" } },
    { period: { store: "boltdb-shipper" } },
    { period: { schema: SIM_SCHEMA[0]!.schema === "v13" ? "v12" : "v13" } },
    { indexObjects: new MemoryObjectStore() },
  ];
  for (const setup of setups) {
    const { replica, report } = await createPair("abc", "abc", setup);
    assert.equal(await replica.subtract(report), 3, JSON.stringify(setup));
  }
});

test("a chunk is no evidence while the store is not the recorded one", async () => {
  const { replica, report } = await createPair("abc", "abc");
  await removeAll(replica.objects, IDENTITY_PREFIX);
  await replica.storeBinding.check();
  assert.equal(await replica.subtract(report), 3);
});

test("the WAL keeps a chunk that is uploaded but not indexed", async () => {
  const { wal, checkpoint, isAllStored, flusher, objects, push, countReplayed } =
    await createReplica();
  await push("a");
  await flusher.sweep({ force: true });
  await push("bc", "y");
  objects.faults.add({ op: "put", path: "index/*" });
  await assert.rejects(flusher.sweep({ force: true }));
  assert.equal(await wal.clear(isAllStored), false);
  await checkpoint();
  assert.equal(await countReplayed(), 2);
});

test("a chunk does not count as indexed if the store was away during the upload", async () => {
  const { isAllStored, flusher, objects, storeBinding, push } = await createReplica();
  await push("a");
  const [idKey] = await listKeys(objects, IDENTITY_PREFIX);
  const put = objects.put.bind(objects);
  objects.put = async (key, bytes) => {
    if (!key.startsWith("index/")) return await put(key, bytes);
    await objects.delete(idKey!);
    await storeBinding.check();
    return await put(idKey!, new Uint8Array());
  };
  await assert.rejects(flusher.flush(), /the store changed/);
  assert.equal(isAllStored(), false);
});

test("the WAL is not cleared while the rest of a chunk is unstored, or after it is closed", async () => {
  const { replica, report } = await createPair("ab", "abc");
  await replica.subtract(report);
  assert.equal(replica.isAllStored(), false);
  await replica.wal.close();
  assert.equal(await replica.wal.clear(() => true), false);
  assert.equal(await replica.countReplayed(), 3);
});

test("lines that follow a cleared WAL or a checkpoint are replayed", async () => {
  const { wal, checkpoint, isAllStored, flusher, push, countReplayed } = await createReplica();
  await push("a");
  await flusher.sweep({ force: true });
  assert.equal(await wal.clear(isAllStored), true);
  await push(".b");
  assert.equal(await countReplayed(), 1);
  await checkpoint();
  await push("..c");
  assert.equal(await countReplayed(), 2);
});

test("a failed checkpoint removes nothing", async () => {
  for (const op of ["write", "sync", "rename"]) {
    const { checkpoint, disk, push, countReplayed } = await createReplica();
    await push("ab");
    disk.faults.add({ op, path: "checkpoint*" });
    await assert.rejects(checkpoint());
    assert.equal(await countReplayed(), 2, op);
  }
});

test("a failed write keeps and syncs the records that were acknowledged without a sync", async () => {
  const { disk, push, countReplayed } = await createReplica();
  await push("ab");
  disk.faults.add({ op: "write", nth: 1 });
  await assert.rejects(push("..c"));
  disk.crash("power");
  assert.equal(await countReplayed(), 2);
});
