/**
 * Tests the `retention` route, which previews the lines that retention is going to delete. It must
 * change nothing, and must show a tenant only its own data.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAllServices } from "../../../fixtures/http/routes.ts";
import { DAY_MS } from "../../model/schema.ts";
import { runRetention } from "../../storage/compactor/pass.ts";
import { createRetentionForecast } from "../../storage/compactor/retention-forecast.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "../../storage/compactor/testing/test-env.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { createHttpApp } from "./app.ts";
import { retentionRoutes } from "./retention-routes.ts";

/**
 * Stores one line per tenant on days 19, 21 and 30. It is noon of day 40 and retention is 20 days,
 * so the first line has expired and the second expires in 12 hours.
 */
async function setup({ authEnabled = true } = {}) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 40 * DAY_MS + 12 * HOUR_MS });
  for (const tenant of ["shop", "bank"]) {
    env.setLimits(tenant, { retentionPeriodMs: 20 * DAY_MS });
    const streamOnDay = (day: number) => ({
      tenant,
      labels: { app: tenant },
      lines: [{ timeMs: DAY_0 + day * DAY_MS, line: "x" }],
    });
    await env.storeChunks([19, 21, 30].map(streamOnDay));
  }
  const options = env.passOptions();
  const settings = { ...DEFAULT_HTTP_SETTINGS, authEnabled };
  const routes = retentionRoutes({
    forecast: createRetentionForecast(options),
    freeBytes: async () => 7,
    limits: options.tenantLimits,
    settings,
  });
  const app = createHttpApp(createAllServices(), settings, routes);
  const send = async (query: string) =>
    await app.request(`/loki/api/v1/retention?${query}`, { headers: { "X-Scope-OrgID": "shop" } });
  const listObjectKeys = async () => {
    const objectKeys: string[] = [];
    for await (const { key } of options.locations[0]!.objects.list("")) objectKeys.push(key);
    return objectKeys;
  };
  return {
    env,
    send,
    listObjectKeys,
    getJson: async (query: string) => await (await send(query)).json(),
  };
}

test("retention previews the tenant's deletions and writes nothing", async () => {
  const { getJson, send, listObjectKeys } = await setup();
  const before = await listObjectKeys();
  assert.equal((await getJson("")).period_seconds, 20 * 86_400);
  assert.equal((await getJson("preview=0s")).would_go.lines, 1);
  const later = await getJson("preview=24h");
  assert.equal(later.would_go.lines, 2);
  assert.doesNotMatch(JSON.stringify(later), /bank/);
  assert.deepEqual(await listObjectKeys(), before);
  assert.equal((await send("preview=soon")).status, 400);
});

test("retention lists the tenant's rule changes that await confirmation", async () => {
  const { env, getJson } = await setup();
  // This run records the 20-day period and removes the expired line, which leaves two.
  await runRetention(env.passOptions());
  for (const tenant of ["shop", "bank"]) env.setLimits(tenant, { retentionPeriodMs: DAY_MS });
  const { waiting, would_go, if_confirmed } = await getJson("preview=0s");
  assert.deepEqual(waiting, ["tenant shop: 480h becomes 24h"]);
  assert.equal(would_go.lines, 0, "a shortened period deletes nothing until it is confirmed");
  assert.equal(if_confirmed.lines, 2);
});

test("retention hides the total store size from a tenant", async () => {
  const { sizes: tenantSizes } = await (await setup()).getJson("sizes=true");
  assert.deepEqual(Object.keys(tenantSizes), ["tenant_bytes"]);
  const { sizes: singleTenantSizes } = await (await setup({ authEnabled: false })).getJson(
    "sizes=true",
  );
  assert.ok(
    tenantSizes.tenant_bytes > 0 && singleTenantSizes.store_bytes > tenantSizes.tenant_bytes,
  );
  assert.equal(singleTenantSizes.free_bytes, 7);
});
