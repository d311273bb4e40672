/**
 * Compares compaction with recorded output of Loki's compactor, and checks that each tenant's index
 * contents are the same before, during and after it.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { BUCKETS } from "../../../fixtures/golden/recordings.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { ObjectInfo, ObjectStore } from "../../ports/object-store.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { tenantMatcher, withoutTenant, withTenant } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type CompactOptions, compactAll, compactTable } from "./compact-table.ts";

const RECORDED = join(import.meta.dirname, "../../../fixtures/index/recorded");
const TABLE = "loki_index_19658";
/**
 * A time within the second in which Loki's compactor ran. That second is part of the file names.
 */
const NOW_MS = 1795418191_500;

test("compactTable() writes the same files as Loki's compactor", async () => {
  const store = new TestStore(recordedTable());
  const report = await compactTable(createOptions(store, { table: TABLE }));
  const expected = new Map(
    ["team-a", "team-b"].map((tenant) => {
      const [singleTenantFile] = readdirSync(join(RECORDED, tenant));
      return [
        `index/${TABLE}/${tenant}/${singleTenantFile}`,
        gunzipSync(readFileSync(join(RECORDED, tenant, singleTenantFile!))),
      ];
    }),
  );
  assert.deepEqual([...store.objects.keys()].sort(), [...expected.keys()].sort());
  for (const [key, bytes] of expected) {
    assert.ok(gunzipSync(store.objects.get(key)!).equals(bytes), key);
  }
  const { tables, tenants, filesIn, filesOut } = report;
  assert.deepEqual(
    { tables, tenants, filesIn, filesOut },
    { tables: 1, tenants: 2, filesIn: 2, filesOut: 2 },
  );
  assert.equal(
    report.bytes,
    [...store.objects.values()].reduce((sum, item) => sum + item.length, 0),
  );
});

test("compactAll() matches Loki's compactor on the recorded bucket", async () => {
  const store = new TestStore(recordedBucketIndex("multi-tenant"));
  await compactAll(createOptions(store));
  // The recording ends before Loki deleted the multi-tenant files.
  const expected = [...recordedBucketIndex("multi-tenant-compacted")].filter(([key]) =>
    key.includes("-compactor-"),
  );
  assert.equal(expected.length, 8);
  assert.equal(store.objects.size, 8);
  for (const [key, bytes] of expected) {
    assert.ok(gunzipSync(store.objects.get(key)!).equals(gunzipSync(bytes)), key);
  }
});

test("compactAll() skips tables that are already compacted", async () => {
  const store = new TestStore(recordedTable());
  await compactAll(createOptions(store));
  const done = new Map(store.objects);
  store.operations.length = 0;
  const report = await compactAll(createOptions(store));
  assert.deepEqual(store.objects, done);
  assert.deepEqual(
    store.operations.filter((item) => !/^(folders|list) /.test(item)),
    [],
  );
  assert.deepEqual(report, {
    tables: 1,
    tenants: 0,
    filesIn: 0,
    filesOut: 0,
    bytes: 0,
    failures: [],
  });
});

test("without multi-tenant files, compactTable() only rewrites tenants that have several files", async () => {
  const store = new TestStore([
    [`index/${TABLE}/one/1-a.tsdb.gz`, singleTenantFile([entry({ app: "x" }, 1)])],
    [
      `index/${TABLE}/two/1-a.tsdb.gz`,
      singleTenantFile([entry({ app: "x" }, 1), entry({ app: "y" }, 2)]),
    ],
    [`index/${TABLE}/two/2-a.tsdb`, gunzipSync(singleTenantFile([entry({ app: "x" }, 3)]))],
    [`index/${TABLE}/two/notes.txt`, new Uint8Array()],
  ]);
  const before = readIndexContents(store);
  const report = await compactTable(createOptions(store, { table: TABLE }));
  const { tenants, filesIn, filesOut } = report;
  assert.deepEqual({ tenants, filesIn, filesOut }, { tenants: 1, filesIn: 2, filesOut: 1 });
  assert.deepEqual(readIndexContents(store), before);
  const keys = [...store.objects.keys()].sort();
  assert.equal(keys.length, 3);
  assert.equal(keys[0], `index/${TABLE}/one/1-a.tsdb.gz`);
  // The name holds the creation second, the time bounds of the chunks and a checksum.
  assert.match(keys[1]!, /two\/1795418191-compactor-1000-1003-[0-9a-f]+\.tsdb\.gz$/);
  assert.equal(keys[2], `index/${TABLE}/two/notes.txt`);
});

