/** Tests that the test runner identifies which file of a batch failed, on every runtime. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../../cmd/testing/process.ts";
import { findFailedFiles, runBatch, summarizeFailedTests } from "./test-runner.ts";

const FAILURES = {
  "fails a test": 'test("fails", () => { throw new Error("wrong"); });',
  "does not load": 'throw new Error("wrong");',
  "ends the process": "process.exit(3);",
};

for (const runtime of ["bun", "node", "deno"] as const)
  for (const [failure, source] of Object.entries(FAILURES))
    test(`a file that ${failure} on ${runtime} is named`, () =>
      inFolder(async (cwd) => {
        const header = 'import { test } from "node:test";\n';
        writeFileSync(join(cwd, "good.test.ts"), `${header}test("passes", () => {});`);
        writeFileSync(join(cwd, "bad.test.ts"), header + source);
        const batch = { title: "sample", runtime, files: ["good.test.ts", "bad.test.ts"] };
        const { failed, output } = await runBatch(batch, cwd);
        assert.ok(failed > 0, output);
        assert.deepEqual(await findFailedFiles(batch, output, cwd), ["bad.test.ts"], output);
      }));

test("a failed test on Bun is summarized with its name and error", () =>
  inFolder(async (cwd) => {
    const source = `import { test } from "node:test";
      test("passes", () => console.error("error: harmless"));
      ${FAILURES["fails a test"]}`;
    writeFileSync(join(cwd, "mixed.test.ts"), source);
    const batch = { title: "sample", runtime: "bun", files: ["mixed.test.ts"] } as const;
    const summaries = summarizeFailedTests((await runBatch(batch, cwd)).output);
    assert.equal(summaries.length, 1);
    assert.match(summaries[0]!, /^\(fail\) fails.*\n {2}error: wrong\n/);
  }));
