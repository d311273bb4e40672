/**
 * Tests a release from end to end. It builds the image and the chart, installs the chart on a real
 * Kubernetes API server, and runs the resulting pods from the unpacked image with MinIO as the store.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { parse } from "yaml";
import { VERSION } from "../../../cmd/platform/version.ts";
import { eventually, skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { runTool, StagingDir } from "../../build/package/files.ts";
import { TOOLS_DIR } from "../../integration/emulator.ts";
import { freePort, freePorts } from "../../integration/free-port.ts";
import { WITHOUT_HELM } from "../../integration/helm.ts";
import {
  type KubeApiserver,
  startKubeApiserver,
  WITHOUT_KUBE_APISERVER,
} from "../../integration/kube-apiserver.ts";
import { startMinio, WITHOUT_MINIO } from "../../integration/minio.ts";
import {
  NODE_NAME,
  type Pod,
  PodRunner,
  type RunningPod,
  WITHOUT_MOUNTS,
} from "../../integration/pod-runner.ts";
import type { S3Service } from "../../integration/s3-service.ts";
import { readPage } from "../manual/pages.ts";
import { Release } from "./release.ts";

const IMAGE_DEBS_DIR = join(TOOLS_DIR, "image-debs");
const WITHOUT_DEBS =
  !existsSync(IMAGE_DEBS_DIR) && "the image's C library is missing (.ci/run downloads it)";
const TIMEOUT_MS = 300_000;
const POD_ADDRESSES = ["127.0.0.10", "127.0.0.11", "127.0.0.12"];
/** Pods share the host's network here, so these variables bind each to its own address. */
const LISTEN_VARIABLES = [
  "LOKITS_SERVER_HTTP_LISTEN_ADDRESS",
  "LOKITS_SERVER_GRPC_LISTEN_ADDRESS",
  "LOKITS_INTERNAL_SERVER_HTTP_LISTEN_ADDRESS",
  "LOKITS_MEMBERLIST_BIND_ADDR",
];

const skip = WITHOUT_HELM || WITHOUT_KUBE_APISERVER || WITHOUT_DEBS || skipIfMissing("umoci");
const needsApiServer = { skip, timeout: TIMEOUT_MS };
const needsPodRunner = { skip: skip || WITHOUT_MOUNTS, timeout: TIMEOUT_MS };

const folder = new StagingDir();
let api: KubeApiserver;
let minio: Required<S3Service>;
let runner: PodRunner;

// Bun ends a hook at the default timeout, which the build alone can reach on a busy machine.
if (!skip) {
  const build = [process.execPath, "scripts/build/package.ts", "image", "chart", "sbom"];
  runTool([...build, `--debs=${IMAGE_DEBS_DIR}`, `--out=${folder.path}`]);
}

before(
  async () => {
    if (skip) return;
    api = await startKubeApiserver(folder.path);
    if (WITHOUT_MOUNTS) return;
    minio = (await startMinio()) ?? assert.fail(WITHOUT_MINIO);
    const archive = join(folder.path, `lokits-${VERSION}.oci.tar`);
    runner = new PodRunner(folder.path, { archive, tag: VERSION }, api);
  },
  { timeout: TIMEOUT_MS },
);

afterEach(() => runner?.killAll());

after(async () => {
  await Promise.all([api?.stop(), minio?.close()]);
  folder[Symbol.dispose]();
});

test("the checksums cover every file, and the SBOM lists what is shipped", needsApiServer, () => {
  const report = runTool(["sha256sum", "--check", "SHA256SUMS"], folder.path);
  // The three files are the image, the chart and the SBOM.
  assert.equal(report.match(/: OK$/gm)?.length, 3);
  const sbom = JSON.parse(readFileSync(join(folder.path, `lokits-${VERSION}.cdx.json`), "utf8"));
  const names = new Set(sbom.components.map(({ name }: { name: string }) => name));
  for (const name of ["bun", "@grpc/grpc-js", "libc6"]) assert.ok(names.has(name), name);
  assert.ok(!names.has("typescript"));
});

