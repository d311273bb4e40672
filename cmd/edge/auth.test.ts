/**
 * Tests who may call the serverless worker's admin routes when LOKITS_OPEN=true allows
 * unauthenticated access.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { httpSettings } from "../../core/server/settings/http-settings.ts";
import { createLogger } from "../../core/server/telemetry/logger.ts";
import { FAMILIES } from "../../core/server/telemetry/metric-families.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import { createEdgeAuth } from "./auth.ts";
import type { Bindings } from "./bindings.ts";
import { loadEdgeConfig } from "./config.ts";

test("an open worker allows /flush only if server.admin_routes is open", async () => {
  assert.equal(await authorizeFlush({}), 403);
  assert.equal(await authorizeFlush({ LOKITS_CONFIG: "server: {admin_routes: open}" }), "allowed");
});

test("LOKITS_TOKEN is required for admin routes even with LOKITS_OPEN", async () => {
  const token = "t".repeat(20);
  const bindings = { LOKITS_TOKEN: token };
  assert.equal(await authorizeFlush(bindings, { authorization: `Bearer ${token}` }), "allowed");
  assert.equal(await authorizeFlush(bindings), 401);
});

test("cf-connecting-ip is ignored outside Cloudflare", async () => {
  assert.equal(await authorizeFlush({}, { "cf-connecting-ip": "127.0.0.1" }), 403);
});

/**
 * Runs `POST /flush` through the auth middleware. Returns the rejection's status code, or
 * "allowed".
 */
async function authorizeFlush(overrides: Bindings, headers: Record<string, string> = {}) {
  const bindings = { LOKITS_OPEN: "true", ...overrides };
  const { loaded } = await loadEdgeConfig(bindings);
  const authorize = await createEdgeAuth(bindings, {
    config: loaded.config,
    tenants: httpSettings(loaded),
    logger: createLogger({ clock, level: "error", format: "logfmt", write: () => {} }),
    meter: new Metrics(FAMILIES),
  });
  const request = new Request("http://localhost/flush", { method: "POST", headers });
  const rejection = await authorize(request, { path: "/flush", access: "operate", env: undefined });
  return rejection?.status ?? "allowed";
}
