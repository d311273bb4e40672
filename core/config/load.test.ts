// biome-ignore-all lint/suspicious/noTemplateCurlyInString: such texts are what is expanded.
/** Tests loading end to end: precedence, derived values and the recorded configurations. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { type LoadedConfig, loadConfig } from "./load.ts";
import { listProblems } from "./testing/list-problems.ts";

const SCHEMA = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

async function load(text: string, ...args: string[]): Promise<LoadedConfig> {
  return await loadConfig({
    args: ["-config.file=x.yaml", ...args],
    readFile: async (path) => (path === "x.yaml" ? text : undefined),
    env: { HOME: "/home/loki" },
  });
}

interface ValueCase {
  readonly yaml?: string;
  readonly flags?: readonly string[];
  readonly key: string;
  readonly expected: unknown;
}

/** Registers a test of one setting's loaded value. `origin` describes where it comes from. */
function testValue(origin: string, { yaml = "", flags = [], key, expected }: ValueCase): void {
  test(`${origin}: ${key} is ${expected}`, async () => {
    const { config } = await load(SCHEMA + yaml, ...flags);
    assert.deepEqual(config.value(key), expected);
  });
}

function testRejects(
  name: string,
  text: string,
  expected: readonly string[],
  ...args: string[]
): void {
  test(`${name} is rejected`, async () => {
    await assert.rejects(load(text, ...args), (error) => {
      assert.ok(error instanceof ConfigError);
      assert.deepEqual(listProblems(error), expected);
      return true;
    });
  });
}

const IDLE_PERIOD_KEY = "ingester.chunk_idle_period";
const MINUTE = 60_000_000_000n;
const HOUR = 60n * MINUTE;
testValue("by default", { key: IDLE_PERIOD_KEY, expected: 30n * MINUTE });
testValue("the file sets it", {
  yaml: "ingester: {chunk_idle_period: 1h}",
  key: IDLE_PERIOD_KEY,
  expected: HOUR,
});
testValue("a flag sets it", {
  key: IDLE_PERIOD_KEY,
  expected: 2n * HOUR,
  flags: ["-ingester.chunks-idle-period=2h"],
});
testValue("a flag overrides the file", {
  yaml: "ingester: {chunk_idle_period: 1h}",
  key: IDLE_PERIOD_KEY,
  expected: 2n * HOUR,
  flags: ["-ingester.chunks-idle-period=2h"],
});
testValue("the path prefix", {
  yaml: "common: {path_prefix: /loki/}",
  key: "ingester.wal.dir",
  expected: "/loki/wal",
});
testValue("the file overrides the path prefix", {
  yaml: "common: {path_prefix: /loki}\ningester: {wal: {dir: /w}}",
  key: "ingester.wal.dir",
  expected: "/w",
});
testValue("an explicit default overrides the path prefix", {
  yaml: "common: {path_prefix: /loki}\ningester: {wal: {dir: wal}}",
  key: "ingester.wal.dir",
  expected: "wal",
});
testValue("a flag overrides the path prefix", {
  yaml: "common: {path_prefix: /loki}",
  key: "ingester.wal.dir",
  expected: "/f",
  flags: ["-ingester.wal-dir=/f"],
});
testValue("the path prefix", {
  yaml: "common: {path_prefix: /loki}",
  key: "ruler.rule_path",
  expected: "/loki/rules-temp",
});
testValue("the path prefix", {
  yaml: "common: {path_prefix: /loki}",
  key: "compactor.working_directory",
  expected: "/loki/compactor",
});
testValue("the path prefix", {
  yaml: "common: {path_prefix: /loki}",
  key: "storage_config.filesystem.directory",
  expected: "/loki/chunks",
});
testValue("the path prefix with tsdb", {
  yaml: "common: {path_prefix: /loki}",
  key: "storage_config.tsdb_shipper.active_index_directory",
  expected: "/loki/tsdb-shipper-active",
});
testValue("the path prefix without boltdb-shipper", {
  yaml: "common: {path_prefix: /loki}",
  key: "storage_config.boltdb_shipper.cache_location",
  expected: "",
});

testValue("the replication factor", {
  yaml: "common: {replication_factor: 1}",
  key: "ingester.lifecycler.ring.replication_factor",
  expected: 1,
});
testValue("the replication factor", {
  yaml: "common: {replication_factor: 1}",
  key: "index_gateway.ring.replication_factor",
  expected: 1,
});

