import assert from "node:assert/strict";
import { test } from "node:test";
import { Testbed } from "../harness/testbed.ts";
import { scenario } from "./random-kills.ts";

test("killing the server neither loses acknowledged lines nor adds spurious ones", async () => {
  const testbed = new Testbed({ scale: 1, limitsMib: {} });
  assert.ok(await testbed.run(() => scenario.run(testbed, { rounds: 8, seed: 20261123 })));
});