test("a new file never takes the name of an old one", async () => {
  // Provoke a name collision. A file's name depends on its section offsets, time bounds and
  // creation second. An extra chunk fits into the padding of the first series, so it changes none
  // of them.
  const sets = ["x", "y"].map((app) => ({ app, b: "1", c: "1", d: "1", e: "1" }));
  const [firstSeries] = sets.toSorted((a, b) =>
    fingerprint(createLabels(a)) < fingerprint(createLabels(b)) ? -1 : 1,
  );
  const both = sets.map((labels) => entry(labels, 1));
  const store = new TestStore([
    [`index/${TABLE}/1-a.tsdb.gz`, multiTenantFile(both.map((item) => ["t", item] as const))],
  ]);
  await compactAll(createOptions(store));
  const [old] = store.objects.keys();
  store.objects.set(
    `index/${TABLE}/t/2-a.tsdb.gz`,
    singleTenantFile([entry(firstSeries!, 1)], { checksum: 77 }),
  );
  const before = readIndexContents(store);
  await compactAll(createOptions(store));
  assert.deepEqual(readIndexContents(store), before);
  assert.deepEqual([...store.objects.keys()], [old!.replace("1795418191", "1795418192")]);
});

test("a crash between any two operations preserves the index, and the next run finishes the work", async () => {
  const check = async (name: string, objects: () => Iterable<[string, Uint8Array]>) => {
    const reference = new TestStore(objects());
    const before = readIndexContents(reference);
    await compactAll(createOptions(reference));
    assert.deepEqual(readIndexContents(reference), before, name);
    const count = reference.operations.length;
    assert.ok(count > 3);
    for (let after = 0; after < count; after++) {
      const store = new TestStore(objects(), { killedAfter: after });
      await compactAll(createOptions(store)).catch((error) =>
        assert.ok(error instanceof Unavailable),
      );
      assert.deepEqual(
        readIndexContents(store),
        before,
        `${name}: killed after ${after} of ${count}`,
      );
      store.killedAfter = Infinity;
      const later = { nowMs: NOW_MS + 60_000 };
      await compactAll(createOptions(store, later));
      assert.deepEqual(readIndexContents(store), before, `${name}: run again`);
      assert.equal(store.objects.size, reference.objects.size, `${name}: files left`);
    }
  };
  await check("recorded", recordedTable);
  await check("mixed", () => [
    [
      `index/${TABLE}/1-a.tsdb.gz`,
      multiTenantFile([
        ["t", entry({ app: "x" }, 1)],
        ["u", entry({ app: "y" }, 2)],
      ]),
    ],
    [`index/${TABLE}/1-b.tsdb.gz`, multiTenantFile([["t", entry({ app: "x" }, 3)]])],
    [`index/${TABLE}/t/1-compactor-1-2-3.tsdb.gz`, singleTenantFile([entry({ app: "z" }, 4)])],
    [`index/${TABLE}/v/1-a.tsdb.gz`, singleTenantFile([entry({ app: "z" }, 5)])],
    [`index/${TABLE}/v/2-a.tsdb.gz`, singleTenantFile([entry({ app: "z" }, 6)])],
    ["index/loki_index_19659/1-a.tsdb.gz", multiTenantFile([["t", entry({ app: "x" }, 7)]])],
  ]);
});

test("compaction preserves the contents of random tables", async () => {
  const tenant = fc.constantFrom("t", "u", "v");
  const entrySpec = fc.tuple(fc.constantFrom("x", "y", "z"), fc.nat(20));
  const files = fc.array(fc.array(fc.tuple(tenant, entrySpec), { minLength: 1, maxLength: 8 }), {
    maxLength: 4,
  });
  const tenantFileLists = fc.array(
    fc.tuple(tenant, fc.array(entrySpec, { minLength: 1, maxLength: 6 })),
    {
      maxLength: 5,
    },
  );
  await fc.assert(
    fc.property(files, tenantFileLists, async (shared, tenantFiles) => {
      const store = new TestStore([
        ...shared.map((list, index): [string, Uint8Array] => [
          `index/${TABLE}/${index}-a.tsdb.gz`,
          multiTenantFile(list.map(([name, [app, number]]) => [name, entry({ app }, number)])),
        ]),
        ...tenantFiles.map(([name, list], index): [string, Uint8Array] => [
          `index/${TABLE}/${name}/${index}-a.tsdb.gz`,
          singleTenantFile(list.map(([app, number]) => entry({ app }, number))),
        ]),
      ]);
      const before = readIndexContents(store);
      await compactAll(createOptions(store));
      assert.deepEqual(readIndexContents(store), before);
      const folders = [...store.objects.keys()].map((key) => key.split("/").slice(2, -1).join());
      assert.equal(new Set(folders).size, store.objects.size, "one file per tenant");
      assert.ok(!folders.includes(""), "no common file");
    }),
    { seed: 20231028, numRuns: 100 },
  );
});

