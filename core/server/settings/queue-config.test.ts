/**
 * Tests how the configured addresses decide the route by which queries get from a query frontend to
 * the queriers: through schedulers, directly, or over HTTP.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../config/load.ts";
import { readFrontendQueueConfig, readQuerierQueueConfig } from "./queue-config.ts";

/** Returns the frontend's queue and the querier's queue. */
async function loadQueues(...args: readonly string[]) {
  const readFile = () => Promise.reject(new Error("no file is named"));
  const { config } = await loadConfig({ args, readFile, env: {}, nowMs: 0, folder: "." });
  return [readFrontendQueueConfig(config), readQuerierQueueConfig(config)];
}

test("the configured addresses select a scheduler ring, scheduler, frontend or downstream URL", async () => {
  const ring = { kind: "scheduler", addresses: "ring" };
  assert.deepEqual(await loadQueues(), [ring, ring]);
  const frontend = { kind: "frontend", addresses: "frontends:9095" };
  assert.deepEqual(await loadQueues("-querier.frontend-address=frontends:9095"), [
    frontend,
    frontend,
  ]);
  const schedulerFlags = [
    "-frontend.scheduler-address=s:9095",
    "-querier.scheduler-address=s:9095",
  ];
  const scheduler = { kind: "scheduler", addresses: "s:9095" };
  assert.deepEqual(await loadQueues(...schedulerFlags), [scheduler, scheduler]);
  const [downstream] = await loadQueues("-frontend.downstream-url=http://querier:3100");
  assert.deepEqual(downstream, { kind: "http", url: "http://querier:3100" });
});
