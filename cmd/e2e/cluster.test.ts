/** Tests clusters in which each role is a separate process. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { GrpcDialer } from "../../adapters/cluster/grpc/dialer.ts";
import {
  TestCertificates,
  WITHOUT_OPENSSL,
} from "../../adapters/runtime/bun/testing/certificates.ts";
import { callUnary as call } from "../../core/cluster/rpc/call.ts";
import { HEALTH } from "../../core/cluster/rpc/methods.ts";
import { recordedCorpus } from "../../fixtures/grpc/calls.ts";
import { CONSUL, startConsul, startEtcd } from "../../scripts/integration/etcd-consul.ts";
import { type ClusterOptions, TestCluster } from "../testing/cluster.ts";
import { eventually, skipIfMissing } from "../testing/external-programs.ts";
import type { Settings } from "../testing/member-settings.ts";
import { inFolder, lokits } from "../testing/process.ts";

const LIMITS = { limits_config: { reject_old_samples: false, split_queries_by_interval: "15m" } };

/**
 * Starts a cluster, pushes lines to the first process in `roles` and asserts that the last process
 * returns them. Then runs `extraChecks`.
 */
async function assertRoundTrip(
  options: Omit<ClusterOptions, "settings"> & { readonly settings?: Settings },
  extraChecks = async (_: TestCluster) => {},
): Promise<void> {
  const cluster = new TestCluster({ ...options, settings: { ...LIMITS, ...options.settings } });
  try {
    await cluster.start();
    const writerUrl = cluster.url(options.roles[0]!);
    const readerUrl = cluster.url(options.roles.at(-1)!);
    // The lines are sorted by time and have the labels cluster="myeks" and stream="stdout".
    const lines = recordedCorpus();
    const values = lines.map(({ labels, time, line }) => ({
      stream: Object.fromEntries(labels),
      values: [[`${time}`, line]],
    }));
    await eventually(async () => {
      const pushed = await fetch(`${writerUrl}/loki/api/v1/push`, {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify({ streams: values }),
      });
      assert.equal(pushed.status, 204, await pushed.text());
    });

    const getData = async (path: string, params: Record<string, string>) => {
      const window = { start: `${lines[0]!.time}`, end: `${lines.at(-1)!.time + 1n}` };
      const query = new URLSearchParams({ ...window, ...params });
      const url = `${readerUrl}/loki/api/v1/${path}?${query}`;
      let response = await fetch(url);
      // A querier discovers the ingesters shortly after it becomes ready.
      for (let attempt = 0; response.status === 503 && attempt < 100; attempt++) {
        await sleep(100);
        response = await fetch(url);
      }
      const text = await response.text();
      assert.equal(response.status, 200, text);
      return JSON.parse(text).data;
    };
    const queryLines = async () => {
      const { result } = await getData("query_range", {
        query: '{cluster="myeks"}',
        limit: "1000",
      });
      return result.flatMap(({ values }: { values: [string, string][] }) =>
        values.map(([time, line]) => `${time} ${line}`),
      );
    };
    const expected = lines.map(({ time, line }) => `${time} ${line}`).sort();
    assert.deepEqual((await queryLines()).sort(), expected);
    const countQuery = 'sum(count_over_time({cluster="myeks"}[10m]))';
    const { result } = await getData("query_range", { query: countQuery, step: "600" });
    const total = result[0].values.reduce(
      (sum: number, [, count]: [number, string]) => sum + Number(count),
      0,
    );
    assert.equal(total, lines.length);
    assert.deepEqual(await getData("label/stream/values", {}), ["stdout"]);
    const invalidQueryResponse = await fetch(`${readerUrl}/loki/api/v1/query_range?query={`);
    assert.equal(invalidQueryResponse.status, 400);
    await extraChecks(cluster);
  } finally {
    await cluster.stop("SIGKILL");
  }
}

test("lines pushed to one process can be queried through another", async () => {
  const roles = ["write-0", "write-1", "querier", "query-frontend"];
  await inFolder((folder) => assertRoundTrip({ folder, roles }));
});

test("write, backend and read use mutual TLS and reject clients without a certificate", {
  skip: WITHOUT_OPENSSL,
}, async () => {
  await inFolder(async (folder) => {
    const certificates = new TestCertificates(folder);
    certificates.createAuthority("ca");
    certificates.issue("member", "ca");
    const [ca, cert, key] = ["ca.pem", "member.pem", "member.key"].map(
      (name) => `${folder}/${name}`,
    );
    const tls = { tls_enabled: true, tls_ca_path: ca, tls_cert_path: cert, tls_key_path: key };
    const client = { grpc_client_config: tls };
    const grpc_tls_config = {
      cert_file: cert,
      key_file: key,
      client_ca_file: ca,
      client_auth_type: "RequireAndVerifyClientCert",
    };
    const settings = {
      legacy_read_target: false,
      common: { replication_factor: 1 },
      server: { grpc_tls_config },
      memberlist: tls,
      compactor_grpc_client: tls,
      ingester_client: client,
      frontend: client,
      frontend_worker: client,
      query_scheduler: client,
      query_range: { cache_results: true },
      storage_config: { tsdb_shipper: { index_gateway_client: client } },
    };
    await assertRoundTrip(
      { folder, roles: ["write", "backend", "read"], settings },
      async (cluster) => {
        const metrics = async (name: string) =>
          await (await fetch(`${cluster.url(name)}/metrics`)).text();
        // Non-zero counts show that the queries went through the scheduler and the cache.
        assert.match(
          await metrics("backend"),
          /^cortex_query_scheduler_queue_duration_seconds_count [1-9]/m,
        );
        assert.match(await metrics("read"), /^loki_cache_fetched_keys\{.*\} [1-9]/m);
        // TestCluster gives each process consecutive ports for HTTP, gRPC and gossip.
        const port = Number(new URL(cluster.url("write")).port);
        const grpcPort = port + 1;
        const gossipPort = port + 2;
        const sizes = { maxReceiveBytes: 1000, maxSendBytes: 1000 };
        const clientWithoutCert = new GrpcDialer({ ...sizes, tls: { skipVerify: true } }).connect(
          `127.0.0.1:${grpcPort}`,
        );
        await assert.rejects(call(clientWithoutCert, HEALTH.check, {}), { name: "Unavailable" });
        clientWithoutCert.close();
        // Gossip also rejects a client without a certificate.
        assert.equal((await lokits(["ring", "--join", `127.0.0.1:${gossipPort}`])).code, 1);
      },
    );
  });
});

test("rings work in etcd and Consul without gossip", {
  skip: skipIfMissing("etcd", CONSUL),
}, async () => {
  await inFolder(async (folder) => {
    const [etcd, consul] = await Promise.all([startEtcd(folder), startConsul()]);
    const kvstore = { store: "etcd", etcd: { endpoints: [`http://${etcd.address}`] } };
    const settings = {
      common: { replication_factor: 1, ring: { kvstore } },
      distributor: { ring: { kvstore: { store: "consul", consul: { host: consul.address } } } },
    };
    await assertRoundTrip({ folder, roles: ["write", "querier"], settings }, async (cluster) => {
      const keys = await fetch(`http://${consul.address}/v1/kv/?keys`);
      // Only the distributor's ring is in Consul.
      assert.deepEqual(await keys.json(), ["collectors/distributor"]);
      assert.equal(await cluster.end("write"), 0);
    }).finally(() => Promise.all([etcd.stop(), consul.stop()]));
  });
});