test("a damaged file leaves its table untouched and the others compacted", async () => {
  const other = "loki_index_19657";
  const check = async (key: string, damaged: Uint8Array) => {
    const store = new TestStore([
      ...recordedTable(),
      [`index/${TABLE}/team-a/1-a.tsdb.gz`, singleTenantFile([entry({ app: "x" }, 1)])],
      [`index/${other}/1-a.tsdb.gz`, multiTenantFile([["t", entry({ app: "x" }, 1)]])],
    ]);
    store.objects.set(key, damaged);
    const untouched = [...store.objects].filter(([item]) => item.includes(TABLE));
    const { failures, tables } = await compactAll(createOptions(store));
    assert.equal(tables, 1);
    assert.equal(failures.length, 1);
    assert.equal(failures[0]!.table, TABLE);
    assert.ok(failures[0]!.error instanceof Corrupt, String(failures[0]!.error));
    assert.match((failures[0]!.error as Error).message, new RegExp(key));
    assert.deepEqual(
      [...store.objects].filter(([item]) => item.includes(TABLE)),
      untouched,
    );
    assert.match([...store.objects.keys()].find((item) => item.includes(other))!, /-compactor-/);
  };
  const [[key, stored]] = recordedTable() as [[string, Uint8Array]];
  await check(key, stored.subarray(0, stored.length - 9));
  await check(key, new Uint8Array());
  await check(key, gzipSync(gunzipSync(stored).subarray(0, 4000)));
  // A flipped bit in a series, which opening the file does not read.
  const intact = gunzipSync(singleTenantFile([entry({ app: "x" }, 1), entry({ app: "y" }, 2)]));
  for (const at of seriesByteOffsets(intact)) {
    const bytes = Uint8Array.from(intact);
    bytes[at]! ^= 4;
    await check(`index/${TABLE}/team-a/1-a.tsdb.gz`, gzipSync(bytes));
  }
  // Series that no tenant owns would be lost with the file.
  await check(key, singleTenantFile([entry({ app: "x" }, 1)]));
});

test("an operation that fails once leaves the table for the next run", async () => {
  const store = new TestStore(recordedTable());
  const before = readIndexContents(store);
  store.failing = (operation) => operation.startsWith("put");
  const { failures } = await compactAll(createOptions(store));
  assert.ok(failures[0]?.error instanceof Unavailable);
  assert.deepEqual(readIndexContents(store), before);
  store.failing = () => false;
  assert.deepEqual((await compactAll(createOptions(store))).failures, []);
  assert.deepEqual(readIndexContents(store), before);
});

test("a dry run reports and leaves the store as it is", async () => {
  const store = new TestStore(recordedTable());
  const before = new Map(store.objects);
  const report = await compactAll({ ...createOptions(store), dryRun: true });
  assert.deepEqual([report.tenants, report.filesIn, report.filesOut], [2, 2, 2]);
  assert.deepEqual(store.objects, before);
});

