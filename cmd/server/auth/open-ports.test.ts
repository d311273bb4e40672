/**
 * Tests the startup warnings about unauthenticated ports, the validation of auth settings, and the
 * choice of the advertised address.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../core/config/load.ts";
import { sortByAdvertisePreference } from "../cluster/member-address.ts";
import { checkMemberPorts, unauthenticatedPorts } from "./open-ports.ts";

const AUTH_FLAGS = "-auth.jwt.issuer=http://127.0.0.1 -auth.jwt.audience=a";
/**
 * The different port makes this seed another process. Plain `127.0.0.1`, as used below, is the
 * process itself.
 */
const AUTH_WITH_PEER_FLAGS = `${AUTH_FLAGS} -memberlist.join=127.0.0.1:1`;
const SECRET_FLAG = `-cluster-auth.secret=${"s".repeat(32)}`;

async function configFromFlags(flags: string) {
  return (await loadConfig({ args: flags.split(" "), env: {}, readFile: async () => undefined }))
    .config;
}

test("unauthenticatedPorts() lists the ports that a configuration leaves open", async () => {
  for (const [flags, expected] of [
    ["-target=all", "HTTP"],
    ["-memberlist.join=127.0.0.1", "HTTP gRPC gossip"],
    [AUTH_FLAGS, ""],
    [`${AUTH_FLAGS} -ring.store=memberlist`, ""],
    [`${AUTH_FLAGS} -memberlist.join=127.0.0.1`, ""],
    [`${AUTH_FLAGS} -memberlist.join=127.0.0.1 -cluster-auth.mode=open`, "gRPC gossip"],
    [`${AUTH_FLAGS} -target=compactor -ring.store=inmemory`, "gRPC"],
    [AUTH_WITH_PEER_FLAGS, "gRPC gossip"],
    [`${AUTH_WITH_PEER_FLAGS} -target=gateway`, ""],
    [`${AUTH_WITH_PEER_FLAGS} ${SECRET_FLAG}`, ""],
    [`${AUTH_WITH_PEER_FLAGS} ${SECRET_FLAG} -cluster-auth.mode=send`, "gRPC gossip"],
    [`${AUTH_WITH_PEER_FLAGS} -server.grpc-tls-client-auth=RequireAndVerifyClientCert`, "gossip"],
    [`${AUTH_WITH_PEER_FLAGS} -memberlist.tls-enabled`, "gRPC gossip"],
    [`${AUTH_WITH_PEER_FLAGS} -memberlist.tls-enabled -memberlist.tls-ca-path=ca.pem`, "gRPC"],
  ] as const) {
    const ports = await unauthenticatedPorts(await configFromFlags(flags));
    assert.equal(ports.map(({ protocol }) => protocol).join(" "), expected, flags);
  }
});

test("a member that restricts its readers is refused while its member ports are open", async () => {
  const check = async (flags: string) => checkMemberPorts(await configFromFlags(flags));
  for (const flags of [
    AUTH_WITH_PEER_FLAGS,
    `${AUTH_FLAGS} -target=querier -ring.store=memberlist`,
    "-collect=app.log -memberlist.join=127.0.0.1:1",
  ])
    await assert.rejects(
      check(flags),
      /gRPC 0.0.0.0:9095, gossip 0.0.0.0:7946: set cluster_auth.secret/,
    );
  const grpcTls = "-server.grpc-tls-client-auth=RequireAndVerifyClientCert";
  await assert.rejects(check(`${AUTH_WITH_PEER_FLAGS} ${grpcTls}`), /on gossip/);
  await assert.rejects(
    check(`${AUTH_FLAGS} -ring.store=consul -consul.hostname=127.0.0.1:1`),
    /on gRPC/,
  );
  for (const flags of [
    SECRET_FLAG,
    "-cluster-auth.mode=open",
    `${grpcTls} -memberlist.tls-enabled -memberlist.tls-ca-path=ca.pem`,
  ])
    assert.deepEqual(await check(`${AUTH_WITH_PEER_FLAGS} ${flags}`), []);
  assert.deepEqual(await check("-memberlist.join=127.0.0.1:1"), []);
  const [warning] = await check(`${AUTH_WITH_PEER_FLAGS} ${SECRET_FLAG} -cluster-auth.mode=send`);
  assert.match(warning!, /set cluster_auth.mode to enforce/);
});

test("ineffective auth settings are rejected by name", async () => {
  await assert.rejects(
    configFromFlags("-lbac.enabled -auth.enabled=false"),
    /lbac.enabled needs auth_enabled/,
  );
  await assert.rejects(configFromFlags("-cluster-auth.mode=send"), /needs secret/);
  await assert.rejects(
    configFromFlags(`${SECRET_FLAG} -cluster-auth.mode=enforced`),
    /cluster_auth.mode is/,
  );
  await assert.rejects(configFromFlags("-auth.no-auth-tenant=.."), /no_auth_tenant/);
});

test("a link-local address is advertised last", () => {
  const addresses = ["fe80::1", "169.254.0.2", "fd00::2", "10.0.0.2"].map((address) => ({
    address,
  }));
  assert.deepEqual(sortByAdvertisePreference(addresses), [
    "10.0.0.2",
    "fd00::2",
    "169.254.0.2",
    "fe80::1",
  ]);
});

test("a seed node with replication that would reject its peers logs a warning that names the setting to change", async () => {
  const warnings = async (replicationFactor: number, flags: string) => {
    const config = await configFromFlags(
      `${AUTH_FLAGS} -distributor.replication-factor=${replicationFactor} ${flags}`,
    );
    return (await checkMemberPorts(config)).join();
  };
  for (const seedFlag of ["-ring.store=memberlist", "-memberlist.join=127.0.0.1"]) {
    assert.match(await warnings(3, seedFlag), /refuses peers.*cluster_auth.mode: open/);
    assert.equal(await warnings(1, seedFlag), "");
    assert.equal(await warnings(3, `${seedFlag} ${SECRET_FLAG}`), "");
  }
});
