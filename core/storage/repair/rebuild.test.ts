/**
 * Compares rebuilt indexes with recorded buckets and with the original query results. "Marked"
 * chunks are those that the compactor is about to delete. In a report, `kept` counts the indexes
 * that needed no rebuild, and `leftOut` counts the chunks too corrupt to index.
 */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { BUCKETS } from "../../../fixtures/golden/recordings.ts";
import {
  cloneStore,
  DAY,
  openTestBucket,
  queryAllLines,
  smallBucket,
  WRITTEN_MS,
} from "../../../fixtures/repair/small-bucket.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { filtersByTenant } from "../deletes/filter.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { withTenant } from "../tsdb/table.ts";
import { readChunkName } from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import { type RebuildOptions, rebuildIndex } from "./rebuild.ts";

async function runRebuild(store: ObjectStore, overrides: Partial<RebuildOptions> = {}) {
  const findings: Finding[] = [];
  const report = await rebuildIndex({
    store,
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS)),
    indexPrefix: "index/",
    tablePrefix: "index_",
    replace: false,
    onFinding: (finding) => {
      findings.push(finding);
    },
    ...overrides,
  });
  return { report, findings };
}

async function deleteIndex(store: ObjectStore): Promise<void> {
  for (const key of await listKeys(store, "index/")) await store.delete(key);
}

/** Returns every line of each tenant. */
async function queryAll(store: ObjectStore) {
  const results: Record<string, unknown> = {};
  for (const tenant of ["team-a", "team-b"])
    results[tenant] = await queryAllLines(openTestBucket(store), tenant);
  return results;
}

/**
 * Returns each distinct index entry as text, in the same form for multi-tenant and single-tenant
 * files.
 */
async function readRefs(store: ObjectStore): Promise<string[]> {
  const refs = new Set<string>();
  for (const key of await listKeys(store, "index/")) {
    const [, table, tenant] = key.split("/");
    const stored = (await store.get(key))!;
    const reader = IndexReader.open(
      await portableCodecs.decompress(ENCODINGS.gzip, stored, { maxBytes: 1 << 24 }),
    );
    for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
      // A multi-tenant file has its file name in place of the tenant folder, and already has the
      // tenant label.
      const fullLabels = tenant!.includes(".tsdb") ? labels : withTenant(labels, tenant!);
      for (const ref of chunks)
        refs.add(`${table} ${printLabels(fullLabels)} ${fingerprint} ${JSON.stringify(ref)}`);
    }
  }
  return [...refs].sort();
}

function loadRecordedBucket(bucket: string): MemoryObjectStore {
  const store = new MemoryObjectStore();
  const root = join(BUCKETS, bucket);
  for (const item of readdirSync(root, { recursive: true, withFileTypes: true })) {
    if (!item.isFile()) continue;
    const path = join(item.parentPath, item.name);
    void store.put(relative(root, path), new Uint8Array(readFileSync(path)));
  }
  return store;
}

test("rebuildIndex() reproduces Loki's index, including each chunk's entries and size", async () => {
  // The compacted bucket has its own test below. The two size checks guard against missing
  // fixtures.
  const buckets = readdirSync(BUCKETS).filter((bucket) => bucket !== "multi-tenant-compacted");
  assert.equal(buckets.length, 18);
  for (const bucket of buckets) {
    const store = loadRecordedBucket(bucket);
    const expected = await readRefs(store);
    assert.ok(expected.length >= 6);
    await deleteIndex(store);
    const { report, findings } = await runRebuild(store, { tablePrefix: "loki_index_" });
    assert.deepEqual([findings, report.complete, report.leftOut], [[], true, 0], bucket);
    assert.deepEqual(await readRefs(store), expected, bucket);
  }
});

