/** Tests that invalid values and combinations are rejected with Loki's messages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { type LoadedConfig, loadConfig } from "./load.ts";
import { listProblems } from "./testing/list-problems.ts";

const SCHEMA = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

async function load(text: string): Promise<LoadedConfig> {
  return await loadConfig({ args: ["-config.file=x.yaml"], readFile: async () => text, env: {} });
}

function testRejects(name: string, text: string, expected: readonly string[]): void {
  test(`${name} is rejected`, async () => {
    await assert.rejects(load(text), (error) => {
      assert.ok(error instanceof ConfigError);
      assert.deepEqual(listProblems(error), expected);
      return true;
    });
  });
}

/** Returns a `schema_config` whose one period has the extra keys appended. */
function schemaWith(extraKeys: string): string {
  return `schema_config: {configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v12, index: {prefix: i_, period: 24h}, ${extraKeys}}]}`;
}
const VALID_SCHEMA = schemaWith("chunks: {}");
const SCHEMA_ERROR = "invalid schema config: ";
testRejects("an old schema", VALID_SCHEMA.replace("v12", "v8"), [
  `${SCHEMA_ERROR}invalid schema version`,
]);
testRejects("schema v14", VALID_SCHEMA.replace("v12", "v14"), [
  `${SCHEMA_ERROR}invalid schema version: v14 is not supported, lokits reads and writes v9 to v13`,
]);
testRejects("a future schema", VALID_SCHEMA.replace("v12", "v15"), [
  `${SCHEMA_ERROR}invalid schema version`,
]);
testRejects("a non-numeric schema version", VALID_SCHEMA.replace("v12", "abc"), [
  `${SCHEMA_ERROR}invalid schema version: strconv.Atoi: parsing "abc": invalid syntax`,
]);
testRejects("a TSDB index period other than 24h", VALID_SCHEMA.replace("24h", "7d"), [
  `${SCHEMA_ERROR}tsdb must always have periodic config for index set to 24h`,
]);
testRejects("no row shards", schemaWith("row_shards: 0"), [
  `${SCHEMA_ERROR}must have row_shards > 0 (current: 0) for schema (v12)`,
]);
testRejects(
  "an index period that is not a multiple of 24h",
  VALID_SCHEMA.replace("24h", "30h").replace("tsdb", "boltdb"),
  [`${SCHEMA_ERROR}the table period must be a multiple of 24h (1h for schema v1)`],
);
for (const prefix of ["../i_", "a//i_", "/i_"]) {
  testRejects(`a table prefix ${prefix}`, VALID_SCHEMA.replace("i_", prefix), [
    `${SCHEMA_ERROR}index prefix is "${prefix}", want the beginning of a name such as "index_"`,
  ]);
}
for (const path of ["index", "../storage/tsdb/", "/index/"]) {
  testRejects(`tables in ${path}`, VALID_SCHEMA.replace("i_", `i_, path_prefix: "${path}"`), [
    `${SCHEMA_ERROR}index path_prefix is "${path}", want a folder such as "index/"`,
  ]);
}
// The replacement strips the two header lines, so the same period appears twice.
testRejects("periods out of order", SCHEMA + SCHEMA.replace(/\n.*\n.*\n/, "\n"), [
  `${SCHEMA_ERROR}from time in schemas must be distinct and in increasing order`,
]);

function testInvalid(text: string, expected: string): void {
  testRejects(text, SCHEMA + text, [expected]);
}
testInvalid(
  "ingester: {chunk_encoding: foo}",
  "invalid ingester config: invalid encoding: foo, supported: none, gzip, lz4-64k, snappy, lz4-256k, lz4-1M, lz4, flate, zstd",
);
testInvalid(
  "ingester: {index_shards: 33}",
  "Incompatible inverted index shard factor on ingester: It must be a power of two, got 33",
);
testInvalid(
  "ingester: {index_shards: 0}",
  "invalid ingester config: invalid ingester index shard factor: 0",
);
testInvalid(
  "ingester: {wal: {checkpoint_duration: 0s}}",
  "invalid ingester config: invalid checkpoint duration: 0s",
);
testInvalid(
  "ingester: {max_transfer_retries: 1}",
  "invalid ingester config: the use of the write ahead log (WAL) is incompatible with chunk transfers. It's suggested to use the WAL. Please try setting ingester.max-transfer-retries to 0 to disable transfers",
);
testInvalid(
  "ingester: {wal: {sync: sometimes}}",
  'invalid ingester config: wal.sync is "sometimes", want commit, interval or never',
);
testInvalid(
  "querier: {query_store_only: true, query_ingester_only: true}",
  "invalid querier config: querier.query_store_only and querier.query_ingester_only cannot both be true",
);
testInvalid(
  "frontend_worker: {frontend_address: a, scheduler_address: b}",
  "invalid frontend-worker config: frontend address and scheduler address are mutually exclusive, please use only one",
);
testInvalid(
  "compactor: {max_compaction_parallelism: 0}",
  "invalid compactor config: max compaction parallelism must be >= 1",
);
testInvalid(
  "compactor: {retention_enabled: true, apply_retention_interval: 15m}",
  "invalid compactor config: interval for applying retention should either be set to a 0 or a multiple of compaction interval",
);
testInvalid(
  "query_range: {split_queries_by_interval: 1h}",
  "invalid queryrange config: the yaml flag `split_queries_by_interval` must now be set in the `limits_config` section instead of the `query_range` config section",
);
testInvalid(
  "query_range: {results_cache: {compression: foo}}",
  "invalid queryrange config: unsupported compression type: foo",
);
testInvalid(
  "limits_config: {deletion_mode: foo}",
  "invalid limits config: unknown deletion mode: must be one of disabled|filter-only|filter-and-delete",
);
testInvalid(
  "limits_config: {retention_stream: [{selector: '{a=\"b\"}', period: 23h}]}",
  "invalid limits config: retention period must be >= 24h was 23h",
);
testInvalid(
  "ruler: {evaluation: {mode: x}}",
  "invalid ruler config: invalid evaluation mode: x. Acceptable modes are: local, remote",
);
testInvalid(
  "ruler: {sharding_strategy: x}",
  'invalid ruler config: invalid sharding strategy "x", supported strategies are [default shuffle-sharding]',
);
testInvalid(
  "ruler: {remote_write: {enabled: true}}",
  "invalid ruler config: invalid ruler remote-write config: remote-write enabled but no clients URL are configured",
);
testInvalid(
  "storage_config: {tsdb_shipper: {shared_store_key_prefix: index}}",
  "invalid storage config: invalid tsdb config: shared store key prefix should end with a path separator i.e '/'",
);
testInvalid(
  "storage_config: {tsdb_shipper: {shared_store_key_prefix: /index/}}",
  "invalid storage config: invalid tsdb config: shared store key prefix should never start with a path separator i.e '/'",
);
testInvalid(
  "storage_config: {aws: {signature_version: v3}}",
  "invalid storage config: invalid AWS Storage config: invalid S3 Storage config: unsupported signature version",
);
testInvalid(
  "storage_config: {named_stores: {filesystem: {aws: {directory: /a}}}}",
  'invalid storage config: named store "aws" should not match with the name of a predefined storage type',
);
testInvalid("server: {log_level: foo}", 'unrecognized log level "foo"');
testInvalid("server: {log_format: foo}", 'unrecognized log format "foo"');
testInvalid(
  "index_gateway: {mode: x}",
  "mode x not supported. list of supported modes: simple (default), ring",
);
testInvalid("target: backend", "invalid target, cannot run backend target with legacy read mode");
testInvalid(
  "target: overrides-exporter",
  "overrides-exporter has been enabled, but no runtime configuration file was configured",
);

