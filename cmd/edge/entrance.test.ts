/** Who may operate a worker that LOKITS_OPEN has opened. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { httpSettings } from "../../core/server/settings/http-settings.ts";
import { createLogger } from "../../core/server/telemetry/logger.ts";
import { FAMILIES } from "../../core/server/telemetry/metric-families.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import type { Bindings } from "./bindings.ts";
import { loadEdgeConfig } from "./config.ts";
import { openGate } from "./entrance.ts";

test("an open worker flushes once server.admin_routes says so, as its refusal advises", async () => {
  assert.equal(await flush({}), 403);
  assert.equal(await flush({ LOKITS_CONFIG: "server: {admin_routes: open}" }), "let in");
});

test("a token beside LOKITS_OPEN still opens everything", async () => {
  const token = "t".repeat(20);
  const bindings = { LOKITS_TOKEN: token };
  assert.equal(await flush(bindings, { authorization: `Bearer ${token}` }), "let in");
  assert.equal(await flush(bindings), 401);
});

test("away from Cloudflare, its header does not say where a client is", async () => {
  assert.equal(await flush({}, { "cf-connecting-ip": "127.0.0.1" }), 403);
});

async function flush(given: Bindings, headers: Record<string, string> = {}) {
  const bindings = { LOKITS_OPEN: "true", ...given };
  const { loaded } = await loadEdgeConfig(bindings);
  const gate = await openGate(bindings, {
    config: loaded.config,
    tenants: httpSettings(loaded),
    journal: createLogger({ clock, level: "error", format: "logfmt", write: () => {} }),
    meter: new Metrics(FAMILIES),
  });
  const request = new Request("http://localhost/flush", { method: "POST", headers });
  const refusal = await gate(request, { path: "/flush", access: "operate", env: undefined });
  return refusal?.status ?? "let in";
}
