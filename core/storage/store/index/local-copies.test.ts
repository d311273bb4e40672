/** Tests the expiry of the local copies that an ingester keeps of its uploaded index files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes/text.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { expireCopies, isUploadedCopy, keepCopy } from "./local-copies.ts";

test("copies are deleted after 20 minutes, unless Loki has modified them", async () => {
  const folder = new MemoryObjectStore();
  const clockAtMinute = (minutes: bigint) => new SimClock(minutes * 60_000_000_000n);
  await keepCopy(folder, "t/old", utf8("a"), clockAtMinute(0n));
  await keepCopy(folder, "t/changed", utf8("b"), clockAtMinute(0n));
  await keepCopy(folder, "t/young", utf8("c"), clockAtMinute(2n));
  await folder.put("t/changed", utf8("more"));
  assert.equal(await isUploadedCopy(folder, "t/changed"), false);
  await expireCopies(folder, clockAtMinute(21n));
  assert.deepEqual(await Array.fromAsync(folder.list(""), ({ key }) => key), [
    "lokits/uploaded/t/young",
    "t/changed",
    "t/young",
  ]);
});
