/**
 * End-to-end tests of authentication on the HTTP, gRPC and gossip ports of cluster members. Also
 * tests that a member that restarts without its peers still requires a quorum.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { GrpcDialer } from "../../adapters/cluster/grpc/dialer.ts";
import { openTcpTransport } from "../../adapters/cluster/memberlist/tcp.ts";
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { Envelope } from "../../core/cluster/memberlist/envelope.ts";
import { fetchMemberState } from "../../core/cluster/memberlist/stream-exchange.ts";
import { callUnary as call } from "../../core/cluster/rpc/call.ts";
import { ClusterSecret, MEMBER_HEADER } from "../../core/cluster/rpc/cluster-secret.ts";
import { HTTP } from "../../core/cluster/rpc/methods.ts";
import { freePorts } from "../../scripts/integration/free-port.ts";
import { readFirstTailFrame, sendPush, sendQuery, sendRequest } from "../testing/auth-server.ts";
import { memberSettings, mergeSettings, type Settings } from "../testing/member-settings.ts";
import { flush, lokits, type RunningServer, startServer } from "../testing/process.ts";

const CLUSTER_SECRET = "s".repeat(32);
/** The permissions of each caller. A caller's name is also its bearer token. */
const GRANTS = {
  ops: { read: ["*"], write: ["*"], admin: ["*"] },
  reader: { read: ["shop"] },
  other: { read: ["bank"] },
};
const tokens = Object.entries(GRANTS).map(([name, grants]) => ({
  sha256: createHash("sha256").update(name).digest("hex"),
  ...grants,
}));
const AUTH = { auth_enabled: true, auth: { tokens } };
const credentials = (name: string) => ({ authorization: `Bearer ${name}`, tenant: "shop" });
const LABELS_PATH = "/loki/api/v1/labels";
const PRIVILEGED_REQUESTS = ["GET /config", "POST /loki/api/v1/delete", "POST /ingester/shutdown"];

let folder: string;
/** The ports of the first member. */
let httpPort: number;
let grpcPort: number;
let gossipPort: number;
const running: RunningServer[] = [];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "lokits-members-"));
  httpPort = await freePorts(10);
  grpcPort = httpPort + 1;
  gossipPort = httpPort + 2;
});
afterEach(async () => {
  const alive = running.splice(0).filter(({ child }) => child.exitCode === null && !child.killed);
  await Promise.all(alive.map((server) => server.stop("SIGKILL")));
  rmSync(folder, { recursive: true, force: true });
});

async function start(...args: string[]): Promise<RunningServer> {
  const server = await startServer(args, { cwd: folder });
  running.push(server);
  return server;
}

/**
 * Starts the cluster member `name`. Each member's ports are 5 higher than those of the previous
 * one.
 */
function startMember(
  name: string,
  roles: string[],
  ...settings: Settings[]
): Promise<RunningServer> {
  const getAddress = (role: string) => ({
    host: "127.0.0.1",
    port: httpPort + 5 * roles.indexOf(role),
  });
  const file = join(folder, `${name}.yaml`);
  mkdirSync(join(folder, "store"), { recursive: true });
  writeFileSync(
    file,
    JSON.stringify(
      settings.reduce(mergeSettings, memberSettings(name, { folder, roles, getAddress })),
    ),
  );
  return start(`-config.file=${file}`, `-server.http-listen-port=${getAddress(name).port}`);
}

/**
 * Sends an HTTP request such as "GET /config" through the first member's gRPC port and returns the
 * status. `key` is the cluster secret to authenticate with.
 */
async function requestOverGrpc(
  request: string,
  { headers = {}, key = "", host = "127.0.0.1" } = {},
): Promise<number> {
  const [method = "", url = ""] = request.split(" ");
  const peer = new GrpcDialer({ maxReceiveBytes: 1 << 20, maxSendBytes: 1 << 20 }).connect(
    `${host}:${grpcPort}`,
  );
  const metadata =
    key === "" ? {} : { [MEMBER_HEADER]: new ClusterSecret(key, { nowMs: Date.now }).token() };
  const grpcHeaders = Object.entries({ "X-Scope-OrgID": "shop", ...headers }).map(
    ([key, value]) => ({
      key,
      values: [value],
    }),
  );
  const message = { method, url, headers: grpcHeaders };
  const response = await call(peer, HTTP.handle, message, { metadata }).finally(() => peer.close());
  return response.code;
}