test("rebuildIndex() writes the same bytes as Loki's compactor", async () => {
  const decompress = async (store: ObjectStore, key: string) =>
    await portableCodecs.decompress(ENCODINGS.gzip, (await store.get(key))!, { maxBytes: 1 << 24 });
  const store = loadRecordedBucket("multi-tenant-compacted");
  // Files are keyed without the write time that starts their name, since that differs in a rebuild.
  const lokiFiles = new Map<string, Uint8Array>();
  for (const key of await listKeys(store, "index/")) {
    if (key.includes("-compactor-"))
      lokiFiles.set(key.replace(/\d+-compactor/, "compactor"), await decompress(store, key));
  }
  assert.equal(lokiFiles.size, 8);
  await deleteIndex(store);
  await runRebuild(store, { tablePrefix: "loki_index_" });
  const rebuiltKeys = await listKeys(store, "index/");
  assert.deepEqual(
    rebuiltKeys.map((key) => key.replace(/\d+-compactor/, "compactor")),
    [...lokiFiles.keys()],
  );
  for (const key of rebuiltKeys) {
    const expected = lokiFiles.get(key.replace(/\d+-compactor/, "compactor"))!;
    assert.deepEqual(await decompress(store, key), expected);
  }
});

test("rebuildIndex() infers the key format and index version from the chunks", async () => {
  for (const schema of ["v11", "v12", "v13"] as const) {
    for (const form of ["filesystem", "plain"] as const) {
      const { objects } = await smallBucket({ schema, form });
      const expected = [await queryAll(objects), await readRefs(objects)];
      await deleteIndex(objects);
      const { report } = await runRebuild(objects);
      // There is one file for each of two tenants on two days.
      assert.equal(report.written, 4, `${schema} ${form}`);
      assert.deepEqual(
        [await queryAll(objects), await readRefs(objects)],
        expected,
        `${schema} ${form}`,
      );
      const [key] = await listKeys(objects, "index/");
      const bytes = await portableCodecs.decompress(ENCODINGS.gzip, (await objects.get(key!))!, {
        maxBytes: 1 << 24,
      });
      assert.equal(IndexReader.open(bytes).version, schema === "v13" ? 3 : 2);
    }
  }
});

test("rebuildIndex() reads a chunk that crosses midnight once", async () => {
  const { objects } = await smallBucket();
  await deleteIndex(objects);
  let reads = 0;
  const get = objects.get.bind(objects);
  objects.get = (key, options) => {
    reads++;
    return get(key, options);
  };
  await runRebuild(objects);
  // The fixture has five chunks, one of which crosses midnight.
  assert.equal(reads, 5);
});

test("rebuildIndex() writes only the tables that lack an index", async () => {
  const { objects } = await smallBucket();
  const expected = await queryAll(objects);
  // The fixture has one file for each of two days, and each file holds both tenants.
  const [first, second] = await listKeys(objects, "index/");
  await objects.delete(second!);
  const { report } = await runRebuild(objects);
  assert.deepEqual([report.written, report.kept, report.removed], [2, 2, 0]);
  assert.ok((await listKeys(objects, "index/")).includes(first!));
  assert.deepEqual(await queryAll(objects), expected);
  const again = await runRebuild(objects);
  assert.deepEqual([again.report.written, again.report.kept], [0, 4]);
});

test("rebuildIndex() skips unreadable chunks and indexes partly readable ones", async () => {
  const { objects, chunks } = await smallBucket({ encoding: "none" });
  const before = (await queryAllLines(openTestBucket(objects), "team-a")).lines;
  // Truncation destroys the block table at the end, which makes the whole chunk unreadable.
  await objects.put(chunks[0]!, (await objects.get(chunks[0]!))!.subarray(0, -30));
  const bytes = (await objects.get(chunks[1]!))!;
  // Corrupt one block by changing a digit in one of its uncompressed log lines.
  const digitOffset = new TextDecoder("latin1").decode(bytes).indexOf(" n=12 ") + " n=".length;
  bytes[digitOffset]! ^= 1;
  await objects.put(chunks[1]!, bytes);
  await deleteIndex(objects);
  const { report, findings } = await runRebuild(objects);
  assert.equal(report.leftOut, 1);
  assert.deepEqual(
    findings.map(({ key }) => key),
    [chunks[0], chunks[1]],
  );
  assert.match(findings[0]!.what, /^left out: /);
  const { lines, warnings } = await queryAllLines(openTestBucket(objects), "team-a");
  // The 50-line chunk is lost. The other two have 70 lines, less those of the corrupt block.
  assert.ok(lines.length > 50 && lines.length < before.length, `${lines.length} lines`);
  assert.ok(lines.every((line) => before.includes(line)));
  assert.equal(warnings.length, 1);
  assert.ok(warnings[0]!.includes(chunks[1]!));
});