const IN_MEMORY_RING = "ring: {kvstore: {store: inmemory}}";
testValue("common.ring", {
  yaml: `common: {${IN_MEMORY_RING}}`,
  key: "ingester.lifecycler.ring.kvstore.store",
  expected: "inmemory",
});
testValue("common.ring", {
  yaml: `common: {${IN_MEMORY_RING}}`,
  key: "compactor.compactor_ring.kvstore.store",
  expected: "inmemory",
});
testValue("common.ring", {
  yaml: `common: {${IN_MEMORY_RING}}`,
  key: "ruler.ring.kvstore.prefix",
  expected: "rulers/",
});
testValue("common.ring", {
  yaml: "common: {ring: {heartbeat_timeout: 5m}}",
  key: "ingester.lifecycler.ring.heartbeat_timeout",
  expected: 5n * MINUTE,
});
testValue("common.ring", {
  yaml: "common: {ring: {instance_port: 9}}",
  key: "ingester.lifecycler.port",
  expected: 9,
});
testValue("a component's ring overrides common.ring", {
  yaml: `common: {${IN_MEMORY_RING}}\ndistributor: {ring: {kvstore: {store: etcd}}}`,
  key: "distributor.ring.kvstore.store",
  expected: "etcd",
});
testValue("with join_members", {
  yaml: "memberlist: {join_members: [a]}",
  key: "ruler.ring.kvstore.store",
  expected: "memberlist",
});
testValue("with join_members, and a common.ring without a store", {
  yaml: "common: {ring: {instance_id: a}}\nmemberlist: {join_members: [a]}",
  key: "ingester.lifecycler.ring.kvstore.store",
  expected: "memberlist",
});
testValue("common.ring overrides join_members", {
  yaml: `common: {${IN_MEMORY_RING}}\nmemberlist: {join_members: [a]}`,
  key: "ruler.ring.kvstore.store",
  expected: "inmemory",
});
testValue("the ingester's ring", {
  yaml: `ingester: {lifecycler: {${IN_MEMORY_RING}}}`,
  key: "query_scheduler.scheduler_ring.kvstore.store",
  expected: "inmemory",
});
testValue("the ingester's ring is not copied to a configured ring", {
  yaml: `ingester: {lifecycler: {${IN_MEMORY_RING}}}\ndistributor: {ring: {heartbeat_period: 1s}}`,
  key: "distributor.ring.kvstore.store",
  expected: "consul",
});
testValue("the instance's address", {
  yaml: "common: {instance_addr: 10.0.0.1}",
  key: "ingester.lifecycler.address",
  expected: "10.0.0.1",
});
testValue("the instance's address", {
  yaml: "common: {instance_addr: 10.0.0.1}",
  key: "memberlist.advertise_addr",
  expected: "10.0.0.1",
});
testValue("the common ring's address takes precedence over the instance's", {
  yaml: "common: {instance_addr: 10.0.0.1, ring: {instance_addr: 10.0.0.2}}",
  key: "ingester.lifecycler.address",
  expected: "10.0.0.2",
});
testValue("the common ring's interfaces take precedence over the instance's", {
  yaml: "common: {instance_interface_names: [eth1], ring: {instance_interface_names: [eth2]}}",
  key: "ingester.lifecycler.interface_names",
  expected: ["eth2"],
});
testValue("persisted tokens", {
  yaml: "common: {path_prefix: /l, persist_tokens: true}",
  key: "ingester.lifecycler.tokens_file_path",
  expected: "/l/ingester.tokens",
});

testValue("common.storage on disk", {
  yaml: "common: {storage: {filesystem: {chunks_directory: /c}}}",
  key: "storage_config.filesystem.directory",
  expected: "/c",
});
testValue("common.storage on disk", {
  yaml: "common: {storage: {filesystem: {rules_directory: /r}}}",
  key: "ruler.storage.local.directory",
  expected: "/r",
});
testValue("common.storage in S3", {
  yaml: "common: {storage: {s3: {bucketnames: b}}}",
  key: "storage_config.aws.bucketnames",
  expected: "b",
});
testValue("common.storage in S3", {
  yaml: "common: {storage: {s3: {bucketnames: b}}}",
  key: "ruler.storage.type",
  expected: "s3",
});
testValue("storage_config overrides common.storage", {
  yaml: "common: {storage: {s3: {bucketnames: b}}}\nstorage_config: {aws: {bucketnames: own}}",
  key: "storage_config.aws.bucketnames",
  expected: "own",
});
testValue("the newest period", { key: "compactor.delete_request_store", expected: "filesystem" });
testValue("without a frontend or scheduler address", {
  key: "query_scheduler.use_scheduler_ring",
  expected: true,
});
testValue("with a frontend address", {
  yaml: "frontend_worker: {frontend_address: a:1}",
  key: "query_scheduler.use_scheduler_ring",
  expected: false,
});
testValue("without a chunk cache", {
  key: "chunk_store_config.chunk_cache_config.embedded_cache.enabled",
  expected: true,
});
testValue("memcached for chunks", {
  yaml: "chunk_store_config: {chunk_cache_config: {memcached_client: {host: m}}}",
  key: "chunk_store_config.chunk_cache_config.embedded_cache.enabled",
  expected: false,
});
testValue("a cache of index queries", {
  yaml: "storage_config: {index_queries_cache_config: {memcached_client: {host: m}}}",
  key: "ingester.chunk_retain_period",
  expected: 6n * MINUTE, // The default `index_cache_validity` plus one minute.
});
// Without a query timeout, the default of `querier.engine.timeout` applies.
testValue("no timeout", { key: "limits_config.query_timeout", expected: 5n * MINUTE });
testValue("the engine's timeout", {
  yaml: "querier: {engine: {timeout: 2h}}",
  key: "limits_config.query_timeout",
  expected: 2n * HOUR,
});
testValue("the limits' timeout", {
  yaml: "limits_config: {query_timeout: 1h}\nquerier: {engine: {timeout: 2h}}",
  key: "limits_config.query_timeout",
  expected: HOUR,
});
testValue("with the legacy max_look_back_period", {
  yaml: "chunk_store_config: {max_look_back_period: 48h}\nlimits_config: {max_query_lookback: 1h}",
  key: "limits_config.max_query_lookback",
  expected: 48n * HOUR,
});