test("all invalid values are reported together", async () => {
  const text = `${SCHEMA}server: {log_level: foo}\nlimits_config: {deletion_mode: x}\n`;
  await assert.rejects(
    load(text),
    (error) => error instanceof ConfigError && listProblems(error).length === 2,
  );
});

const STORAGE_ERROR = "invalid storage config: ";
testRejects(
  "use_thanos_objstore without a store",
  `${SCHEMA}storage_config: {use_thanos_objstore: true}`,
  [
    `${STORAGE_ERROR}use_thanos_objstore is on, and storage_config.object_store.filesystem.dir is not set`,
  ],
);
test("a prefix without a slash and a chunk delimiter are accepted", async () => {
  for (const block of [
    "object_prefix: loki",
    "aws: {chunk_delimiter: _}",
    "named_stores: {aws: {n: {chunk_delimiter: _}}}",
  ])
    await assert.doesNotReject(load(`${SCHEMA}storage_config: {${block}}`));
});

testRejects("an unknown KV store type", `${SCHEMA}common: {ring: {kvstore: {store: foo}}}`, [
  "invalid KV store type: foo",
]);
for (const [text, expected] of [
  ["server: {http_listen_port: 99999}", "server.http_listen_port is 99999, want 0 to 65535"],
  ["ingester: {concurrent_flushes: 0}", "ingester.concurrent_flushes is 0, want at least 1"],
  ["ingester: {flush_check_period: 0s}", "ingester.flush_check_period is 0s, want at least 1ms"],
  ["compactor: {compaction_interval: 0}", "compactor.compaction_interval is 0s, want at least 1ms"],
  ["shutdown_delay: -5s", "shutdown_delay is -5s, want at least 0s"],
  [
    "storage_config: {max_bytes_in_flight: 0}",
    "storage_config.max_bytes_in_flight is 0B, want at least 1",
  ],
  [
    "limits_config: {ingestion_rate_mb: .nan}",
    "limits_config.ingestion_rate_mb is .nan, want a number",
  ],
] as const) {
  testRejects(text, `${SCHEMA}${text}`, [expected]);
}

test("problems from the check callback are reported with their position", async () => {
  const verify = async (text: string) =>
    await loadConfig({
      args: ["-config.file=x.yaml", "-verify-config"],
      env: {},
      readFile: async () => SCHEMA + text,
      check: (config) => (config.text("http_prefix") === "x" ? ["x is no prefix"] : []),
    });
  // `SCHEMA` takes four lines, so the setting is on line 5.
  await assert.rejects(verify("http_prefix: x"), {
    message: "x.yaml has a problem:\n  x.yaml:5:1: x is no prefix",
  });
  await verify("http_prefix: y");
});

testRejects("an address with a port", `${SCHEMA}server: {http_listen_address: "127.0.0.1:3100"}`, [
  'server.http_listen_address is "127.0.0.1:3100", want an address without a port',
]);
testRejects("a tracing endpoint that is not a URL", `${SCHEMA}tracing: {otlp_endpoint: "a:4318"}`, [
  "tracing.otlp_endpoint is not a URL, want one such as http://collector:4318/v1/traces",
]);
test("IPv6 listen addresses are accepted", async () => {
  for (const address of ["::", "::1", "fe80::1"]) {
    await load(`${SCHEMA}server: {http_listen_address: "${address}"}`);
  }
});

testRejects(
  "a link that is incomplete or not HTTP",
  `${SCHEMA}page: {links: [{name: a}, {name: a, field: b, url: "ftp://files.example/{{b}}"}]}`,
  [
    "invalid page config: links[0] needs name, field and url",
    "invalid page config: links[1].url must be an http or https URL, with any {{field}} after the host",
  ],
);