test("rebuildIndex() with replace preserves query results across a crash and a rerun", async () => {
  const { objects } = await smallBucket();
  const expected = await queryAll(objects);
  const refs = await readRefs(objects);
  let kills = 0;
  for (let nth = 1; ; nth++) {
    const store = await cloneStore(objects);
    // A rebuild uploads four new files and then deletes two old ones. Fail each call in turn.
    store.faults.add({ op: "put", nth });
    store.faults.add({ op: "delete", nth: nth - 4 });
    const killed = await runRebuild(store, { replace: true }).then(
      () => false,
      () => true,
    );
    store.faults.clear();
    assert.deepEqual(await queryAll(store), expected, `killed at ${nth}`);
    if (!killed) break;
    kills++;
    await runRebuild(store, { replace: true });
    assert.deepEqual(await queryAll(store), expected, `again after ${nth}`);
    const keys = await listKeys(store, "index/");
    assert.equal(keys.length, 4);
    assert.deepEqual(await readRefs(store), refs);
  }
  assert.equal(kills, 6);
});

test("rebuildIndex() with withoutMarked skips marked chunks", async () => {
  const { objects, chunks } = await smallBucket();
  await deleteIndex(objects);
  const markedChunks = async function* () {
    for (const key of chunks.filter((name) => name.startsWith("team-b/")))
      yield readChunkName(key)!.name;
  };
  const { report } = await runRebuild(objects, { marked: markedChunks(), withoutMarked: true });
  // Only team-a remains, with three chunks on two days.
  assert.deepEqual([report.chunks, report.written], [3, 2]);
  assert.deepEqual((await queryAllLines(openTestBucket(objects), "team-b")).lines, []);
});

test("rebuildIndex() resumes after the completed tables", async () => {
  const { objects } = await smallBucket();
  await deleteIndex(objects);
  const controller = new AbortController();
  let done: readonly string[] = [];
  const first = await runRebuild(objects, {
    signal: controller.signal,
    onDone: (names) => {
      done = names;
      if (names.length === 2) controller.abort();
    },
  });
  assert.deepEqual([first.report.complete, first.report.written, done.length], [false, 2, 2]);
  const second = await runRebuild(objects, { done, replace: true });
  assert.deepEqual([second.report.complete, second.report.written], [true, 2]);
});

test("rebuildIndex() reports a key with an implausible time range as damaged", async () => {
  const { objects } = await smallBucket();
  await objects.put("team-a/77/0:fffffffffffff:1", new Uint8Array(10));
  const { findings } = await runRebuild(objects);
  assert.deepEqual(
    findings.map(({ kind, key }) => [kind, key]),
    [["damaged", "team-a/77/0:fffffffffffff:1"]],
  );
});

test("rebuildIndex() adds lost chunks to an existing index, but not marked ones", async () => {
  const { objects, chunks } = await smallBucket();
  const expected = await queryAll(objects);
  await deleteIndex(objects);
  const whole = await cloneStore(objects);
  const lost = chunks.find((key) => {
    const { tenant, throughMs } = readChunkName(key)!.name;
    return tenant === "team-a" && throughMs < (DAY + 1) * DAY_MS;
  })!;
  // Rebuild while one chunk is absent and then restore it, so that it is stored but not indexed.
  await objects.delete(lost);
  await runRebuild(objects);
  await objects.put(lost, (await whole.get(lost))!);
  assert.notDeepEqual(await queryAll(objects), expected);

  const marked = async function* () {
    yield readChunkName(lost)!.name;
  };
  const unchanged = { written: 0, chunks: chunks.length };
  for (const overrides of [{ marked: marked() }, { skipIndexedTables: true }]) {
    const { written, chunks: count } = (await runRebuild(objects, overrides)).report;
    assert.deepEqual({ written, chunks: count }, unchanged);
  }
  assert.ok((await runRebuild(objects)).report.written > 0);
  assert.deepEqual(await queryAll(objects), expected);
  assert.equal((await runRebuild(objects)).report.written, 0);
});

