/**
 * Tests what the server makes of a configuration file at startup: its settings, the object stores
 * that it opens, the per-tenant overrides, and the detection of its memory limit.
 */
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Config } from "../../core/config/config.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import { VolatileObjectStore } from "../../core/lib/in-memory/object-store.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { checkTenant } from "../../core/model/tenant.ts";
import type { LogSource } from "../../core/ports/log-source.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { querierSources } from "../../core/server/settings/querier-sources.ts";
import { memoryLimit } from "../platform/memory.ts";
import { openBucket, openBuckets } from "../stores/open-buckets.ts";
import { openServerStores, type PeriodStore } from "../stores/store-config.ts";
import { UsageError } from "../terminal/flags.ts";
import { loadSettings } from "./config.ts";

const TENANT = checkTenant("a");
const SCHEMA = `schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v12, index: {prefix: loki_index_, period: 24h}}
`;
const FILESYSTEM_STORAGE = "storage_config: {filesystem: {directory: ./data}}\n";

function fixturePath(name: string): string {
  return fileURLToPath(new URL(`../../fixtures/config/${name}`, import.meta.url));
}

async function writeConfig(text: string): Promise<string> {
  const file = join(await mkdtemp(join(tmpdir(), "lokits-config-")), "config.yaml");
  await writeFile(file, text);
  return file;
}

test("a minimal configuration gives the library defaults, except for zstd chunk encoding", async () => {
  const { limits, ingester } = await loadSettings([
    `-config.file=${await writeConfig(SCHEMA + FILESYSTEM_STORAGE)}`,
    "-ingester.wal-replay-memory-ceiling=4GB",
  ]);
  assert.deepEqual(limits.forTenant(TENANT), DEFAULT_LIMITS);
  assert.deepEqual(ingester, { ...DEFAULT_INGESTER, chunkEncoding: "zstd" });
});

test("without a configuration file, all data is in one local directory", async () => {
  const settings = await loadSettings([]);
  assert.equal(settings.verifyOnly, false);
  assert.equal(settings.zeroConfig, true);
  assert.equal(settings.walDir, "./lokits-data/wal");
  assert.equal(settings.dataDir, "./lokits-data");
  assert.deepEqual([settings.http.address, settings.http.port], ["127.0.0.1", 3100]);
  assert.equal(settings.http.authEnabled, false);
  assert.deepEqual(settings.schema, [
    {
      fromMs: 0,
      schema: "v13",
      store: "tsdb",
      objectStore: "filesystem",
      indexPrefix: "index_",
      tableMs: 86_400_000,
    },
  ]);
  const { allowStructuredMetadata, rejectOldSamples, volumeEnabled } =
    settings.limits.forTenant(TENANT);
  assert.deepEqual([allowStructuredMetadata, rejectOldSamples, volumeEnabled], [true, false, true]);
});

test("-verify-config checks the Helm chart's configuration without opening its store", async () => {
  const settings = await loadSettings([
    `-config.file=${fixturePath("seed-rendered.yaml")}`,
    "-verify-config",
  ]);
  assert.equal(settings.verifyOnly, true);
  // These two warnings are Loki's. The tests of core/config cover the others.
  for (const expected of ["max_look_back_period is deprecated", "global timeout not configured"]) {
    assert.ok(
      settings.warnings.some((text) => text.includes(expected)),
      expected,
    );
  }
  // The chart sets a ceiling of 800 MiB and a look-back of 48 hours.
  assert.equal(settings.ingester.wal.replayMemoryCeiling, 800 * 2 ** 20);
  assert.equal(settings.limits.forTenant(TENANT).maxQueryLookbackMs, 48 * 3_600_000);
});

test("an unsupported or incomplete store is rejected with the reason", async () => {
  // The chart's S3 store opens, and uses "plain" (unencoded) chunk keys. The second argument would
  // override the store's URL.
  const helmChart = await openServerStores(
    { config: fixturePath("seed-rendered.yaml") },
    undefined,
  );
  assert.equal(helmChart.stores[0]?.form, "plain");
  const assertRejected = async (change: [string, string], message: string) => {
    const file = await writeConfig((SCHEMA + FILESYSTEM_STORAGE).replace(...change));
    await assert.rejects(openServerStores({ config: file }, undefined), { message });
  };
  await assertRejected(
    ["object_store: filesystem", "object_store: swift"],
    "not implemented: swift store, use its S3 API through object_store: s3 with storage_config.aws",
  );
  await assertRejected(
    ["object_store: filesystem", "object_store: gcs"],
    "the object store gcs has no bucket: set bucket_name",
  );
  await assertRejected(
    ["object_store: filesystem", "object_store: foo"],
    "Unrecognized storage client foo, choose one of: aws, s3, gcs, azure, alibabacloud, swift, bos, cos, filesystem",
  );
  await assertRejected(
    ["store: tsdb", "store: foo"],
    "Unrecognized storage client foo, choose one of: boltdb-shipper, tsdb",
  );
  await assertRejected(
    [FILESYSTEM_STORAGE, ""],
    "the object store filesystem has no folder: set storage_config.filesystem.directory",
  );
});

