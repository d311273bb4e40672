import assert from "node:assert/strict";
import { test } from "node:test";
import { splitList } from "./split-list.ts";

test("splitList() splits on commas and trims whitespace", () => {
  assert.deepEqual(splitList(" a,b , ,c"), ["a", "b", "c"]);
});
