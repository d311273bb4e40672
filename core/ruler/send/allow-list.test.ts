/**
 * Tests that `ruler.allowed_targets` keeps the operator's credentials from reaching targets that a
 * tenant configures. The transport is in memory: no request leaves the process, and no file is
 * read.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { RulerHarness } from "../../../fixtures/ruler/harness.ts";
import type { Item } from "../../config/value.ts";
import { restrictTarget } from "./allow-list.ts";

const url = "http://own.test/write";

/**
 * Runs a ruler with `client` as the tenant's remote write override. Returns one string per request:
 * the host, followed by `x` for each value `secret-x` that the request carried.
 */
async function collectSentSecrets(
  client: object,
  allowed_targets = ["own.test"],
): Promise<string[]> {
  const harness = new RulerHarness().setRules({ alert: "A", expr: "vector(1)" });
  const main = {
    url: "http://prometheus.test/write",
    basic_auth: { username: "u", password: "secret-password" },
    headers: { "X-Key": "secret-header" },
    http_headers: { "X-Other": { secrets: ["secret-header"] } },
  };
  await harness.start({
    ruler: {
      allowed_targets,
      alertmanager_client: { credentials_file: "secret-file" },
      remote_write: { enabled: true, clients: { main } },
    },
    overrides: {
      ruler_alertmanager_config: { alertmanager_url: "http://own.test:9093" },
      ruler_remote_write_config: { main: client },
    },
  });
  await harness.advanceTo(2.5);
  return harness.posts.map(({ url, http, headers }) =>
    [new URL(url).host, ...new Set(JSON.stringify([http, headers]).match(/(?<=secret-)\w+/g))].join(
      " ",
    ),
  );
}

test("a tenant's own target gets the tenant's credentials, never the operator's", async () => {
  // The first request goes to the tenant's Alertmanager, and the second is the remote write.
  for (const [client, written] of [
    [{ url }, "own.test"],
    [{ url, basic_auth: { username: "u", password: "secret-own" } }, "own.test own"],
    [{ proxy_url: "http://own.test" }, "prometheus.test"],
    [{ remote_timeout: "5s" }, "prometheus.test password header"],
  ] as const)
    assert.deepEqual(await collectSentSecrets(client), ["own.test:9093", written]);
});

test("a tenant cannot make the ruler send its files or AWS keys", async () => {
  // The remote write override is rejected, so only the Alertmanager gets a request.
  for (const override of [
    { bearer_token_file: "token" },
    { sigv4: { region: "r" } },
    { http_headers: { A: { files: ["token"] } } },
  ])
    assert.deepEqual(await collectSentSecrets({ url, ...override }), ["own.test:9093"]);
});

test("without allowed_targets, another origin gets only the credentials that its override names", async () => {
  for (const [client, written] of [
    [{ url }, "own.test"],
    [{ url, basic_auth: { username: "u", password: "secret-password" } }, "own.test password"],
    [{ url, bearer_token_file: "secret-own" }, "own.test own"],
    [{ url: "http://prometheus.test/other" }, "prometheus.test password header"],
  ] as const)
    assert.deepEqual(await collectSentSecrets(client, []), ["own.test:9093", written]);
});

test("the cloud identity of the ruler never reaches a tenant's own target", () => {
  const restrict = (operator: Item, override: Item) => {
    const operatorTargets = [
      { endpoint: { url: "http://prometheus.test", http: operator, timeoutMs: 1 } },
    ];
    const target = { endpoint: { url, http: { ...operator, ...override }, timeoutMs: 1 } };
    return restrictTarget(target, { operatorTargets, allowed: ["own.test"] }).endpoint.http;
  };
  for (const key of [
    "sigv4",
    "sigv4.region",
    "sigv4.role_arn",
    "azuread.sdk",
    "azuread.managed_identity",
    "azuread.cloud",
  ]) {
    assert.deepEqual(restrict({ [key]: "x" }, {}), {});
    assert.throws(() => restrict({}, { [key]: "x" }), /needs its own|not select an identity/);
  }
});