test(
  "both modes are admitted as restricted, and an upgrade keeps the credentials",
  needsApiServer,
  async () => {
    for (const kind of ["ServiceMonitor", "PodMonitor", "PrometheusRule"])
      await defineOperatorResource(kind);
    const enabled = { enabled: true };
    const release = await install("all-options", {
      s3: { bucket: "logs" },
      secretMounts: ["oidc"],
      agent: enabled,
      ingress: { enabled: true, host: "logs.example", className: "nginx", tlsSecret: "tls" },
      serviceMonitor: enabled,
      prometheusRule: enabled,
      grafana: { dataSource: enabled, dashboard: enabled },
    });
    assert.equal((await release.serverPods()).length, 1);
    // The agent needs a privileged namespace. Its rejection also shows that the level is enforced.
    await assert.rejects(release.agentPod("all-options"), /violates PodSecurity/);
    const credentials = await release.readSecret();
    // The four tokens, the cluster secret and the session secret must all differ.
    assert.equal(new Set(Object.values(credentials)).size, 6);

    release.apply({ mode: "cluster" });
    assert.equal((await release.serverPods()).length, 3);
    assert.deepEqual(await release.readSecret(), credentials);
    const { datasources } = parse((await release.readSecret("lokits-datasource"))["lokits.yaml"]!);
    assert.equal(
      datasources[0].secureJsonData.httpHeaderValue1,
      `Bearer ${credentials["read-token"]}`,
    );
    release.apply({ mode: "single" });
    assert.equal((await release.serverPods()).length, 1);
  },
);

test("a rollback does not restore a replaced token", needsApiServer, async () => {
  const release = await install("rollback", { s3: { bucket: "logs" } });
  const stringData = { "admin-token": "r".repeat(48) };
  const expected = { ...(await release.readSecret()), ...stringData };
  await api.call("PATCH", "/api/v1/namespaces/rollback/secrets/lokits", { stringData });
  release.apply();
  release.rollBack(1);
  assert.deepEqual(await release.readSecret(), expected);
});

const CONFIGURATIONS = [
  { name: "default", bucket: "logs", values: { s3: { bucket: "logs", region: "us-east-1" } } },
  {
    name: "reference",
    bucket: "seed-loki",
    values: parse(readPage("fixtures/config/reference-values.yaml")),
  },
];

for (const { name, bucket, values } of CONFIGURATIONS) {
  test(
    `in pods: the ${name} configuration keeps all lines through a move to cluster mode and restarts`,
    needsPodRunner,
    async () => {
      const namespace = `${name}-config`;
      const release = await install(
        namespace,
        mergeSettings(values, await prepareLocalValues(bucket)),
      );
      const client = new Client(await release.readSecret());
      // Start in single mode, with one pod.
      const [singlePod] = await release.serverPods();
      const { runAsUser, runAsGroup } = singlePod!.spec.securityContext;
      assert.equal(`${runAsUser}:${runAsGroup}`, runner.imageConfig.User);
      publishServices(namespace, 1);
      const first = await startReplica(singlePod!, 0);
      await client.push(first, "in single mode");
      await client.expectAllLines(first);

      // Upgrade to cluster mode, which adds two pods.
      release.apply({ mode: "cluster" });
      const pods = await release.serverPods();
      assert.notDeepEqual(pods[0], singlePod, "the first pod must learn of the new mode");
      publishServices(namespace, 3);
      const [second, third] = await Promise.all([
        startReplica(pods[1]!, 1),
        startReplica(pods[2]!, 2),
      ]);
      await client.push(second, "in cluster mode");
      await client.expectAllLines(first, second, third);

      // The first line was never replicated, so from here on it must come from the bucket.
      await first.stop("SIGKILL");
      await client.push(third, "while a replica is down");
      await client.expectAllLines(second, third);
      const restarted = await startReplica(pods[0]!, 0);
      await client.expectAllLines(restarted);

      // Shut down another replica gracefully.
      assert.equal(await second.stop("SIGTERM"), 0, second.log);
      await client.push(restarted, "after a replica has left");
      await client.expectAllLines(restarted, third);
      assert.doesNotMatch(restarted.log, /level=error/);

      // Go back to single mode, on the volume of a member that has had peers.
      release.apply({ mode: "single" });
      await Promise.all([restarted.stop("SIGTERM"), third.stop("SIGTERM")]);
      publishServices(namespace, 1);
      const alone = await startReplica(singlePod!, 0);
      await client.push(alone, "in single mode again");
      await client.expectAllLines(alone);
    },
  );
}

test(
  "in pods: each token has only its own permissions, and the image knows time zones",
  needsPodRunner,
  async () => {
    const { server, client } = await startSingleServer("tokens", {
      ingress: { enabled: true, host: "logs.example" },
    });
    const listPermitted = async (path: string, body?: object) => {
      const permitted: string[] = [];
      for (const token of ["none", "write", "read", "admin", "metrics"])
        if ((await client.request(server, token, path, body)).ok) permitted.push(token);
      return permitted;
    };
    assert.deepEqual(await listPermitted("/loki/api/v1/push", createPush("line")), ["write"]);
    assert.deepEqual(await listPermitted("/loki/api/v1/labels"), ["read", "admin"]);
    assert.deepEqual(await listPermitted("/config"), ["admin"]);
    assert.deepEqual(await listPermitted("/metrics"), ["write", "read", "admin", "metrics"]);

    const template = '{{ toDateInZone "2006-01-02" "Asia/Seoul" "2024-01-01" | unixEpoch }}';
    const [result] = await client.query(server, `{app="test"} | line_format \`${template}\``);
    assert.equal(Number(result!.values[0]![1]) * 1000, Date.parse("2024-01-01T00:00+09:00"));
  },
);

