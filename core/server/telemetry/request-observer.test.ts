/** Tests that request metrics have bounded cardinality for any request. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { createHttpApp } from "../routes/app.ts";
import { Metrics } from "./metrics.ts";
import { createRequestObserver } from "./request-observer.ts";

async function requestPaths(paths: readonly string[]): Promise<string[]> {
  const metrics = new Metrics();
  const query = { labels: async () => [] } as unknown as QueryService;
  const app = createHttpApp(testServices({ metrics, query }), DEFAULT_HTTP_SETTINGS);
  for (const path of paths) await (await app.fetch(new Request(`http://loki${path}`))).text();
  return readRequestCounts(metrics);
}

/** Uses fake requests, because some runtimes cannot construct one with an arbitrary method. */
function requestMethods(methods: readonly string[]): string[] {
  const metrics = new Metrics();
  const deps = { clock: new SimClock(), meter: metrics, logger: NOOP_LOGGER, logAtInfo: false };
  const observer = createRequestObserver(deps);
  for (const method of methods) {
    const request = { method, url: "http://loki/ready", headers: new Headers() };
    const recordOutcome = observer.begin(request as Request, "ready");
    recordOutcome(405);
  }
  return readRequestCounts(metrics);
}

function readRequestCounts(metrics: Metrics): string[] {
  const lines = metrics.print().matchAll(/^loki_request_duration_seconds_count\{(.*)\} (\d+)$/gm);
  return [...lines].map(([, labels, count]) => `${labels} ${count}`);
}

test("unknown paths share one series, and so do unknown methods", async () => {
  const numbers = Array.from({ length: 1000 }, (_, index) => index);
  assert.deepEqual(await requestPaths(numbers.map((n) => `/${n}/x`)), [
    'method="GET",route="other",status_code="404",ws="false" 1000',
  ]);
  assert.deepEqual(requestMethods(numbers.map((n) => `M${n}`)), [
    'method="other",route="ready",status_code="405",ws="false" 1000',
  ]);
  assert.deepEqual(requestMethods(["GET", "PATCH"]), [
    'method="GET",route="ready",status_code="405",ws="false" 1',
    'method="PATCH",route="ready",status_code="405",ws="false" 1',
  ]);
});

test("a route with a path parameter has one series for all values", async () => {
  const paths = ["a", "b", "%00", "c%25d"].map((name) => `/loki/api/v1/label/${name}/values`);
  // The status is 401 because the requests name no tenant.
  assert.deepEqual(await requestPaths(paths), [
    'method="GET",route="loki_api_v1_label_name_values",status_code="401",ws="false" 4',
  ]);
});
