/** Tests which functions the engine optimizes in a child process with a simulated uptime. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

function optimizedFunctions(mode: "plain" | "scaled"): string {
  const program = join(import.meta.dirname, "testing/rare-calls.ts");
  // Compiling on the calling thread makes the result independent of timing. Without inlining, each
  // function is compiled on its own.
  const env = { BUN_JSC_useConcurrentJIT: "0", BUN_JSC_maximumInliningDepth: "1" };
  return execFileSync(process.execPath, [program, mode], { env, encoding: "utf8" }).trim();
}

test("by default, the engine optimizes even a rarely called function in the end", () => {
  assert.equal(optimizedFunctions("plain"), "rare frequent late");
});

test("scaleJitThresholds() lets only hot functions be optimized, even after a month", () => {
  assert.equal(optimizedFunctions("scaled"), "frequent late");
});