test("openServerStores() returns the configured store and schema", async () => {
  const { schema, stores } = await openServerStores(
    { config: fixturePath("push-limits.yaml") },
    undefined,
  );
  const [{ form, indexPrefix, periods = [] }, ...others] = stores as [PeriodStore];
  assert.deepEqual([form, indexPrefix, schema.length], ["filesystem", "index/", 1]);
  assert.deepEqual([[...periods], others.length], [schema, 0]);
  assert.equal(schema[0]?.fromMs, Date.UTC(2020, 0, 1));
});

test("openServerStores() keeps the file's schema when the store URL is overridden", async () => {
  const { schema } = await openServerStores(
    { config: fixturePath("seed-rendered.yaml") },
    "file:///tmp/nowhere",
  );
  assert.equal(schema[0]?.indexPrefix, "loki_index_");
});

test("a schema with several stores opens each store once, oldest first", async () => {
  const period = (from: string, store: string, rest = "") =>
    `    - {from: ${from}, store: tsdb, object_store: ${store}, schema: v13, index: {prefix: i_, period: 24h${rest}}}\n`;
  const text = `schema_config:
  configs:
${period("2023-01-01", "filesystem")}${period("2023-02-01", "s3")}${period("2023-03-01", "cold")}${period("2023-04-01", "aws")}${period("2023-05-01", "s3", ", path_prefix: b/")}
storage_config:
  filesystem: {directory: ./data}
  aws: {s3: "inmemory:///x"}
  named_stores: {filesystem: {cold: {directory: ./cold}}}
`;
  const { schema, stores } = await openServerStores({ config: await writeConfig(text) }, undefined);
  assert.equal(schema.length, 5);
  assert.deepEqual(
    stores.map(({ form, periods = [], indexPrefix }) => [
      form,
      [...periods].map((period) => schema.indexOf(period)),
      indexPrefix,
    ]),
    [
      ["filesystem", [0], "index/"],
      // "s3" and "aws" name the same store.
      ["plain", [1, 3], "index/"],
      ["filesystem", [2], "index/"],
      ["plain", [4], "b/"],
    ],
  );
  // The last period has its own entry because of its index prefix, but shares the S3 client.
  assert.equal(stores[1]?.objects, stores[3]?.objects);
  const location = { store: undefined, config: await writeConfig(text), logger: NOOP_LOGGER };
  // `openBucket` requires a single store.
  await assert.rejects(openBucket(location), UsageError);
  assert.equal((await openBuckets(location)).all.length, 4);
});

test("shared_store keeps the index apart from the chunks", async () => {
  const shared = `storage_config: {filesystem: {directory: ./data}, aws: {s3: "inmemory:///x"}, tsdb_shipper: {shared_store: s3}}\n`;
  const [store] = (
    await openServerStores({ config: await writeConfig(SCHEMA + shared) }, undefined)
  ).stores;
  assert.ok(store?.indexObjects !== undefined && store.indexObjects !== store.objects);
  const same = `storage_config: {filesystem: {directory: ./data}, tsdb_shipper: {shared_store: filesystem}}\n`;
  const [sameStore] = (
    await openServerStores({ config: await writeConfig(SCHEMA + same) }, undefined)
  ).stores;
  assert.equal(sameStore?.indexObjects, undefined);
});

async function readIndexPrefix(text: string): Promise<string | undefined> {
  return (await openServerStores({ config: await writeConfig(text) }, undefined)).stores[0]
    ?.indexPrefix;
}

test("a period's index prefix overrides the shipper's", async () => {
  const shipper = `storage_config: {filesystem: {directory: d}, tsdb_shipper: {shared_store_key_prefix: a/}}`;
  assert.equal(await readIndexPrefix(SCHEMA + shipper), "a/");
  const periodWithPrefix = SCHEMA.replace("period: 24h", "period: 24h, path_prefix: b/");
  assert.equal(await readIndexPrefix(periodWithPrefix + shipper), "b/");
});