/** Asserts that the gRPC and gossip ports reject callers that lack the cluster secret. */
async function assertMemberPortsClosed(): Promise<void> {
  await assert.rejects(requestOverGrpc(`GET ${LABELS_PATH}`), /Unauthenticated/);
  await assert.rejects(
    requestOverGrpc(`GET ${LABELS_PATH}`, { key: "w".repeat(32) }),
    /Unauthenticated/,
  );
  const transport = await openTcpTransport({
    hosts: [],
    port: 0,
    dialTimeoutMs: 60_000,
    writeTimeoutMs: 60_000,
  });
  const unencrypted = { envelope: new Envelope({ label: "" }), compress: true, clock: systemClock };
  await assert.rejects(
    fetchMemberState(transport, `127.0.0.1:${gossipPort}`, unencrypted),
    /is not responding/,
  );
}

test("a single process rejects all callers on its member ports, over IPv4 and IPv6", async () => {
  const { url, log } = await startMember("all", ["all"], AUTH, {
    // An empty address listens on all interfaces.
    server: { grpc_listen_address: "" },
  });
  await assertMemberPortsClosed();
  const addresses = Object.values(networkInterfaces()).flat();
  const hasIpv6 = addresses.some((nic) => nic?.address === "::1");
  if (hasIpv6)
    await assert.rejects(
      requestOverGrpc(`GET ${LABELS_PATH}`, { host: "[::1]" }),
      /Unauthenticated/,
    );
  assert.equal((await sendPush(url, "kept", credentials("ops"))).status, 204);
  assert.match(await readFirstTailFrame(url, credentials("reader")), /kept/);
  assert.doesNotMatch(log(), /without authentication/);
  for (const path of ["/ring", "/memberlist"]) {
    const { headers } = await fetch(url + path, { headers: credentials("ops") });
    assert.match(headers.get("content-security-policy")!, /frame-ancestors 'none'/);
  }
});

test("with a cluster secret, -target=all serves a separate frontend, and the secret does not grant admin access", async () => {
  const roles = ["all", "query-frontend"];
  const settings = {
    cluster_auth: { secret: CLUSTER_SECRET },
    frontend: { tail_proxy_url: `http://127.0.0.1:${httpPort}` },
  };
  const [all, frontend] = await Promise.all(
    roles.map((name) => startMember(name, roles, AUTH, settings)),
  );
  // A member refuses pushes until it has reached one of its seeds.
  await until(
    "the push is stored",
    async () => (await sendPush(all!.url, "queued", credentials("ops"))).status === 204,
  );
  assert.match((await sendQuery(frontend!.url, credentials("reader"))).text, /queued/);
  assert.match(await readFirstTailFrame(frontend!.url, credentials("reader")), /queued/);
  await assertMemberPortsClosed();
  assert.equal(await requestOverGrpc(`GET ${LABELS_PATH}`, { key: CLUSTER_SECRET }), 200);
  for (const request of PRIVILEGED_REQUESTS)
    assert.equal(await requestOverGrpc(request, { key: CLUSTER_SECRET }), 401);
  assert.doesNotMatch(
    (await sendRequest(`${all!.url}/config`, credentials("ops"))).text,
    new RegExp(CLUSTER_SECRET),
  );
  const ring = await lokits(["ring", `--join=127.0.0.1:${gossipPort}`], {
    env: { LOKITS_CLUSTER_AUTH_SECRET: CLUSTER_SECRET },
  });
  assert.match(ring.stdout, /all +ACTIVE/);
});