test("in pods: doctor finds no error beside a running server", needsPodRunner, async () => {
  const { release } = await startSingleServer("doctor", {});
  const [pod] = await release.serverPods();
  Object.assign(pod!.spec.containers[0], { command: ["lokits", "doctor"] });
  const doctor = await runner.start(pod!, POD_ADDRESSES[0]!);
  assert.equal(await doctor.waitForExit(), 0, doctor.log);
});

/** Pods of an application, with the `app` label that the agent must give their logs. */
const WORKLOADS = [
  { app: "cart", name: "cart-7d9f8b6c54-x2x4z", owner: "ReplicaSet/cart-7d9f8b6c54" },
  { app: "report", name: "report-29012345-abcde", owner: "Job/report-29012345" },
  { app: "shop-database", name: "shop-database-0", owner: "StatefulSet/shop-database" },
  { app: "pay", name: "a-0", owner: "StatefulSet/a", labels: { app: "pay" } },
  { app: "web", name: "b", labels: { app: "other", "app.kubernetes.io/name": "web" } },
  { app: "debug", name: "debug" },
  { app: "on-docker", name: "on-docker", isDocker: true },
  { app: "etcd-node-a", name: "etcd-node-a", owner: `Node/${NODE_NAME}`, staticPodHash: "0a1b" },
];

test("in pods: the agent labels logs by workload", needsPodRunner, async () => {
  await createNamespace("agents", "privileged");
  await createNamespace("shop", "baseline");
  const extraArgs = [
    "-server.http-listen-address=127.0.0.1",
    `-server.http-listen-port=${await freePort()}`,
  ];
  const { release, server, client } = await startSingleServer("with-agent", {
    agent: { enabled: true, namespace: "agents", extraArgs },
  });
  for (const workload of WORKLOADS) await createLoggingPod(workload);
  const agent = await runner.start(await release.agentPod("agents"), "127.0.0.1");

  for (const { app, name, isDocker } of WORKLOADS) {
    const selector = `{app="${app}", service_name="${app}", job="shop/${app}", namespace="shop",
      pod="${name}", container="main", node_name="${NODE_NAME}", stream="stdout"}`;
    await eventually(async () => {
      assert.deepEqual(
        listLines(await client.query(server, selector)),
        // As in Promtail, the docker stage keeps the newline.
        [`from ${name}${isDocker ? "\n" : ""}`],
        agent.log,
      );
    }, 300);
  }
});

/** Creates a pod in the namespace `shop`, and its log file on the node. */
async function createLoggingPod({
  name,
  owner,
  labels,
  staticPodHash,
  isDocker,
}: (typeof WORKLOADS)[number]): Promise<void> {
  const [kind, ownerName] = owner?.split("/") ?? [];
  const ownerReference = { apiVersion: "v1", kind, name: ownerName, uid: "1", controller: true };
  const annotations = { "kubernetes.io/config.hash": staticPodHash };
  const path = "/api/v1/namespaces/shop/pods";
  const created = await api.call("POST", path, {
    metadata: { name, labels, annotations, ownerReferences: owner ? [ownerReference] : [] },
    spec: { nodeName: NODE_NAME, containers: [{ name: "main", image: "shop" }] },
  });
  await api.call("PATCH", `${path}/${name}/status`, { status: { podIP: "10.0.0.9" } });
  // The log directory of a static pod is named after its configuration hash instead of its UID.
  const id = staticPodHash ?? JSON.parse(created).metadata.uid;
  const directory = runner.hostPath(`/var/log/pods/shop_${name}_${id}/main`);
  const time = new Date().toISOString();
  if (isDocker) {
    const container = `/var/lib/docker/containers/${id}`;
    const record = JSON.stringify({ log: `from ${name}\n`, stream: "stdout", time });
    writeFileSync(join(runner.hostPath(container), "json.log"), `${record}\n`);
    symlinkSync(`${container}/json.log`, join(directory, "0.log"));
  } else writeFileSync(join(directory, "0.log"), `${time} stdout F from ${name}\n`);
}

async function createNamespace(name: string, securityLevel: string): Promise<void> {
  const labels = { "pod-security.kubernetes.io/enforce": securityLevel };
  await api.call("POST", "/api/v1/namespaces", { metadata: { name, labels } });
}

/** Defines a resource type of the Prometheus operator, without its schema. */
async function defineOperatorResource(kind: string): Promise<void> {
  const group = "monitoring.coreos.com";
  const plural = `${kind.toLowerCase()}s`;
  const schema = {
    openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
  };
  const versions = [{ name: "v1", served: true, storage: true, schema }];
  await api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: "Namespaced", names: { kind, plural }, versions },
  });
  await eventually(async () =>
    assert.ok((await api.call("GET", `/apis/${group}/v1`)).includes(plural)),
  );
}

