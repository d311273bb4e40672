/**
 * Tests which errors increment `loki_panic_total`. Operators alert on this metric, so it must count
 * only bugs in lokits.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testQuery } from "../../../fixtures/http/fakes.ts";
import { createTestApp } from "../../../fixtures/http/test-app.ts";
import { BadRequest, Bug, Corrupt, LimitExceeded, Unavailable } from "../../model/errors.ts";
import { Metrics } from "../telemetry/metrics.ts";

/** Returns the status and panic count after a request fails with `error`. */
async function failRequest(error: Error): Promise<readonly [status: number, panics: string]> {
  const metrics = new Metrics();
  metrics.count("loki_panic_total", 0);
  const query = testQuery({ labelNames: () => Promise.reject(error) });
  const response = await createTestApp({ metrics, query }).request("/loki/api/v1/labels");
  return [response.status, /^loki_panic_total (.*)$/m.exec(metrics.print())![1]!];
}

test("bugs are counted as panics", async () => {
  assert.deepEqual(await failRequest(new Bug("x")), [500, "1"]);
  assert.deepEqual(await failRequest(new TypeError("x")), [500, "1"]);
});

test("client, limit and storage errors are not counted as panics", async () => {
  assert.deepEqual(await failRequest(new BadRequest("x")), [400, "0"]);
  assert.deepEqual(await failRequest(new LimitExceeded("l", "x", { status: 500 })), [500, "0"]);
  assert.deepEqual(await failRequest(new Corrupt("x")), [500, "0"]);
  assert.deepEqual(await failRequest(new Unavailable("x")), [503, "0"]);
});

test("a deliberate 500 response is not counted as a panic", async () => {
  const metrics = new Metrics();
  metrics.count("loki_panic_total", 0);
  const ingester = { flush: async () => "done" as const, shutdown: async () => true };
  const app = createTestApp({ metrics, ingester });
  assert.equal((await app.request("/ingester/prepare_shutdown")).status, 500);
  assert.match(metrics.print(), /^loki_panic_total 0$/m);
});
