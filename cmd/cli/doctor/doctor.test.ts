/**
 * Tests `lokits doctor`. The tests start a healthy deployment (MinIO, memcached and an ingester),
 * then introduce one fault at a time and check that doctor reports it.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import { isolateAwsEnvironment } from "../../../scripts/integration/aws-environment.ts";
import { startMemcached } from "../../../scripts/integration/daemon.ts";
import { startFaultyProxy } from "../../../scripts/integration/faulty-proxy.ts";
import { freePorts } from "../../../scripts/integration/free-port.ts";
import { startMinio, WITHOUT_MINIO } from "../../../scripts/integration/minio.ts";
import type { S3Service } from "../../../scripts/integration/s3-service.ts";
import { startTokenServer } from "../../../scripts/integration/token-server.ts";
import { openS3Options } from "../../stores/s3.ts";
import { skipIfMissing } from "../../testing/external-programs.ts";
import { lokits, startServer } from "../../testing/process.ts";
import type { Finding } from "./probe.ts";
import { runChecks } from "./run-checks.ts";

const minio = skipIfMissing("memcached") ? undefined : await startMinio();
if (minio === undefined) test("doctor", { skip: skipIfMissing("memcached") || WITHOUT_MINIO });
else await doctorTests(minio);

async function doctorTests(minio: Required<S3Service>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "lokits-doctor-"));
  const grpcPort = await freePorts(5);
  const ingesterGossipPort = grpcPort + 1;
  const doctorGossipPort = grpcPort + 2;
  const memcachedPort = grpcPort + 3;
  const closedPort = grpcPort + 4;
  const unreachableAddress = `127.0.0.1:${closedPort}`;
  const memcached = await startMemcached(`127.0.0.1:${memcachedPort}`);
  // The proxy only records requests. All fault rates are zero, so its random seed, 1, is
  // irrelevant.
  const proxy = await startFaultyProxy(
    minio.endpoint,
    { slowDown: 0, silence: 0, reset: 0, flip: 0 },
    1,
  );
  // This server stands in for Alertmanager and for remote write, which answers a GET with 405.
  const receiver = await startTokenServer(({ path, headers }) => {
    const status = { "/api/v2/status": 200, "/write": 405 }[path] ?? 404;
    return new Response("", { status: headers["authorization"] === "Bearer right" ? status : 401 });
  });
  await minio.makeBucket("logs");
  const aws = {
    endpoint: proxy.endpoint,
    region: "us-east-1",
    bucketnames: "logs",
    access_key_id: minio.keys.accessKeyId,
    secret_access_key: minio.keys.secretAccessKey,
  };
  const period = { store: "tsdb", object_store: "s3", index: { prefix: "index_", period: "24h" } };
  mkdirSync(join(folder, "rules"));
  const healthyConfig = JSON.stringify({
    auth_enabled: false,
    server: {
      http_listen_address: "127.0.0.1",
      grpc_listen_address: "127.0.0.1",
      grpc_listen_port: grpcPort,
    },
    common: {
      path_prefix: folder,
      instance_addr: "127.0.0.1",
      replication_factor: 1,
      ring: { kvstore: { store: "memberlist" } },
      compactor_grpc_address: `127.0.0.1:${grpcPort}`,
    },
    memberlist: {
      bind_addr: ["127.0.0.1"],
      bind_port: doctorGossipPort,
      join_members: [`127.0.0.1:${ingesterGossipPort}`],
      cluster_label: "ours",
    },
    limits_config: { query_timeout: "2m" },
    ingester: { lifecycler: { min_ready_duration: "0s" } },
    schema_config: {
      configs: [
        { from: "2020-01-01", schema: "v11", ...period },
        { from: "2024-01-01", schema: "v13", ...period },
      ],
    },
    storage_config: {
      aws,
      object_prefix: "prod",
      boltdb_shipper: { index_gateway_client: { server_address: unreachableAddress } },
    },
    chunk_store_config: {
      chunk_cache_config: { memcached_client: { addresses: memcached.address } },
    },
    ruler: {
      storage: { type: "local", local: { directory: join(folder, "rules") } },
      alertmanager_url: receiver.url,
      alertmanager_client: { credentials: "right" },
      remote_write: {
        enabled: true,
        clients: { main: { url: `${receiver.url}/write`, bearer_token: "right" } },
      },
    },
  });
  const file = join(folder, "healthy.yaml");
  writeFileSync(file, healthyConfig);
  // Ingest one line into each schema period.
  const stdin = "2023-05-01T10:00:00Z old\n2024-05-01T10:00:00Z new\n";
  const store = `s3://logs/prod?endpoint=${minio.endpoint}&region=${aws.region}`;
  const env = {
    AWS_ACCESS_KEY_ID: aws.access_key_id,
    AWS_SECRET_ACCESS_KEY: aws.secret_access_key,
    AWS_PROFILE: "",
  };
  const ingested = await lokits(
    ["ingest", "--label", "app=a", "--store", store, "--config.file", file, "-"],
    { stdin, env },
  );
  assert.equal(ingested.code, 0, ingested.stderr);
  const memberArgs = [
    `-config.file=${file}`,
    "-target=ingester",
    `-memberlist.bind-port=${ingesterGossipPort}`,
    `-s3.endpoint=${minio.endpoint}`,
  ];
  const member = await startServer(memberArgs, { cwd: folder });
  const bucket = await openS3Options({ ...aws, endpoint: minio.endpoint }, {});
  const chunk = (await Array.fromAsync(bucket.list("prod/fake/")))[0]!.key;

  // Isolate the test from DNS and from this machine's credentials.
  const restoreAws = isolateAwsEnvironment();
  const { addresses } = systemResolver;
  systemResolver.addresses = async (host) =>
    host === "127.0.0.1" ? [host] : Promise.reject(new Error(`${host}: ENOTFOUND`));
  after(async () => {
    systemResolver.addresses = addresses;
    restoreAws();
    await member.stop("SIGKILL");
    await Promise.all([
      memcached.stop(),
      proxy.close(),
      receiver[Symbol.asyncDispose](),
      minio.close(),
    ]);
    rmSync(folder, { recursive: true });
  });

  /** Asserts that each pattern matches a problem, and each problem a pattern. */
  async function assertReported(
    expected: RegExp | RegExp[],
    text = healthyConfig,
    lokiVersion = "2.9.1",
  ): Promise<void> {
    const configPath = join(folder, "planted.yaml");
    writeFileSync(configPath, text);
    const findings = await Array.fromAsync(
      runChecks([`-config.file=${configPath}`], { timeoutMs: 100_000, lokiVersion }),
    );
    const problems = findings.filter((finding) => finding.status !== "ok");
    const texts = problems.map(
      ({ status, check, message, fix }) => `${status} ${check}: ${message} -> ${fix}`,
    );
    const patterns = [expected].flat();
    assert.deepEqual(
      texts.filter((text) => !patterns.some((pattern) => pattern.test(text))),
      [],
    );
    assert.deepEqual(
      patterns.filter((pattern) => !texts.some((text) => pattern.test(text))),
      [],
    );
    assert.ok(!JSON.stringify(findings).includes(aws.secret_access_key));
  }

  test("a healthy setup passes every check, and doctor only reads", async () => {
    const before = proxy.requests.length;
    const { code, stdout } = await lokits([
      "doctor",
      `-config.file=${file}`,
      "--loki-version",
      "2.9.1",
      "-o",
      "jsonl",
      "--strict",
      "-timeout=100s",
    ]);
    assert.equal(code, 0, stdout);
    const findings = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Finding);
    assert.equal(
      findings.map(({ check }) => check).join(" "),
      "config loki ports storage chunk chunk deletes storage ring peer cache alertmanager remote-write",
    );
    // Doctor reads one chunk for each of the two schema periods.
    assert.equal(stdout.match(/read fake.*lines: 1/g)?.length, 2);
    assert.match(stdout, /1 of 1 ingesters/);
    assert.deepEqual(
      proxy.requests.slice(before).filter((request) => !request.startsWith("GET ")),
      [],
    );
  });

  test("an error exits with 1 and prints its fix; an invalid flag exits with 2", async () => {
    const { code, stdout } = await lokits(["doctor", "-config.file", file, "-s3.buckets=other"]);
    assert.equal(code, 1);
    assert.match(
      stdout,
      /^error +storage .*NoSuchBucket.*\n +fix: correct the name of the bucket/m,
    );
    assert.equal((await lokits(["doctor", "--output", "xml"])).code, 2);
  });

  /** Each case breaks the healthy configuration by replacing one piece of its text. */
  const mistakes = [
    {
      name: "a misspelt key",
      right: "auth_enabled",
      wrong: "auth_enabld",
      expected: /^error config: .*auth_enabld/s,
    },
    {
      name: "a lookback below the retention period",
      right: '"2m"}',
      wrong:
        '"2m","retention_period":"30d","max_query_lookback":"48h"},"compactor":{"retention_enabled":true}',
      expected: /^warning config: lines are kept for 30d, but queries see only the last 2d/,
    },
    {
      name: "a wrong secret",
      right: aws.secret_access_key,
      wrong: "wrong",
      expected: /^error storage: .*SignatureDoesNotMatch.* -> correct the key/,
    },
    {
      name: "no credentials",
      right: /,"access_key_id[^}]*/g,
      wrong: "",
      expected: /^error storage: .*NoCredentials.* -> give this process/,
    },
    {
      name: "a wrong endpoint",
      right: proxy.endpoint,
      wrong: `http://${unreachableAddress}`,
      expected: /^error storage: .* -> check the endpoint/,
    },
    {
      name: "a wrong object prefix",
      right: '"prod"',
      wrong: '"prd"',
      expected: [/^error storage: .*some at prod.index/, /^error storage: .*confirm_store/],
    },
    {
      name: "a wrong index prefix",
      right: '"index_"',
      wrong: '"loki_"',
      expected: /^error storage: 2 of 2 index tables belong to no schema period/,
    },
    {
      name: "a wrong schema version",
      right: "v11",
      wrong: "v12",
      expected: /^error chunk: chunks are named as in schema v11/,
    },
    {
      name: "an unresolvable join_members host",
      right: `127.0.0.1:${ingesterGossipPort}`,
      wrong: "members.invalid",
      expected: /^error ring: members.invalid: ENOTFOUND -> correct the name/,
    },
    {
      name: "a wrong cluster label",
      right: '"ours"',
      wrong: '"theirs"',
      expected: /^error ring: .*another label/,
    },
    {
      name: "a wrong ring prefix",
      right: '"store":"memberlist"',
      wrong: '"store":"memberlist","prefix":"x/"',
      expected: /^error ring: .*not x.ring/,
    },
    {
      name: "a Consul that is down",
      right: '"store":"memberlist"',
      wrong: `"store":"consul","consul":{"host":"${unreachableAddress}"}`,
      expected: /^error ring: Consul/,
    },
    {
      name: "a process that serves alone",
      right: '_factor":1',
      wrong: '_factor":3',
      expected: /^warning ring: .*keeps one copy/,
    },
    {
      name: "too few ingesters",
      // With another data directory, this is not the process that serves alone.
      right: '","instance_addr":"127.0.0.1","replication_factor":1',
      wrong: '/other","instance_addr":"127.0.0.1","replication_factor":3',
      expected: /^error ring: .*factor 3 needs 2/,
    },
    {
      name: "a wrong compactor address",
      right: `127.0.0.1:${grpcPort}`,
      wrong: unreachableAddress,
      expected: /^error peer: .*ECONNREFUSED/,
    },
    {
      name: "a cache that is down",
      right: memcached.address,
      wrong: `${memcached.address},${unreachableAddress}`,
      expected: /^error cache: .*ECONNREFUSED/,
    },
    {
      name: "a cache address that is not a memcached server",
      right: memcached.address,
      wrong: new URL(minio.endpoint).host,
      expected: /^error cache: .*is not a memcached server/,
    },
    {
      name: "a wrong Alertmanager path",
      right: `${receiver.url}"`,
      wrong: `${receiver.url}/api/v2/alerts"`,
      expected: /^error alertmanager: .*404/,
    },
    {
      name: "a wrong Alertmanager token",
      right: 'credentials":"right',
      wrong: 'credentials":"no',
      expected: /^error alertmanager: .*401 -> .*alertmanager_client/,
    },
    {
      name: "a wrong remote write token",
      right: 'token":"right',
      wrong: 'token":"no',
      expected: /^error remote-write: .*401/,
    },
    {
      name: "an open port",
      right: 'grpc_listen_address":"127.0.0.1',
      wrong: 'grpc_listen_address":"0.0.0.0',
      expected: /^warning ports: gRPC 0.0.0.0.*cluster_auth/,
    },
    {
      name: "a cluster secret, which Loki does not support",
      right: '"auth_enabled"',
      wrong: `"cluster_auth":{"secret":"${"s".repeat(32)}"},"auth_enabled"`,
      expected: /^error (loki|ring): .*secret/,
    },
  ];
  for (const { name, right, wrong, expected } of mistakes)
    test(`doctor reports ${name}`, () =>
      assertReported(expected, healthyConfig.replaceAll(right, wrong)));

  test("doctor reports an unsafe Loki release", async () => {
    await assertReported(/^error loki: .*(schema v13|before 2.9)/, healthyConfig, "2.8.4");
    await assertReported(/^warning loki: .*compatibility=3/, healthyConfig, "3.7.6");
    await assertReported(
      /^error loki: .*twice/,
      healthyConfig.replace("{", '{"compatibility":"3",'),
      "3.4",
    );
  });

  test("doctor reports damaged and missing chunks", async () => {
    const bytes = (await bucket.get(chunk))!;
    try {
      await bucket.put(chunk, bytes.subarray(0, -9));
      await assertReported(/^error chunk: .*is damaged.*compact verify/);
      await bucket.delete(chunk);
      await assertReported(/^error chunk: .*which is missing.*chunk_delimiter/);
    } finally {
      await bucket.put(chunk, bytes);
    }
  });

  test("doctor reports Loki's pending deletes, as an error if they would be dropped", async () => {
    // The fixture holds the pending request cbb858bf of tenant "t".
    const key = "prod/index/delete_requests/delete_requests.gz";
    await bucket.put(
      key,
      readFileSync(new URL("../../../fixtures/loki-compactor/delete_requests.gz", import.meta.url)),
    );
    try {
      await assertReported(/^error deletes: .*t.cbb858bf.*retention_enabled/);
      const applied = healthyConfig.replace("{", '{"compactor":{"retention_enabled":true},');
      await assertReported(/^warning deletes: .*t.cbb858bf.*takes over the requests/, applied);
    } finally {
      await bucket.delete(key);
    }
  });
}
