import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { Summarizer, type Summary } from "../../../core/analysis/summary/summarizer.ts";
import { UTC } from "../../../core/lib/go/zone.ts";
import { inFolder, lokits } from "../../testing/process.ts";
import { renderMarkdown, renderText } from "./render.ts";

const RUNS: Record<string, string> = JSON.parse(
  gunzipSync(
    readFileSync(join(import.meta.dirname, "../../../fixtures/ci-runs/runs.json.gz")),
  ).toString(),
);
const CAUSES = {
  "npm-fail": "3 !== 4",
  "npm-build": "missing_name is not defined",
  "pytest-fail": "assert 3 == 4",
  "pytest-build": "'missing_name' is not defined",
  "go-fail": "sum = 3, want 4",
  "go-build": "undefined: missing_name",
  "cargo-fail": "right: 4",
  "cargo-build": "cannot find value",
  "maven-fail": "expected:<4> but was:<3>",
  "maven-build": "variable missing_name",
  cmake: "FindNope.cmake",
  deno: "SyntaxError",
  make: "undefined reference",
  prove: "expected: '4'",
  unittest: "KeyError: 'price'",
};
const OPTIONS = { top: 5, zone: UTC, width: 200 };

/** The step `test` fails, after a step that logs errors and passes. */
const SYSTEMS: Readonly<Record<string, (passing: string, failing: string) => string>> = {
  github: (passing, failing) =>
    `##[group]Run prepare\n${passing}##[group]Run test\n${failing}\n##[error]Process completed with exit code 1.\nPost job cleanup.`.replace(
      /^/gm,
      "ci\tUNKNOWN STEP\t2024-05-14T09:30:07.1234567Z ",
    ),
  gitlab: (passing, failing) =>
    `section_start:1715679000:prepare\r\n${passing}section_end:1715679001:prepare\r\x1b[0Ksection_start:1715679001:test\r\n${failing}\nsection_end:1715679002:test\r\nsection_start:1715679002:cleanup\r\nsection_end:1715679003:cleanup\r\x1b[31;1mERROR: Job failed: exit code 1`,
  jenkins: (passing, failing) =>
    `[Pipeline] { (prepare)\n${passing}[Pipeline] // stage\n[Pipeline] { (test)\n${failing}\n[Pipeline] // stage\n[Pipeline] { (deploy)\nStage "deploy" skipped due to earlier failure(s)\n[Pipeline] // stage\nFinished: FAILURE`,
};

function summarize(text: string): Summary {
  const summarizer = new Summarizer();
  summarizer.add(
    text
      .split("\n")
      .map((line, index) => ({ source: "ci.log", line, number: index + 1, timeMs: 1000 * index })),
  );
  return summarizer.finish();
}

const head = (summary: Summary) => renderText(summary, OPTIONS).slice(0, 15).join("\n");

test("the cause of a real failure is in the first 15 lines, alone and in each CI system", () => {
  for (const [name, cause] of Object.entries(CAUSES)) {
    assert.ok(head(summarize(RUNS[name]!)).includes(cause), name);
    for (const [system, wrap] of Object.entries(SYSTEMS)) {
      const summary = summarize(wrap(RUNS["go-pass"]!, RUNS[name]!));
      assert.match(summary.failingStep ?? "", /test$/, `${name} in ${system}`);
      assert.ok(head(summary).includes(cause), `${name} in ${system}:\n${head(summary)}`);
    }
  }
});

test("failures are found inside a Docker build and in Terraform's box", () => {
  const built = summarize(RUNS["go-build"]!.replace(/^/gm, "#7 0.512 "));
  assert.match(head(built), /^Failed.*Likely cause.*missing_name/s);
  assert.match(
    head(summarize("ERROR retrying\n╷\n│ Error: Unsupported argument")),
    /Likely cause: ci.log:3/,
  );
});

test("passing runs do not fail, whatever their tests are called or log", () => {
  for (const tool of ["npm", "pytest", "cargo", "maven"])
    assert.equal(summarize(RUNS[`${tool}-pass`]!).status, "clean", tool);
  assert.equal(summarize(RUNS["go-pass"]!).status, "errors");
});

test("the output is bounded, and log text cannot inject markup or CI commands", () => {
  const lines = Array.from({ length: 300 }, (_, index) => `::error::ERROR: ${"a ".repeat(index)}`);
  const summary = summarize(
    ["ERROR ```` <b> ##[group]x \x07\u202e", "````", "x".repeat(1e5), ...lines].join("\n"),
  );
  const text = renderText(summary, OPTIONS).join("\n");
  assert.ok(text.length < 4000);
  assert.doesNotMatch(text, /^\s*::|##\[|[\x07\u202e]/m);
  assert.doesNotMatch(
    renderMarkdown(summary, OPTIONS)
      .join("\n")
      .replace(/^(`{3,})text\n.*?\n\1$/gms, ""),
    /ERROR|`|<b>/,
  );
  assert.equal(
    summary.timeline!.errors.reduce((sum, count) => sum + count),
    summary.errors,
  );
});

test("a pipe against a compressed baseline: known errors are not the cause, and steps have durations", () =>
  inFolder(async (cwd) => {
    const line = (step: string, second: number, msg: string, level = "error") =>
      `ci\t${step}\t2024-05-14T09:30:${second}Z ${JSON.stringify({ level, msg })}\n`;
    const knownError = line("setup", 10, "cache is cold");
    writeFileSync(join(cwd, "good.gz"), gzipSync(knownError + line("run", 20, "all done", "info")));
    const stdin = knownError + line("run", 40, "lost lease 1") + line("run", 45, "lost lease 2");
    const { stdout, stderr, code } = await lokits(
      ["summary", "--baseline", "good.gz", "-o", "jsonl"],
      { cwd, stdin },
    );
    assert.deepEqual([code, stderr], [0, ""]);
    const records = stdout
      .trim()
      .split("\n")
      .map((record) => JSON.parse(record));
    const values = (type: string, ...names: string[]) =>
      records
        .filter((record) => record.type === type)
        .map((record) => names.map((name) => record[name]).join(" "));
    assert.deepEqual(values("cause", "number", "text"), ["2 lost lease 1"]);
    assert.deepEqual(values("change", "change", "pattern"), [
      "new lost lease <_>",
      "gone all done",
    ]);
    assert.deepEqual(values("step", "name", "durationMs"), ["ci / setup 30000", "ci / run 5000"]);
  }));
