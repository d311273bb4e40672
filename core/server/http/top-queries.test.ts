/** Tests the list of expensive queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { POLICY_HEADER } from "../../model/label-policy.ts";
import { literalTenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { TopQueries } from "./top-queries.ts";

test("runs add up, outlast cheap queries and expire, and other tenants and policies stay hidden", () => {
  let hours = 0;
  const queries = new TopQueries(
    Object.assign(new SimClock(), { ticksMs: () => hours * 3_600_000 }),
  );
  const record = (query: string, tookMs: number, tenants = "a", policy = "") => {
    const http = new Request("http://localhost/", {
      headers: policy ? { [POLICY_HEADER]: policy } : {},
    });
    const request = { kind: "instant", query, time: 0n, limit: 1, direction: "forward" } as const;
    queries.record(
      { http, request, kind: "metric", tenants: tenants.split("|").map(literalTenant) },
      tookMs,
      0,
    );
  };
  const list = (policy: string | null = null) =>
    queries.list([literalTenant("a")], policy).map(({ query, totalMs }) => `${query} ${totalMs}`);
  record("frequent", 30);
  record("team", 50, "a", "shop");
  record("both", 99, "a|b");
  for (let index = 0; index < 600; index++) record(`${index}`.padEnd(3000), 1, "b");
  hours = 13;
  record("frequent", 30);
  assert.deepEqual(
    [list(), list("shop"), list("bank")],
    [["frequent 60", "team 50"], ["team 50"], []],
  );
  hours = 25;
  assert.deepEqual(list(), ["frequent 30"]);
});