test("rebuildIndex() finds the chunks of a tenant named like the index folder", async () => {
  const { objects } = await smallBucket({ tenant: "index" });
  const expected = await queryAllLines(openTestBucket(objects), "index");
  for (const key of await listKeys(objects, "index/")) {
    if (key.includes("tsdb")) await objects.delete(key);
  }
  await runRebuild(objects);
  assert.ok(expected.lines.length > 0);
  assert.deepEqual(await queryAllLines(openTestBucket(objects), "index"), expected);
});

test("weekly tables are kept without a schema, and rebuilt only with one", async () => {
  const { objects, schema } = await smallBucket({
    store: "boltdb-shipper",
    schema: "v12",
    tableDays: 7,
  });
  const before = await queryAll(objects);
  const keys = await listKeys(objects, "index/");
  await runRebuild(objects);
  assert.deepEqual(await listKeys(objects, "index/"), keys);
  // The fixture's days both fall in week 2808, which gets one file for each of the two tenants.
  await assert.rejects(runRebuild(objects, { replace: true }), /index_2808 .* --config.file/);
  assert.equal((await runRebuild(objects, { replace: true, schema })).report.written, 2);
  assert.deepEqual(await queryAll(objects), before);
});

test("rebuildIndex() with replace drops the entries of a table that has lost all its chunks", async () => {
  for (const isCompacted of [false, true]) {
    const { objects: store } = await smallBucket();
    if (isCompacted) await runRebuild(store, { replace: true });
    const expected = (await readRefs(store)).filter((ref) => ref.includes("team-a"));
    for (const key of await listKeys(store, "team-b/")) await store.delete(key);
    await runRebuild(store, { replace: true });
    assert.deepEqual(await readRefs(store), expected);

    // Without any chunk, the chunks are more likely elsewhere or not restored yet.
    for (const key of await listKeys(store, "team-a/")) await store.delete(key);
    await runRebuild(store, { replace: true });
    assert.deepEqual(await readRefs(store), expected);
  }
});

test("rebuildIndex() adds a chunk that crosses midnight to the table that lost it", async () => {
  const { objects, bucket } = await smallBucket();
  const expected = await readRefs(objects);
  await objects.delete((await listKeys(objects, "index/"))[1]!);
  // A later upload gives the tenant an index in that table again.
  const labels = createLabels({ app: "later" });
  const timeMs = (DAY + 1.5) * DAY_MS;
  const ref = { fromMs: timeMs, throughMs: timeMs, checksum: 1, kb: 1, entries: 1 };
  const stream = { tenant: literalTenant("team-a"), labels, fingerprint: fingerprint(labels) };
  await bucket.put({ ...stream, ref, object: new Uint8Array() });
  await bucket.uploadIndex();
  await objects.delete((await listKeys(objects, "team-a/")).find((key) => key.endsWith(":1"))!);
  await runRebuild(objects);
  assert.deepEqual(
    (await readRefs(objects)).filter((text) => !text.includes("later")),
    expected,
  );
  assert.equal((await runRebuild(objects)).report.written, 0);
});

test("rebuildIndex() puts a rewritten chunk only into the tables of its remaining lines", async () => {
  const midnightMs = (DAY + 1) * DAY_MS;
  const { schema } = await smallBucket();
  for (const options of [{}, { schema }]) {
    for (const day of [DAY, DAY + 1]) {
      const { objects } = await smallBucket();
      await deleteIndex(objects);
      const request = {
        tenant: literalTenant("team-a"),
        id: "00000001",
        part: 0,
        query: '{app=~".+"}',
        ...(day === DAY
          ? { startMs: midnightMs - 1, endMs: midnightMs + DAY_MS }
          : { startMs: 0, endMs: midnightMs }),
        createdMs: 0,
        status: "processed",
      } as const;
      const before = await listKeys(objects, "team-a/");
      const { chunks } = openTestBucket(objects, { schema });
      await runRebuild(objects, {
        ...options,
        deletes: { filters: filtersByTenant([request]), chunks },
      });
      const copy = (await listKeys(objects, "team-a/")).find((key) => !before.includes(key))!;
      const { checksum } = readChunkName(copy)!.name;
      const copies = (await readRefs(objects)).filter((text) =>
        text.includes(`"checksum":${checksum}`),
      );
      assert.deepEqual(
        copies.map((text) => text.split(" ")[0]),
        [`index_${day}`],
      );
    }
  }
});
