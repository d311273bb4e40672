/** Runs stream-memory.ts to guard against growth in the ingester's memory use per stream. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

test("a stream with a line costs less than 3 kB of memory, its labels and indexes included", () => {
  // A separate process keeps other tests' garbage out of the measurement.
  const script = join(import.meta.dirname, "stream-memory.ts");
  const { stdout } = spawnSync(process.execPath, [script, "50000", "1"], { encoding: "utf8" });
  const bytes = Number(/^(\d+) bytes/.exec(stdout)?.[1]);
  assert.ok(bytes < 3000, stdout);
});
