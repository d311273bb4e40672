import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../core/config/load.ts";
import { advertisable } from "../cluster/member-address.ts";
import { openPortWarnings, unauthenticatedPorts } from "./open-ports.ts";

const AUTH = "-auth.jwt.issuer=http://127.0.0.1 -auth.jwt.audience=a";
const PEER = `${AUTH} -memberlist.join=127.0.0.1:1`;
const SECRET = `-cluster-auth.secret=${"s".repeat(32)}`;

async function load(flags: string) {
  return (await loadConfig({ args: flags.split(" "), env: {}, readFile: async () => undefined }))
    .config;
}

test("unauthenticatedPorts() lists the ports that a configuration leaves open", async () => {
  for (const [flags, expected] of [
    ["-target=all", "HTTP"],
    ["-memberlist.join=127.0.0.1", "HTTP gRPC gossip"],
    [AUTH, ""],
    [`${AUTH} -ring.store=memberlist`, ""],
    [`${AUTH} -memberlist.join=127.0.0.1`, ""],
    [`${AUTH} -memberlist.join=127.0.0.1 -cluster-auth.mode=open`, "gRPC gossip"],
    [`${AUTH} -target=compactor -ring.store=inmemory`, "gRPC"],
    [PEER, "gRPC gossip"],
    [`${PEER} -target=gateway`, ""],
    [`${PEER} ${SECRET}`, ""],
    [`${PEER} ${SECRET} -cluster-auth.mode=send`, "gRPC gossip"],
    [`${PEER} -server.grpc-tls-client-auth=RequireAndVerifyClientCert`, "gossip"],
    [`${PEER} -memberlist.tls-enabled`, "gRPC gossip"],
    [`${PEER} -memberlist.tls-enabled -memberlist.tls-ca-path=ca.pem`, "gRPC"],
  ] as const) {
    const ports = await unauthenticatedPorts(await load(flags));
    assert.equal(ports.map(({ protocol }) => protocol).join(" "), expected, flags);
  }
});

test("the warning names the ports and the setting", async () => {
  const [warning] = await openPortWarnings(await load(PEER));
  assert.match(warning!, /gRPC 0.0.0.0:9095, gossip 0.0.0.0:7946; set cluster_auth.secret/);
});

test("ineffective auth settings are rejected by name", async () => {
  await assert.rejects(load("-lbac.enabled"), /lbac .* is not supported/);
  await assert.rejects(load("-cluster-auth.mode=send"), /needs secret/);
  await assert.rejects(load(`${SECRET} -cluster-auth.mode=enforced`), /cluster_auth.mode is/);
  await assert.rejects(load("-auth.no-auth-tenant=.."), /no_auth_tenant/);
});

test("a link-local address is advertised last", () => {
  const addresses = ["fe80::1", "169.254.0.2", "fd00::2", "10.0.0.2"].map((address) => ({
    address,
  }));
  assert.deepEqual(advertisable(addresses), ["10.0.0.2", "fd00::2", "169.254.0.2", "fe80::1"]);
});

test("a replicating seed that would reject its peers warns how to admit them", async () => {
  const warnings = async (flags: string) =>
    (await openPortWarnings(await load(`${AUTH} -distributor.replication-factor=${flags}`))).join();
  for (const seed of ["-ring.store=memberlist", "-memberlist.join=127.0.0.1"]) {
    assert.match(await warnings(`3 ${seed}`), /refuses peers.*cluster_auth.mode: open/);
    assert.equal(await warnings(`1 ${seed}`), "");
    assert.equal(await warnings(`3 ${seed} ${SECRET}`), "");
  }
});
