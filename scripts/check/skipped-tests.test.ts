/** Tests the detection of unexpectedly skipped tests in the output of Bun, Node and Deno. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, testedRuntime } from "../../cmd/testing/process.ts";
import { ALLOWED_SKIPS, unexpectedSkips } from "./skipped-tests.ts";
import { findTestFiles, ROOT } from "./test-plan.ts";

/** A test file with three skips. The R2 title is on the allowed list, and the last two are not. */
const SAMPLE = `import { test } from "node:test";
test("runs", () => {});
test("R2: it runs on Node", { skip: true }, () => {});
test("declared", { skip: "no server" }, () => {});
test("decided", (t) => t.skip("no server"));`;

for (const [runtime, args] of Object.entries({
  bun: ["test"],
  node: ["--test-reporter=spec"],
  deno: ["test", "-A", "--no-check"],
})) {
  test(`skips that are not allowed are found in the output of ${runtime}`, () =>
    inFolder(async (cwd) => {
      writeFileSync(join(cwd, "a.test.mjs"), SAMPLE);
      const { stdout, stderr } = spawnSync(testedRuntime(runtime)[0]!, [...args, "./a.test.mjs"], {
        cwd,
        env: { ...process.env, NO_COLOR: "1" },
        encoding: "utf8",
      });
      // Deno reports `t.skip()` as a pass. Such skips are still caught on Bun and Node.
      const expected = runtime === "deno" ? ["declared"] : ["decided", "declared"];
      // The runner's total also includes the one allowed skip.
      const found = unexpectedSkips(stdout + stderr, expected.length + 1);
      assert.deepEqual(found.map((name) => name.split(" ")[0]).sort(), expected, stdout + stderr);
    }));
}

test("a skip that the runner counted but did not name is reported", () => {
  assert.deepEqual(unexpectedSkips("(skip) R2: it runs on Node\n", 2), ["1 more"]);
});

test("every allowed skip still names a test", () => {
  const sources = findTestFiles().map((file) => readFileSync(join(ROOT, file), "utf8"));
  assert.deepEqual(
    ALLOWED_SKIPS.filter((name) => !sources.some((source) => source.includes(name))),
    [],
  );
});
