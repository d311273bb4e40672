/** The transport is in memory: no request leaves the process, and no file is read. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../../../fixtures/ruler/world.ts";
import type { Item } from "../../config/value.ts";
import { confined } from "./confined.ts";

const url = "http://own.test/write";

/** For each host the passwords and headers that it got. */
async function given(client: object, allowed_targets = ["own.test"]): Promise<string[]> {
  const world = new World().rules({ alert: "A", expr: "vector(1)" });
  const main = {
    url: "http://prometheus.test/write",
    basic_auth: { username: "u", password: "secret-password" },
    headers: { "X-Key": "secret-header" },
    http_headers: { "X-Other": { secrets: ["secret-header"] } },
  };
  await world.start({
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
  await world.until(2.5);
  return world.posts.map(({ url, http, headers }) =>
    [new URL(url).host, ...new Set(JSON.stringify([http, headers]).match(/(?<=secret-)\w+/g))].join(
      " ",
    ),
  );
}

test("a tenant's own target gets the tenant's sign-in, and never the operator's", async () => {
  for (const [client, written] of [
    [{ url }, "own.test"],
    [{ url, basic_auth: { username: "u", password: "secret-own" } }, "own.test own"],
    [{ proxy_url: "http://own.test" }, "prometheus.test"],
    [{ remote_timeout: "5s" }, "prometheus.test password header"],
  ] as const)
    assert.deepEqual(await given(client), ["own.test:9093", written]);
});

test("a tenant cannot have the ruler's files or its keys of AWS sent", async () => {
  for (const own of [
    { bearer_token_file: "token" },
    { sigv4: { region: "r" } },
    { http_headers: { A: { files: ["token"] } } },
  ])
    assert.deepEqual(await given({ url, ...own }), ["own.test:9093"]);
});

test("without a list the overrides are the operator's, and lie over its sign-in", async () => {
  assert.deepEqual(await given({ url }, []), ["own.test:9093 file", "own.test password header"]);
});

test("the cloud identity of the ruler never reaches a tenant's own target", () => {
  const confine = (operator: Item, own: Item) => {
    const operators = [
      { endpoint: { url: "http://prometheus.test", http: operator, timeoutMs: 1 } },
    ];
    const target = { endpoint: { url, http: { ...operator, ...own }, timeoutMs: 1 } };
    return confined(target, { operators, allowed: ["own.test"] }).endpoint.http;
  };
  for (const key of [
    "sigv4",
    "sigv4.region",
    "sigv4.role_arn",
    "azuread.sdk",
    "azuread.managed_identity",
    "azuread.cloud",
  ]) {
    assert.deepEqual(confine({ [key]: "x" }, {}), {});
    assert.throws(() => confine({}, { [key]: "x" }), /needs its own|no identity/);
  }
});
