/** Who finds whom, by the addresses that a configuration gives. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../config/load.ts";
import { frontendQueue, querierQueue } from "./queue-config.ts";

async function given(...args: readonly string[]) {
  const readFile = () => Promise.reject(new Error("no file is named"));
  const { config } = await loadConfig({ args, readFile, env: {}, nowMs: 0, folder: "." });
  return [frontendQueue(config), querierQueue(config)];
}

test("schedulers by address or by ring, frontends by address, queriers by URL", async () => {
  const ring = { kind: "scheduler", addresses: "ring" };
  assert.deepEqual(await given(), [ring, ring]);
  const seed = { kind: "frontend", addresses: "frontends:9095" };
  assert.deepEqual(await given("-querier.frontend-address=frontends:9095"), [seed, seed]);
  const both = ["-frontend.scheduler-address=s:9095", "-querier.scheduler-address=s:9095"];
  const scheduler = { kind: "scheduler", addresses: "s:9095" };
  assert.deepEqual(await given(...both), [scheduler, scheduler]);
  const [downstream] = await given("-frontend.downstream-url=http://querier:3100");
  assert.deepEqual(downstream, { kind: "http", url: "http://querier:3100" });
});
