import assert from "node:assert/strict";
import { test } from "node:test";
import { stolenMeter } from "./stolen.ts";

test("stolen time is a share of what was wanted since the last look, whatever was idle", () => {
  const looks = [
    "10 0 5 100 1 0 0 7 0 0",
    "40 10 20 900 9 2 3 27 0 0",
    "40 10 20 999 9 2 3 27 0 0",
  ];
  const share = stolenMeter(() => `cpu  ${looks.shift()}\ncpu0 1 1 1 1 1 1 1 1 0 0\n`);
  assert.deepEqual([share(), share()], [0.25, 0]);
});
