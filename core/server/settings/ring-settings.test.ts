/** Tests how the `target` setting affects the choice of the ring's key-value store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "../../config/config.ts";
import { findRingBackend } from "./ring-settings.ts";

test("spaces in the list of targets do not change the ring backend", () => {
  const findStore = (target: string) =>
    findRingBackend(new Config([new Map([["target", target]])]), "ingester")?.store;
  assert.equal(findStore("querier"), "consul");
  for (const target of ["querier,all", "compactor,querier", "read,write,backend"]) {
    assert.equal(findStore(target.replaceAll(",", ", ")), findStore(target), target);
  }
});