test("a cluster without a secret starts only in the mode open, and a member that restarts alone waits for a quorum", async () => {
  const roles = ["all-0", "all-1"];
  await assert.rejects(
    startMember("all-0", roles, AUTH),
    new RegExp(`left with 1: .*gRPC 127.0.0.1:${grpcPort}, gossip .* cluster_auth.secret`),
  );
  const open = { ...AUTH, cluster_auth: { mode: "open" } };
  const members = await Promise.all(
    roles.map((name) =>
      startMember(name, roles, open, {
        ruler: {
          evaluation: { mode: "remote", query_frontend: { address: `127.0.0.1:${grpcPort}` } },
        },
      }),
    ),
  );
  const { url } = members[0]!;
  await until(
    "both are active",
    async () =>
      (await sendRequest(`${url}/ring`, credentials("ops"))).text.match(/ACTIVE/g)?.length === 2,
  );
  await until(
    "a push is replicated",
    async () => (await sendPush(url, "replicated", credentials("ops"))).status === 204,
  );
  // Without credentials, the gRPC port accepts only queries that are tagged as the ruler's.
  const query = "POST /loki/api/v1/query?query=vector(1)";
  const ruler = { headers: { "X-Query-Tags": "source=ruler" } };
  for (const request of PRIVILEGED_REQUESTS)
    assert.equal(await requestOverGrpc(request, ruler), 401);
  assert.equal(await requestOverGrpc(query), 401);
  assert.equal(await requestOverGrpc(query, ruler), 200);
  assert.equal(await requestOverGrpc(query, { headers: credentials("other") }), 403);
  assert.equal(await requestOverGrpc("GET /config", { headers: credentials("ops") }), 200);
  // A forwarding header makes the caller non-local, which closes the operator routes.
  assert.equal(
    await requestOverGrpc("GET /config", {
      headers: { ...credentials("ops"), "X-Real-IP": "192.0.2.1" },
    }),
    403,
  );

  // Restart only one of the two members. It keeps its port, so `url` stays valid.
  await Promise.all(members.map((server) => server.stop("SIGKILL")));
  const zoned = {
    ingester: { lifecycler: { availability_zone: "a", ring: { zone_awareness_enabled: true } } },
  };
  const alone = await startMember("all-0", roles, open, zoned);
  for (const { status, text } of [
    await sendPush(url, "lost", credentials("ops")),
    await sendQuery(url, credentials("ops")),
    await sendRequest(url + LABELS_PATH, credentials("ops")),
  ]) {
    assert.equal(status, 503);
    assert.match(text, /at least 2 live replicas required.*could only find 1/);
  }
  await alone.stop("SIGKILL");
  // With a replication factor of 1, the member is a quorum by itself.
  await startMember("all-0", roles, open, { common: { replication_factor: 1 } });
  assert.equal((await sendPush(url, "scaled down", credentials("ops"))).status, 204);
  assert.match((await sendQuery(url, credentials("ops"))).text, /scaled down.*replicated/);
});

test("a gateway authenticates for a default server, which rejects foreign host names", async () => {
  const server = await start("-auth.no-auth-tenant=acme");
  const roles = ["distributor", "querier", "query_frontend", "ruler", "compactor"];
  const gateway = Object.fromEntries(roles.map((role) => [`${role}_url`, server.url]));
  const { url } = await startMember("gateway", ["gateway"], AUTH, { gateway });
  const callers = [
    {},
    credentials("wrong"),
    credentials("other"),
    credentials("reader"),
    credentials("ops"),
  ];
  const statuses = (run: (caller: object) => Promise<{ status: number }>) =>
    Promise.all(callers.map(async (caller) => (await run(caller)).status));
  assert.deepEqual(
    await statuses((caller) => sendPush(url, "card", caller)),
    [401, 401, 403, 403, 204],
  );
  assert.deepEqual(await statuses((caller) => sendQuery(url, caller)), [401, 401, 403, 200, 200]);
  assert.equal(await readFirstTailFrame(url, credentials("other")), "closed");
  assert.match(await readFirstTailFrame(url, credentials("reader")), /card/);
  // A reader cannot push, delete or change rules, however the path is spelled.
  for (const path of ["v1/%70ush", "v1//push", "v1%2Fpush", "v1/delete", "v1/%72ules/query"])
    assert.equal(
      (await sendRequest(`${url}/loki/api/${path}`, { ...credentials("reader"), method: "POST" }))
        .status,
      403,
      path,
    );
  assert.equal((await sendRequest(`${url}/ready`)).status, 200);

  for (const [Host, status] of [
    ["other.example", 403],
    ["localhost", 200],
    ["host.docker.internal", 200],
  ] as const)
    assert.equal(
      (await sendRequest(server.url + LABELS_PATH, { headers: { Host } })).status,
      status,
      Host,
    );
  const chunks = join(folder, "lokits-data/chunks");
  await flush(server.url, chunks);
  // The server has no authentication, so it stored the line under its own default tenant.
  assert.ok(readdirSync(chunks).includes("acme"));
});