test("overrides are reloaded, and an invalid file keeps the previous ones", async () => {
  const overrides = await writeConfig("overrides: {a: {max_query_series: 7}}");
  const file = await writeConfig(
    `${SCHEMA}${FILESYSTEM_STORAGE}runtime_config: {file: ${overrides}}\n`,
  );
  const { limits } = await loadSettings([`-config.file=${file}`]);
  assert.equal(limits.forTenant(TENANT).maxQuerySeries, 7);
  // A tenant without overrides gets the default.
  assert.equal(limits.forTenant(checkTenant("b")).maxQuerySeries, 500);

  await writeFile(overrides, "overrides: {a: {max_query_series: 8}}");
  await limits.reload();
  assert.equal(limits.forTenant(TENANT).maxQuerySeries, 8);

  await writeFile(overrides, "overrides: {a: {retention_stream: [{selector: '{', period: 24h}]}}");
  await assert.rejects(limits.reload(), /invalid override for tenant a: invalid labels matchers: /);
  assert.equal(limits.forTenant(TENANT).maxQuerySeries, 8);
});

test("a file that is not UTF-8 is rejected with the line number", async () => {
  const file = await writeConfig("");
  await writeFile(file, Buffer.from("target: all\nhttp_prefix: \xff\n", "latin1"));
  await assert.rejects(loadSettings([`-config.file=${file}`]), {
    message: `failed parsing config: ${file}: yaml: line 2: invalid UTF-8; the file has to be written in UTF-8`,
  });
});

test("memoryLimit() returns the cgroup limit, capped at the machine's memory", () => {
  const limitWithFiles = (files: Record<string, string>) => memoryLimit((path) => files[path]);
  assert.equal(limitWithFiles({ "/sys/fs/cgroup/memory.max": "1048576\n" }), 1048576);
  assert.equal(
    limitWithFiles({ "/sys/fs/cgroup/memory/memory.limit_in_bytes": "2097152\n" }),
    2097152,
  );
  const machineMemory = limitWithFiles({});
  assert.equal(limitWithFiles({ "/sys/fs/cgroup/memory.max": "max\n" }), machineMemory);
  // This number means "unlimited" in cgroup v1.
  assert.equal(
    limitWithFiles({ "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712" }),
    machineMemory,
  );
});

test("memoryLimit() honors the limits of a systemd service and its slice", () => {
  const limitOf = (groups: string, files: Record<string, string>) =>
    memoryLimit((path) => (path === "/proc/self/cgroup" ? groups : files[path]));
  const slice = "/sys/fs/cgroup/system.slice";
  const serviceGroup = "/system.slice/lokits.service";
  const service = { [`${slice}/lokits.service/memory.max`]: "2097152\n" };
  assert.equal(limitOf(`0::${serviceGroup}\n`, service), 2097152);
  assert.equal(
    limitOf(`0::${serviceGroup}\n`, { ...service, [`${slice}/memory.max`]: "4096\n" }),
    4096,
  );
  const cgroupV1Files = {
    [`/sys/fs/cgroup/memory${serviceGroup}/memory.limit_in_bytes`]: "8192\n",
  };
  assert.equal(limitOf(`5:cpu:/\n4:memory:${serviceGroup}\n0::/\n`, cgroupV1Files), 8192);
});

test("object_prefix puts every object of a bucket below a folder", async () => {
  const text = (kind: string) =>
    SCHEMA.replace("filesystem", kind) +
    `storage_config: {object_prefix: loki/, aws: {s3: "inmemory:///x"}, filesystem: {directory: d}}\n`;
  const { stores } = await openServerStores({ config: await writeConfig(text("s3")) }, undefined);
  const { put } = VolatileObjectStore.prototype;
  const keys: string[] = [];
  // Record the key that reaches the underlying store.
  VolatileObjectStore.prototype.put = async (key) => {
    keys.push(key);
    return true;
  };
  try {
    await stores[0]!.objects.put("a", new Uint8Array());
  } finally {
    VolatileObjectStore.prototype.put = put;
  }
  assert.deepEqual(keys, ["loki/a"]);
  await assert.rejects(
    openServerStores({ config: await writeConfig(text("filesystem")) }, undefined),
    {
      message:
        "not implemented yet: object_prefix in a folder, only in a bucket; filesystem has loki/",
    },
  );
});

test("querierSources() honours query_store_only and query_ingester_only", () => {
  const [ingester, store, storeWithRecentChunks] = ["ingester", "store", "recent"].map(
    (name) => ({ name }) as unknown as LogSource,
  );
  const sourcesWith = (...set: string[]) =>
    querierSources(new Config([new Map(set.map((key) => [`querier.${key}`, true]))]), {
      ingester: ingester!,
      store: store!,
      both: [ingester!, storeWithRecentChunks!],
    });
  assert.deepEqual(sourcesWith(), [ingester, storeWithRecentChunks]);
  assert.equal(sourcesWith("query_store_only")[0], store);
  assert.equal(sourcesWith("query_store_only").length, 1);
  assert.equal(sourcesWith("query_ingester_only")[0], ingester);
  assert.equal(sourcesWith("query_ingester_only").length, 1);
});
