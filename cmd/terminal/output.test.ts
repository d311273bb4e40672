import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { formatAnnotation } from "./github-annotation.ts";
import { Highlighter } from "./highlight.ts";
import type { OutputEntry } from "./output.ts";

test("a level named like a member of Object is an unknown level", () => {
  const entry: OutputEntry = { time: 0n, labels: [["level", "constructor"]], line: "text" };
  assert.equal(formatAnnotation(entry), "::notice::text");
  assert.equal(new Highlighter([]).paint(entry), "text");
});

test("quitting the pager keeps the exit code of --fail-on-match", () => {
  const script = `
    import { closedPipe } from "./output.ts";
    import { Pager } from "./pager.ts";
    closedPipe.exitCode = 1;
    process.stdout.rows = 2;
    await new Pager("true", async () => {}).write("a\\nb\\n");`;
  const { status, stderr } = spawnSync(process.execPath, ["-e", script], {
    cwd: import.meta.dirname,
    encoding: "utf8",
  });
  assert.deepEqual({ status, stderr }, { status: 1, stderr: "" });
});