test("the schema determines which tables are compacted and their index version", async () => {
  const objects = (): [string, Uint8Array][] => [
    ["index/loki_index_19700/1-a.tsdb.gz", multiTenantFile([["t", entry({ app: "x" }, 1)]])],
    ["index/loki_index_19800/1-a.tsdb.gz", multiTenantFile([["t", entry({ app: "x" }, 1)]])],
    ["index/other_index_19800/1-a.tsdb.gz", multiTenantFile([["t", entry({ app: "x" }, 1)]])],
    ["index/delete_requests/delete_requests.gz", new Uint8Array(3)],
  ];
  const store = new TestStore(objects());
  const report = await compactAll(createOptions(store));
  assert.equal(report.tables, 2);
  const listed = store.operations.filter((item) => /^(folders|list) /.test(item));
  assert.deepEqual(listed, [
    "folders index/",
    "list index/loki_index_19800/",
    "list index/loki_index_19700/",
  ]);
  const versions = [...store.objects]
    .filter(([key]) => key.includes("-compactor-"))
    .map(([key, bytes]) => [key.split("/")[1], IndexReader.open(gunzipSync(bytes)).version]);
  // Schema v12, which applies before day 19750, has index version 2. Schema v13 has version 3.
  assert.deepEqual(versions.sort(), [
    ["loki_index_19700", 2],
    ["loki_index_19800", 3],
  ]);
  assert.ok(store.objects.has("index/other_index_19800/1-a.tsdb.gz"));
  assert.ok(store.objects.has("index/delete_requests/delete_requests.gz"));

  const partialStore = new TestStore(objects());
  await compactAll({ ...createOptions(partialStore), tables: ["loki_index_19700"] });
  assert.ok(partialStore.objects.has("index/loki_index_19800/1-a.tsdb.gz"));
  assert.ok(!partialStore.objects.has("index/loki_index_19700/1-a.tsdb.gz"));
});

test("compaction logs the same messages as Loki", async () => {
  const lines: string[] = [];
  const logger: Logger = {
    log: (level, message, fields) => {
      assert.equal(fields?.["table-name"], TABLE);
      lines.push(`${level} ${message}`);
      if (message === "listed files") assert.equal(fields?.["count"], 2);
    },
  };
  await compactAll(createOptions(new TestStore(recordedTable()), { logger }));
  assert.deepEqual(lines, [
    "info listed files",
    "info downloaded file",
    "info downloaded file",
    "info uploading tables",
    "info removing source db files from storage",
    "info finished compacting table",
  ]);
});

/** Returns the distinct chunk references of each table and tenant. */
function readIndexContents(store: TestStore): Record<string, string[]> {
  const found: Record<string, Set<string>> = {};
  const add = (tenant: string, table: string, reader: IndexReader, isMultiTenant: boolean) => {
    const matchers = isMultiTenant ? [tenantMatcher(tenant)] : [];
    for (const { labels, fingerprint, chunks } of reader.series(matchers, 0, 2e12)) {
      for (const chunk of chunks) {
        const set = (found[`${table}/${tenant}`] ??= new Set());
        set.add(`${printLabels(withoutTenant(labels))} ${fingerprint} ${JSON.stringify(chunk)}`);
      }
    }
  };
  for (const [key, bytes] of store.objects) {
    if (!key.includes(".tsdb")) continue;
    const reader = IndexReader.open(key.endsWith(".gz") ? gunzipSync(bytes) : bytes);
    const [, table, tenant, fileName] = key.split("/");
    // A multi-tenant file lies directly in the table's folder, so its key has no fourth part.
    if (fileName !== undefined) add(tenant!, table!, reader, false);
    else for (const item of reader.labelValues("__loki_tenant__")) add(item, table!, reader, true);
  }
  return Object.fromEntries(
    Object.entries(found)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, set]) => [key, [...set].sort()]),
  );
}

interface TestEntry {
  readonly labels: Record<string, string>;
  readonly number: number;
}

/**
 * Describes one chunk of a series. `number` sets the chunk's end time and checksum, so different
 * numbers give different chunks.
 */
function entry(labels: Record<string, string>, number: number): TestEntry {
  return { labels, number };
}

/** Builds a single-tenant index file. Each entry's number determines its chunk. */
function singleTenantFile(
  entries: readonly TestEntry[],
  options: { checksum?: number } = {},
): Uint8Array {
  const writer = new IndexWriter({ version: 2 });
  for (const { labels, number } of entries) {
    const set = createLabels(labels);
    writer.add(set, fingerprint(set), [createChunkRef(number, options.checksum)]);
  }
  return gzipSync(writer.finish());
}

function multiTenantFile(
  entries: readonly (readonly [tenant: string, entry: TestEntry])[],
): Uint8Array {
  const writer = new IndexWriter({ version: 2 });
  for (const [tenant, { labels, number }] of entries) {
    const set = createLabels(labels);
    writer.add(withTenant(set, tenant), fingerprint(set), [createChunkRef(number)]);
  }
  return gzipSync(writer.finish());
}

function createChunkRef(number: number, checksum = number) {
  return { fromMs: 1000, throughMs: 1000 + number, checksum, kb: 1, entries: 1 };
}

/**
 * Returns two offsets inside the series section of an index file. The section's bounds come from
 * the table of contents in the last 76 bytes.
 */