/** Installs the packaged chart in a new namespace with the restricted pod security level. */
async function install(namespace: string, values: Settings): Promise<Release> {
  await createNamespace(namespace, "restricted");
  const release = new Release({
    api,
    namespace,
    home: folder.path,
    chart: join(folder.path, `lokits-chart-${VERSION}.tgz`),
    values: { image: { repository: "registry.example/lokits" }, ...values },
  });
  release.apply();
  return release;
}

/** Creates the bucket, and returns the values that keep a release on MinIO and free local ports. */
async function prepareLocalValues(bucket: string): Promise<Settings> {
  await minio.makeBucket(bucket);
  const firstPort = await freePorts(4);
  return {
    s3: { endpoint: minio.endpoint },
    // These flags also redirect a bucket that `structuredConfig` names.
    extraArgs: [`-s3.endpoint=${minio.endpoint}`, "-s3.force-path-style=true"],
    extraEnv: [
      ...LISTEN_VARIABLES.map((name) => ({ name, value: "$(LOKITS_COMMON_INSTANCE_ADDR)" })),
      { name: "AWS_ACCESS_KEY_ID", value: minio.keys.accessKeyId },
      { name: "AWS_SECRET_ACCESS_KEY", value: minio.keys.secretAccessKey },
      { name: "AWS_EC2_METADATA_DISABLED", value: "true" },
    ],
    structuredConfig: {
      server: { http_listen_port: firstPort, grpc_listen_port: firstPort + 1 },
      internal_server: { http_listen_port: firstPort + 2 },
      memberlist: { bind_port: firstPort + 3 },
    },
  };
}

function publishServices(namespace: string, replicas: number): void {
  runner.setDnsRecords({
    [`lokits.${namespace}.svc`]: POD_ADDRESSES.slice(0, 1),
    [`lokits-members.${namespace}.svc`]: POD_ADDRESSES.slice(0, replicas),
  });
}

async function startReplica(pod: Pod, ordinal: number): Promise<RunningPod> {
  const running = await runner.start(pod, POD_ADDRESSES[ordinal]!);
  await running.waitUntilReady();
  return running;
}

/** Installs a release in single mode and starts its pod. `name` is its namespace and its bucket. */
async function startSingleServer(name: string, values: Settings) {
  const ownValues = {
    ...values,
    s3: { bucket: name, region: "us-east-1" },
    structuredConfig: { ingester: { lifecycler: { min_ready_duration: "0s" } } },
  };
  const release = await install(name, mergeSettings(ownValues, await prepareLocalValues(name)));
  publishServices(name, 1);
  const [pod] = await release.serverPods();
  const server = await startReplica(pod!, 0);
  return { release, server, client: new Client(await release.readSecret()) };
}

interface ResultStream {
  readonly values: readonly [timestamp: string, line: string][];
}

function listLines(streams: readonly ResultStream[]): string[] {
  return streams.flatMap(({ values }) => values.map(([, line]) => line));
}

function createPush(line: string): object {
  return { streams: [{ stream: { app: "test" }, values: [[`${Date.now()}000000`, line]] }] };
}

/** Calls servers with a release's tokens, and remembers the lines that it has pushed. */
class Client {
  readonly #credentials: Record<string, string>;
  readonly #pushedLines: string[] = [];

  constructor(credentials: Record<string, string>) {
    this.#credentials = credentials;
  }

  /** Sends a GET request, or a POST request if there is a body. */
  request(server: RunningPod, tokenName: string, path: string, body?: object): Promise<Response> {
    const headers = new Headers({ "Content-Type": "application/json" });
    const token = this.#credentials[`${tokenName}-token`];
    if (token !== undefined) headers.set("Authorization", `Bearer ${token}`);
    if (body === undefined) return fetch(server.url() + path, { headers });
    return fetch(server.url() + path, { method: "POST", headers, body: JSON.stringify(body) });
  }

  async push(server: RunningPod, line: string): Promise<void> {
    const response = await this.request(server, "write", "/loki/api/v1/push", createPush(line));
    assert.equal(response.status, 204, await response.text());
    this.#pushedLines.push(line);
  }

  async query(server: RunningPod, query: string): Promise<ResultStream[]> {
    const parameters = new URLSearchParams({ query, direction: "forward" });
    const response = await this.request(server, "read", `/loki/api/v1/query_range?${parameters}`);
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text).data.result;
  }

  async expectAllLines(...servers: RunningPod[]): Promise<void> {
    for (const server of servers)
      assert.deepEqual(listLines(await this.query(server, '{app="test"}')), this.#pushedLines);
  }
}
