/** Tests multi-tenant queries against an in-memory server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  InMemoryServer,
  type InMemoryServerOptions,
} from "../../../fixtures/http/in-memory-server.ts";

const HTTP = { authEnabled: true, multiTenantQueries: true };

/**
 * Stores flushed lines for tenants `a` and `b`, and an unflushed stream of `b` with a
 * `__tenant_id__` label of its own.
 */
async function setup(options: InMemoryServerOptions = {}): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ http: HTTP, ...options }).start();
  await server.push(
    { app: "x" },
    [
      [1, "one"],
      [2, "two"],
    ],
    "a",
  );
  await server.push({ app: "x" }, [[1, "uno"]], "b");
  await server.flush();
  await server.push({ app: "y", __tenant_id__: "own" }, [[3, "tre"]], "b");
  return server;
}

async function getData(
  server: InMemoryServer,
  path: string,
  params: Readonly<Record<string, string>>,
  tenants = "a|b",
): Promise<unknown> {
  const response = await server.get(path, params, { "X-Scope-OrgID": tenants });
  const text = await response.text();
  if (response.status !== 200) return [response.status, text.trimEnd()];
  return (JSON.parse(text) as { data: unknown }).data;
}

interface QueryData {
  readonly result: readonly {
    readonly stream: Record<string, string>;
    readonly metric: Record<string, string>;
    readonly value: readonly [number, string];
    readonly values: readonly (readonly [string, string])[];
  }[];
}

async function queryTenantLines(
  server: InMemoryServer,
  query: string,
  tenants?: string,
): Promise<unknown> {
  const data = (await getData(server, "query_range", { query }, tenants)) as QueryData;
  return data.result
    .flatMap(({ stream, values }) => values.map(([, line]) => [stream["__tenant_id__"], line]))
    .sort();
}

test("each line has a __tenant_id__ label that selectors can match", async () => {
  const server = await setup();
  assert.deepEqual(await queryTenantLines(server, '{app="x"}'), [
    ["a", "one"],
    ["a", "two"],
    ["b", "uno"],
  ]);
  assert.deepEqual(await queryTenantLines(server, '{app="x", __tenant_id__="b"}'), [["b", "uno"]]);
  assert.deepEqual(await queryTenantLines(server, '{app="x", __tenant_id__!~"a.*"}'), [
    ["b", "uno"],
  ]);
  assert.deepEqual(await queryTenantLines(server, '{__tenant_id__="a"}'), [
    ["a", "one"],
    ["a", "two"],
  ]);
  assert.deepEqual(await queryTenantLines(server, '{app="x", __tenant_id__="c"}'), []);
  // A query of one tenant does not get the label.
  assert.deepEqual(await queryTenantLines(server, '{app="x"}', "b"), [[undefined, "uno"]]);
});

test("a stream's own __tenant_id__ label is renamed", async () => {
  const server = await setup();
  const data = (await getData(server, "query_range", { query: '{app="y"}' })) as QueryData;
  assert.deepEqual(data.result[0]!.stream, {
    __tenant_id__: "b",
    app: "y",
    original___tenant_id__: "own",
  });
});

test("metric queries return one series per tenant, and sum() aggregates across tenants", async () => {
  const server = await setup();
  const time = String(1_700_000_060n * 10n ** 9n);
  const values = async (query: string) => {
    const data = (await getData(server, "query", { query, time })) as QueryData;
    return data.result.map(({ metric, value }) => [metric["__tenant_id__"], value[1]]);
  };
  assert.deepEqual(await values('count_over_time({app="x"}[1m])'), [
    ["a", "2"],
    ["b", "1"],
  ]);
  assert.deepEqual(await values('sum(count_over_time({app="x"}[1m]))'), [[undefined, "3"]]);
});

test("the label and series routes cover all requested tenants", async () => {
  const server = await setup();
  assert.deepEqual(await getData(server, "labels", {}), [
    "__tenant_id__",
    "app",
    "original___tenant_id__",
  ]);
  assert.deepEqual(await getData(server, "label/__tenant_id__/values", {}), ["a", "b"]);
  assert.deepEqual(await getData(server, "label/app/values", {}), ["x", "y"]);
  assert.deepEqual(await getData(server, "series", { "match[]": '{app="x"}' }), [
    { __tenant_id__: "a", app: "x" },
    { __tenant_id__: "b", app: "x" },
  ]);
  assert.deepEqual(await getData(server, "labels", {}, "a"), ["app"]);
});

test("a multi-tenant query gets the strictest of its tenants' limits", async () => {
  const server = await setup({
    tenants: { a: { maxEntriesLimitPerQuery: 50 }, b: { maxEntriesLimitPerQuery: 10 } },
  });
  assert.deepEqual(await getData(server, "query_range", { query: '{app="x"}', limit: "11" }), [
    400,
    "max entries limit per query exceeded, limit > max_entries_limit (11 > 10); see limits_config.max_entries_limit_per_query",
  ]);
});
