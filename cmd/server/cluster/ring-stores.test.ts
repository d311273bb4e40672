/**
 * Tests the Consul ring store against a mock server: ACL token lookup, error handling and metrics.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Config } from "../../../core/config/config.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { startTokenServer } from "../../../scripts/integration/token-server.ts";
import { inFolder } from "../../testing/process.ts";
import { openConsulOrEtcd, openRingStores } from "./ring-stores.ts";

const BLOCK = "common.ring.kvstore";

async function readFromConsul(host: string, token = "") {
  const config = new Config([
    new Map([
      [`${BLOCK}.consul.host`, host],
      [`${BLOCK}.consul.acl_token`, token],
    ]),
  ]);
  return await (await openConsulOrEtcd(config, BLOCK, new AbortController().signal, "consul")).get(
    "k",
  );
}

test("the Consul token comes from acl_token, else CONSUL_HTTP_TOKEN_FILE, else CONSUL_HTTP_TOKEN", () =>
  inFolder(async (folder) => {
    await using consul = await startTokenServer(() => []);
    writeFileSync(`${folder}/token`, "file\n");
    try {
      process.env["CONSUL_HTTP_TOKEN"] = "variable";
      await readFromConsul(consul.url);
      process.env["CONSUL_HTTP_TOKEN_FILE"] = `${folder}/token`;
      await readFromConsul(consul.url);
      await readFromConsul(consul.url, "setting");
    } finally {
      delete process.env["CONSUL_HTTP_TOKEN"];
      delete process.env["CONSUL_HTTP_TOKEN_FILE"];
    }
    assert.deepEqual(
      consul.requests.map(({ headers }) => headers["x-consul-token"]),
      ["variable", "file", "setting"],
    );
  }));

test("reads succeed while Consul has no leader, and a 404 from a proxy is an error rather than an empty ring", async () => {
  // Without a leader, Consul answers only reads that allow stale data.
  await using consul = await startTokenServer(({ path }) =>
    path.endsWith("?stale")
      ? [{ Value: "", ModifyIndex: 7 }]
      : new Response("No cluster leader", { status: 500 }),
  );
  assert.equal((await readFromConsul(consul.url)).version, 7n);
  await using proxy = await startTokenServer(() => new Response("page not found", { status: 404 }));
  await assert.rejects(readFromConsul(proxy.url), /404 page not found/);
});

test("requests to Consul are timed", async () => {
  await using consul = await startTokenServer(() => []);
  const config = new Config([
    new Map([["ingester.lifecycler.ring.kvstore.consul.host", consul.url]]),
  ]);
  const meter = new Metrics();
  const stores = await openRingStores(config, {
    meter,
    logger: NOOP_LOGGER,
    signal: AbortSignal.abort(),
  });
  await stores.close();
  assert.match(
    meter.print(),
    /^loki_consul_request_duration_seconds_count.*"Get",status_code="200"\} 1$/m,
  );
});
