/** Tests the choice of a ring's key-value store, and when its members are forgotten. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "../../config/config.ts";
import { findRingBackend, ringConfig } from "./ring-settings.ts";

test("spaces in the list of targets do not change the ring backend", () => {
  const findStore = (target: string) =>
    findRingBackend(new Config([new Map([["target", target]])]), "ingester")?.store;
  assert.equal(findStore("querier"), "consul");
  for (const target of ["querier,all", "compactor,querier", "read,write,backend"]) {
    assert.equal(findStore(target.replaceAll(",", ", ")), findStore(target), target);
  }
});

test("without a heartbeat timeout, no ingester counts as unhealthy and is forgotten", () => {
  const readForgetAfterMs = (timeoutNs: bigint) => {
    const layer = new Map<string, boolean | bigint>([
      ["ingester.autoforget_unhealthy", true],
      ["ingester.lifecycler.ring.heartbeat_timeout", timeoutNs],
    ]);
    return ringConfig(new Config([layer]), "ingester").lifecycler.forgetAfterMs;
  };
  assert.equal(readForgetAfterMs(60_000_000_000n), 60_000);
  assert.equal(readForgetAfterMs(0n), undefined);
});
