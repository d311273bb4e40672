/**
 * Tests the Loki settings that would be dangerous to ignore. Each must either work or be reported
 * as an error.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { freePorts } from "../../scripts/integration/free-port.ts";
import { inProcessCluster } from "../testing/in-process-cluster.ts";
import { loadSettings } from "./config.ts";

test("enabling an unsupported setting fails startup with an error that names the setting", async () => {
  await using cluster = await inProcessCluster(["all"]);
  for (const [block, key, enabledValue, disabledValue] of [
    ["server", "proxy_protocol_enabled", true, false],
    ["querier", "per_request_limits_enabled", true, false],
    ["limits_config", "policy_override_limits", { noisy: { max_streams_per_user: 1 } }, {}],
    ["limits_config", "s3_sse_type", "SSE-KMS", ""],
    ["compactor", "deletion_mode", "filter-only", "filter-and-delete"],
    ["compactor_client", "tls_enabled", true, false],
    ["compactor_grpc_client", "tls_min_version", "VersionTLS13", "VersionTLS12"],
    ["compactor_grpc_client", "tls_cipher_suites", "TLS_AES_128_GCM_SHA256", ""],
    ["frontend", "tail_tls_config", { tls_ca_path: "ca.pem" }, { tls_insecure_skip_verify: true }],
    ["frontend_worker", "query_scheduler_grpc_client", { tls_enabled: true }, { rate_limit: 1 }],
    ["server", "register_instrumentation", false, true],
    [
      "server",
      "cluster_validation",
      { grpc: { enabled: true } },
      { grpc: { enabled: true, soft_validation: true } },
    ],
  ] as const) {
    await assert.rejects(
      cluster.load("all", { [block]: { [key]: enabledValue } }),
      new RegExp(`${block}.${key}\\S* is not supported`),
    );
    await cluster.load("all", { [block]: { [key]: disabledValue } });
  }
});

test("an ignored protection is accepted without a warning if the effective setting gives it", async () => {
  await using cluster = await inProcessCluster(["all"]);
  const tls = { tls_enabled: true };
  const { warnings } = await cluster.load("all", {
    compactor: { deletion_mode: "filter-only" },
    limits_config: { deletion_mode: "filter-only" },
    frontend_worker: { grpc_client_config: tls, query_scheduler_grpc_client: tls },
  });
  assert.doesNotMatch(warnings.join("\n"), /(deletion_mode|tls_enabled).* no effect/);
});

test("internal_server serves /ready and nothing else, until the server stops", async () => {
  await using cluster = await inProcessCluster(["query-scheduler"]);
  const port = await freePorts(1);
  const internal = { enable: true, http_listen_port: port };
  await assert.rejects(
    cluster.load("query-scheduler", {
      internal_server: { ...internal, http_tls_config: { key_file: "key" } },
    }),
    /internal_server.http_tls_config has no cert_file/,
  );
  await cluster.start("query-scheduler", {
    server: { http_path_prefix: "/logs" },
    internal_server: internal,
  });
  const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  assert.equal(await get("/ready"), "ready\n");
  for (const path of ["/config", "/logs/config"]) assert.match(await get(path), /only \/ready/);
  await cluster.stop("query-scheduler");
  await assert.rejects(get("/ready"));
});

test("-verify-config fails when no rule would be evaluated, although the server would start", async () => {
  await using cluster = await inProcessCluster(["all"]);
  const storage = { type: "local", local: { directory: `${cluster.folder}/store` } };
  // Loads the configuration as a normal start would, which must succeed. Returns a function that
  // loads it again with `-verify-config`.
  const prepareVerification = async (ruler: object, ...flags: string[]) => {
    const { loaded } = await cluster.load("all", { ruler });
    return () => loadSettings([`-config.file=${loaded.file}`, "-verify-config", ...flags]);
  };
  const alertmanager_url = "http://127.0.0.1:9093";
  // An invalid value stops a normal start too.
  await assert.rejects(
    prepareVerification({ storage, alertmanager_url: "alertmanager:9093" }),
    /alertmanager_url/,
  );
  await assert.rejects(await prepareVerification({ alertmanager_url }), /ruler.storage/);
  // The write target has no ruler, so it needs no rule storage.
  await assert.doesNotReject(await prepareVerification({ alertmanager_url }, "-target=write"));
  await assert.doesNotReject(await prepareVerification({ storage, alertmanager_url }));
});
