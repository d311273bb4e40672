import assert from "node:assert/strict";
import { test } from "node:test";
import { matchesShownOutput } from "./shown-output.ts";

test("a size that varies may have any unit, but its words may not change", () => {
  for (const size of ["0 B", "1.3 KiB", "1.3 kB", "12 MiB", "2 GB"]) {
    assert.ok(matchesShownOutput("read 80 B", `read ${size}`, ["varies"]), size);
    assert.ok(!matchesShownOutput("read 80 B", `read ${size}`, []), size);
    assert.ok(!matchesShownOutput("read 80 B", `wrote ${size}`, ["varies"]), size);
  }
});

test("a count that varies may be one or several", () => {
  const shown = "1 chunk, 0 object requests";
  assert.ok(matchesShownOutput(shown, "2 chunks, 1 object request", ["varies"]));
  assert.ok(!matchesShownOutput(shown, "2 chunks, 1 object request", []));
  assert.ok(!matchesShownOutput(shown, "2 blocks, 1 object request", ["varies"]));
});