testRejects("an empty schema", "schema_config: {}", [
  "invalid schema config: must specify at least one schema configuration",
]);
testRejects("persist_tokens without path_prefix", `${SCHEMA}common: {persist_tokens: true}`, [
  "if persist_tokens is true, path_prefix MUST be defined",
]);
testRejects(
  "two stores in common",
  `${SCHEMA}common: {storage: {s3: {bucketnames: b}, filesystem: {chunks_directory: c}}}`,
  [
    "too many storage configs provided in the common config, please only define one storage backend",
  ],
);

const HINT =
  ". Use `-config.expand-env=true` flag if you want to expand environment variables in your config file";

test("parse errors have Loki's format", async () => {
  const message = (hint: string) =>
    `failed parsing config: x.yaml: yaml: unmarshal errors:\n  line 2: field foo not found in type ingester.Config${hint}`;
  const text = "ingester:\n  foo: 1\n";
  await assert.rejects(load(text), { kind: "file", message: message(HINT) });
  await assert.rejects(load(text, "-config.expand-env"), { kind: "file", message: message("") });
});

test("an unexpanded variable causes a single error with its position", async () => {
  const first = 'yaml: line 1: unexpected "{"; a value that contains it must be quoted (column 24)';
  const text = `common: {path_prefix: \${P:-/x}, replication_factor: \${N:-1}}${SCHEMA}`;
  const message = `failed parsing config: x.yaml: ${first}${HINT}`;
  await assert.rejects(load(text), { kind: "file", message });
  await load(text, "-config.expand-env");
});

test("an unexpanded variable is reported in both valid and invalid files", async () => {
  const expectedWarning = `x.yaml:2: \${HOME} and other variables are not expanded${HINT}`;
  const text = `# \${X}\ncommon: {path_prefix: "\${HOME}"}\n${SCHEMA}`;
  assert.deepEqual(
    (await load(text)).warnings.filter((warning) => warning.includes("$")),
    [expectedWarning],
  );
  const expanded = await load(text, "-config.expand-env");
  assert.deepEqual(
    expanded.warnings.filter((warning) => warning.includes("$")),
    [],
  );
  const wrong = `${text}server: {http_listen_port: x}`;
  await assert.rejects(load(wrong, "-verify-config"), (error: Error) =>
    error.message.endsWith(expectedWarning),
  );
});

test("a file that cannot be read is named", async () => {
  const readFile = async () => {
    throw Object.assign(new Error("EISDIR: it is a directory"), { code: "EISDIR" });
  };
  await assert.rejects(loadConfig({ args: ["-config.file=/etc"], readFile, env: {} }), {
    message: "failed parsing config: /etc: EISDIR: it is a directory",
  });
});

test("a missing file gets Loki's error message", async () => {
  const readFile = async () => undefined;
  await assert.rejects(loadConfig({ args: ["-config.file=a.yaml, b.yaml"], readFile, env: {} }), {
    kind: "file",
    message:
      "failed parsing config: a.yaml, b.yaml does not exist, set config.file for custom config path",
  });
});

test("the first file that exists is taken", async () => {
  const readFile = async (path: string) => {
    if (path === "b.yaml") return SCHEMA;
    throw Object.assign(new Error(`no ${path}`), { code: "ENOENT" });
  };
  const { file } = await loadConfig({ args: ["-config.file=a.yaml, b.yaml"], readFile, env: {} });
  assert.equal(file, "b.yaml");
});