function seriesByteOffsets(bytes: Uint8Array): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const series = Number(view.getBigUint64(bytes.length - 76 + 8));
  const labelIndices = Number(view.getBigUint64(bytes.length - 76 + 16));
  // Series are aligned to 16 bytes.
  const first = Math.ceil(series / 16) * 16;
  return [first + 3, labelIndices - 8];
}

/**
 * Returns the two recorded multi-tenant files, which hold the tenants team-a and team-b. Their
 * names start with a Unix time.
 */
function recordedTable(): [string, Uint8Array][] {
  return readdirSync(RECORDED)
    .filter((name) => name.startsWith("17954"))
    .map((name) => [`index/${TABLE}/${name}`, new Uint8Array(readFileSync(join(RECORDED, name)))]);
}

function recordedBucketIndex(name: string): [string, Uint8Array][] {
  const root = join(BUCKETS, name);
  return readdirSync(join(root, "index"), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".gz"))
    .map((path) => [`index/${path}`, new Uint8Array(readFileSync(join(root, "index", path)))]);
}

function createOptions<T extends object>(
  store: ObjectStore,
  overrides: T & { nowMs?: number; logger?: Logger } = {} as T,
): CompactOptions & T {
  const { nowMs = NOW_MS } = overrides;
  const clock: Clock = {
    now: () => BigInt(nowMs) * 1_000_000n,
    nowMs: () => nowMs,
    ticksMs: () => 0,
    sleep: async () => {},
  };
  return {
    store,
    codecs: GZIP,
    prefix: "index/",
    schema: SCHEMA,
    clock,
    logger: NOOP_LOGGER,
    ...overrides,
  };
}

const SCHEMA: Schema = (["v12", "v13"] as const).map((schema, index) => ({
  fromMs: (index === 0 ? 19000 : 19750) * DAY_MS,
  schema,
  store: "tsdb",
  objectStore: "filesystem",
  indexPrefix: "loki_index_",
  tableMs: DAY_MS,
}));

const GZIP: Codecs = {
  gzip: portableCodecs.gzip,
  compress: (_, bytes) => gzipSync(bytes),
  decompress: (_, bytes, { maxBytes }) => {
    try {
      return gunzipSync(bytes, { maxOutputLength: maxBytes });
    } catch (error) {
      throw new Corrupt("gzip is damaged", { cause: error });
    }
  },
};

/**
 * An in-memory store that simulates a crash by failing every operation after the first
 * `killedAfter`.
 */
class TestStore implements ObjectStore {
  readonly objects: Map<string, Uint8Array>;
  readonly operations: string[] = [];
  killedAfter: number;
  failing: (operation: string) => boolean = () => false;

  constructor(objects: Iterable<[string, Uint8Array]>, options: { killedAfter?: number } = {}) {
    this.objects = new Map(objects);
    this.killedAfter = options.killedAfter ?? Infinity;
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    await this.#enter(`get ${key}`);
    return this.objects.get(key)?.slice();
  }

  async put(key: string, bytes: Uint8Array): Promise<boolean> {
    await this.#enter(`put ${key}`);
    this.objects.set(key, bytes.slice());
    return true;
  }

  async delete(key: string): Promise<void> {
    await this.#enter(`delete ${key}`);
    this.objects.delete(key);
  }

  async folders(prefix: string): Promise<{ folders: string[]; objects: ObjectInfo[] }> {
    await this.#enter(`folders ${prefix}`);
    const below = [...this.objects].filter(([key]) => key.startsWith(prefix)).sort();
    const rest = (key: string) => key.slice(prefix.length);
    const deeper = below.filter(([key]) => rest(key).includes("/"));
    return {
      folders: [...new Set(deeper.map(([key]) => rest(key).split("/")[0]!))],
      objects: below
        .filter(([key]) => !rest(key).includes("/"))
        .map(([key, bytes]) => ({ key, size: bytes.length })),
    };
  }

  async *list(prefix: string): AsyncGenerator<ObjectInfo> {
    await this.#enter(`list ${prefix}`);
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix)).sort();
    yield* keys.map((key) => ({ key, size: this.objects.get(key)!.length }));
  }

  async #enter(operation: string): Promise<void> {
    await undefined;
    if (this.operations.length >= this.killedAfter) throw new Unavailable("killed");
    this.operations.push(operation);
    if (this.failing(operation)) throw new Unavailable(`${operation} fails`);
  }
}
