/**
 * Checks that the committed WebAssembly modules (kernels) are up to date with their sources in this
 * folder.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { generateKernels, KERNELS_FILE } from "./wasm.ts";

test("the committed kernels match their sources", async () => {
  assert.equal(readFileSync(KERNELS_FILE, "utf8"), await generateKernels(), "run `npm run wasm`");
});