test("variables are expanded only with -config.expand-env", async () => {
  const text = `${SCHEMA}common: {path_prefix: "\${HOME}"}`;
  assert.equal(
    (await load(text, "-config.expand-env=true")).config.text("ingester.wal.dir"),
    "/home/loki/wal",
  );
  assert.equal((await load(text)).config.text("ingester.wal.dir"), "${HOME}/wal");
  await assert.rejects(load("a: ${HOME", "-config.expand-env"), {
    message: "failed parsing config: missing closing brace: line 1 has ${HOME",
  });
});

function fixture(name: string): string {
  return readFileSync(new URL(`../../fixtures/config/${name}`, import.meta.url), "utf8");
}

test("the Helm chart's configuration is valid, with two Loki warnings and two no-effect warnings", async () => {
  const { config, verify, warnings } = await load(fixture("seed-rendered.yaml"), "-verify-config");
  assert.ok(verify);
  // The two other warnings are about a deprecated key and the query timeout.
  assert.equal(warnings.filter((text) => / ha(s|ve) no effect: /.test(text)).length, 2);
  assert.equal(warnings.length, 2 + 2);
  assert.match(warnings.join("\n"), /enforce_metric_name has no effect/);
  assert.match(warnings.join("\n"), /max_look_back_period.*deprecated/);
  assert.match(warnings.join("\n"), /global timeout not configured/);
  assert.equal(config.text("distributor.ring.kvstore.store"), "memberlist");
  assert.equal(config.bytes("ingester.wal.replay_memory_ceiling"), 800 * 2 ** 20);
});

test("the Helm chart's configuration is valid for each of its roles", async () => {
  const roles = [
    "distributor",
    "ingester",
    "querier",
    "query-frontend",
    "query-scheduler",
    "compactor",
    "index-gateway",
    "ruler",
  ];
  for (const role of roles) {
    assert.equal((await load(fixture("seed-rendered.yaml"), `-target=${role}`)).target, role);
  }
});

test("the configuration of the recorded pushes loads", async () => {
  const { config } = await load(fixture("push-limits.yaml"));
  assert.equal(config.bytes("limits_config.per_stream_rate_limit"), 5 * 1024);
  assert.equal(config.text("storage_config.filesystem.directory"), "./data/chunks");
});

test("a Loki 3 chart configuration loads without warnings about disabled components", async () => {
  const text = fixture("newer-chart.yaml");
  const args = ["-config.file=x", "-target=all"];
  const { config, warnings } = await loadConfig({ args, readFile: async () => text, env: {} });
  assert.equal(config.text("storage_config.aws.bucketnames"), "chunks");
  assert.equal(config.text("ingester.wal.dir"), "/var/loki/wal");
  for (const name of ["ui", "bloom_gateway", "bloom_build", "operational_config"]) {
    assert.deepEqual(
      warnings.filter((warning) => warning.startsWith(name)),
      [],
    );
  }
  for (const warning of warnings) assert.match(warning, / ha(s|ve) no effect: /);
});

test("the built-in configuration applies without a file", async () => {
  const { config, file, warnings } = await loadConfig({
    args: [],
    readFile: async () => undefined,
    env: {},
  });
  assert.equal(file, undefined);
  assert.deepEqual(warnings, []);
  assert.equal(config.text("server.http_listen_address"), "127.0.0.1");
  assert.equal(config.bool("auth_enabled"), false);
  assert.equal(config.text("storage_config.filesystem.directory"), "./lokits-data/chunks");
});

test("blocks without effect give one warning each", async () => {
  const { warnings } = await load(
    `${SCHEMA}ui: {enabled: true}\nstorage_config: {bigtable: {project: p}}`,
  );
  assert.deepEqual(
    warnings.filter((warning) => warning.includes("no effect")),
    [
      "storage_config.bigtable has no effect: lokits has no such index store, only tsdb and boltdb-shipper",
      "ui has no effect: lokits has no such component",
    ],
  );
});

test("a file at Loki's default path causes a warning that it was not loaded", async () => {
  const loadWarnings = async (files: Record<string, string>, ...args: string[]) => {
    const readFile = async (path: string) => files[path];
    return (await loadConfig({ args, readFile, env: {} })).warnings;
  };
  assert.deepEqual(await loadWarnings({ "config/config.yaml": SCHEMA }), [
    "config/config.yaml was found but not loaded; use -config.file=config/config.yaml",
  ]);
  assert.deepEqual(await loadWarnings({ "config.yaml": "name: another program's\n" }), []);
  const named = await loadWarnings({ "config.yaml": SCHEMA, x: SCHEMA }, "-config.file=x");
  assert.ok(named.every((warning) => !warning.includes("config.yaml")));
});
