import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes/text.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { expireCopies, isUploadedCopy, keepCopy } from "./local-copies.ts";

test("copies expire after 20 minutes, but not a file that Loki has written to since", async () => {
  const folder = new MemoryObjectStore();
  const at = (minutes: bigint) => new SimClock(minutes * 60_000_000_000n);
  await keepCopy(folder, "t/old", utf8("a"), at(0n));
  await keepCopy(folder, "t/changed", utf8("b"), at(0n));
  await keepCopy(folder, "t/young", utf8("c"), at(2n));
  await folder.put("t/changed", utf8("more"));
  assert.equal(await isUploadedCopy(folder, "t/changed"), false);
  await expireCopies(folder, at(21n));
  assert.deepEqual(await Array.fromAsync(folder.list(""), ({ key }) => key), [
    "lokits/uploaded/t/young",
    "t/changed",
    "t/young",
  ]);
});
