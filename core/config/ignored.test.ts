/**
 * Tests the "has no effect" warnings about Loki settings that lokits accepts but ignores. Settings
 * that are supported, or that are set to their default, must cause none.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "./load.ts";

const SCHEMA = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

async function loadWarnings(text: string, ...args: string[]): Promise<readonly string[]> {
  const readFile = async () => text + SCHEMA;
  const { warnings } = await loadConfig({
    args: ["-config.file=x", "-compatibility=2", ...args],
    readFile,
    env: {},
  });
  // The warning about the query timeout is unrelated to ignored keys.
  return warnings.filter((warning) => !warning.startsWith("global timeout"));
}

interface WarningCase {
  readonly yaml?: string;
  readonly flags?: readonly string[];
  /** For each expected warning, the comma-separated keys that it names. */
  readonly warnsAbout: readonly string[];
}

function testWarnings(name: string, { yaml = "", flags = [], warnsAbout }: WarningCase): void {
  test(`${name} ${warnsAbout.length === 0 ? "causes no warning" : "causes a warning"}`, async () => {
    const warnings = await loadWarnings(yaml, ...flags);
    assert.deepEqual(
      warnings.map((warning) => warning.replace(/ (has|have) no effect: .*/, "")),
      warnsAbout,
    );
  });
}

testWarnings("a memberlist cluster configuration", {
  yaml: "memberlist: {join_members: [a]}\ncommon: {replication_factor: 3}\n",
  warnsAbout: [],
});
testWarnings("a replication factor of 1", {
  yaml: "common: {replication_factor: 1}",
  warnsAbout: [],
});
testWarnings("a ring in memory", {
  yaml: "common: {ring: {kvstore: {store: inmemory}}}",
  warnsAbout: [],
});
testWarnings("a Consul watch setting", {
  yaml: "common: {ring: {kvstore: {consul: {watch_burst_size: 3}}}}",
  warnsAbout: ["common.ring.kvstore.consul.watch_burst_size"],
});
testWarnings("a ring instance address", {
  yaml: "common: {ring: {instance_addr: 10.0.0.1}}",
  warnsAbout: [],
});
testWarnings("the -memberlist.join flag", { warnsAbout: [], flags: ["-memberlist.join=a"] });
testWarnings("a block with several ignored keys", {
  yaml: "memberlist: {rejoin_seed_nodes: [a], notify_interval: 3s}",
  warnsAbout: ["memberlist.notify_interval, memberlist.rejoin_seed_nodes"],
});
testWarnings("an explicitly set default", {
  yaml: "query_range: {cache_results: false, max_retries: 5}",
  warnsAbout: [],
});
testWarnings("an external L2 chunk cache", {
  yaml: "chunk_store_config:\n  chunk_cache_config_l2: {memcached_client: {addresses: a}}\n",
  warnsAbout: ["chunk_store_config.chunk_cache_config_l2.memcached_client.addresses"],
});
testWarnings("a remote frontend address", {
  yaml: "frontend: {tail_proxy_url: http://a, downstream_url: http://b}\nfrontend_worker: {frontend_address: c}\n",
  warnsAbout: [],
});
testWarnings("a supported frontend setting", {
  yaml: "frontend: {compress_responses: true}",
  warnsAbout: [],
});
testWarnings("the table manager", {
  yaml: "table_manager: {retention_deletes_enabled: true}",
  warnsAbout: ["table_manager.retention_deletes_enabled"],
});
testWarnings("an ignored ruler setting", {
  yaml: "ruler: {alertmanager_url: http://a, flush_period: 5m}",
  warnsAbout: ["ruler.flush_period"],
});
testWarnings("a key that has its own warning", {
  yaml: "table_manager: {index_tables_provisioning: {a: 1}}",
  warnsAbout: ["table_manager.index_tables_provisioning"],
});

testWarnings("a compactor store that differs from the schema's", {
  yaml: "compactor: {shared_store: s3}",
  warnsAbout: ["compactor.shared_store"],
});
testWarnings("a compactor store that matches the schema's", {
  yaml: "compactor: {shared_store: filesystem}",
  warnsAbout: [],
});
testWarnings("an ignored gRPC setting", {
  yaml: "server: {grpc_server_max_recv_msg_size: 8938360, grpc_listen_conn_limit: 1}",
  warnsAbout: ["server.grpc_listen_conn_limit"],
});
testWarnings("disabled usage reporting", {
  yaml: "analytics: {reporting_enabled: false}",
  warnsAbout: [],
});
testWarnings("enabled usage reporting", {
  yaml: "analytics: {reporting_enabled: true}",
  warnsAbout: ["analytics.reporting_enabled"],
});
testWarnings("an ignored internal_server setting", {
  yaml: "internal_server: {enable: true, log_level: warn}",
  warnsAbout: ["internal_server.log_level"],
});

test("the default server starts without warnings", async () => {
  const { warnings } = await loadConfig({ args: [], readFile: async () => undefined, env: {} });
  assert.deepEqual(warnings, []);
});

test("explicit defaults cause no warning, except for usage reporting", async () => {
  const readFile = async () => SCHEMA;
  const { text } = await loadConfig({ args: ["-config.file=x"], readFile, env: {} });
  const warnings = (await loadWarnings(await text("defaults"))).map(
    (warning) => warning.split(": ")[1],
  );
  assert.deepEqual(warnings, ["lokits sends no usage reports"]);
});
