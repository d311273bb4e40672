/**
 * Tests `lokits summary` on small hand-written CI logs: the pass or fail verdict, the line chosen
 * as the likely cause, and the rendered output. The message "too many icons" stands for a real
 * cause that contains no error keyword. A baseline is the log of an earlier, good run.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readableText } from "../../../core/analysis/logfile/line-layout.ts";
import { Summarizer, type Summary } from "../../../core/analysis/summary/summarizer.ts";
import { UTC } from "../../../core/lib/go/zone.ts";
import { LEVEL_FORMATS } from "../../../core/lib/log-format/formats.ts";
import {
  isErrorLevel,
  LEVELS_BY_FIELD_VALUE,
  messageLevel,
} from "../../../core/lib/log-format/message-level.ts";
import { unwrap } from "../../../core/lib/log-format/unwrap.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { nanosecondHalvesToMs } from "../../query/read-lines.ts";
import { inFolder, lokits } from "../../testing/process.ts";
import { renderJsonLines, renderMarkdown, renderText } from "./render.ts";

const RENDER_OPTIONS = { top: 5, zone: UTC, width: 200 };
const GITHUB_STEP_FAILED = "##[error]Process completed with exit code 1.";
const GITHUB_JOB_ENDED = "Cleaning up orphan processes";
const LINT_ERROR = "lib/tax.py:7:1: E302 expected 2 blank lines";
const FILLER_LINES = Array.from({ length: 60 }, (_, index) => `copied asset ${index}`).join("\n");

function toLines(source: string, text: string) {
  return text
    .split("\n")
    .map((line, index) => ({ source, line, number: index + 1, timeMs: undefined }));
}

function summarize(logs: string | string[], { baseline = "", batchLines = 1000 } = {}): Summary {
  const summarizer = new Summarizer();
  if (baseline !== "") summarizer.addBaseline(toLines("good.log", baseline));
  const lines = [logs].flat().flatMap((text, index) => toLines(`${index}.log`, text));
  while (lines.length > 0) summarizer.add(lines.splice(0, batchLines));
  return summarizer.finish();
}

/** Returns a deterministic function that picks a pseudo-random item from a list. */
function createPicker() {
  let seed = 1;
  return <T>(items: readonly T[]): T => {
    // This is the Park-Miller generator.
    seed = (seed * 48271) % 2147483647;
    return items[seed % items.length]!;
  };
}

const render = (summary: Summary) => renderText(summary, RENDER_OPTIONS).join("\n");
const getCauseText = (summary: Summary) => summary.cause?.excerpt.line.text;
const getJsonRecords = (summary: Summary, type: string) =>
  renderJsonLines(summary, { ...RENDER_OPTIONS, top: 100 })
    .map((line) => JSON.parse(line))
    .filter((record) => record.type === type);

test("a job that ends with a success status passes despite earlier errors", () => {
  for (const statusLine of [
    GITHUB_JOB_ENDED,
    `##[group]Run lint\nshell: /bin/bash\n##[error]${LINT_ERROR}\n${GITHUB_JOB_ENDED}`,
    "Job succeeded",
    "Finished: SUCCESS",
    "Done. Your build exited with 0.",
    "CircleCI received exit code 0",
    "##[section]Finishing: Finalize Job",
    "BUILD SUCCESSFUL in 3s",
    "==== 4 passed, 1 rerun in 0.2s ====",
  ]) {
    const summary = summarize(`${LINT_ERROR}\n${statusLine}`);
    // `status` records that errors were logged, while the headline shows the verdict.
    assert.equal(summary.status, "errors", statusLine);
    assert.match(render(summary), /^Passed(?!.*Likely cause)/s, statusLine);
  }
});

test("a failure status fails the job, and a failure without one is marked as a guess", () => {
  for (const statusLine of [
    `${GITHUB_STEP_FAILED}\n${GITHUB_JOB_ENDED}`,
    `##[group]Run acme/deploy@v1\n##[error]Input required: token\n${GITHUB_JOB_ENDED}`,
    "ERROR: Job failed: exit code 2",
    "Finished: UNSTABLE",
    "Done. Your build exited with 1.",
    "🚨 Error: The command exited with status 2",
    "Exited with code exit status 1",
    "##[error]Bash exited with code '1'.\n##[section]Finishing: Finalize Job",
    "rake aborted!",
    "RPM build errors:",
    "[info] *** 2 TESTS FAILED ***",
    "test result: FAILED. 1 failed\ntest result: ok. 2 passed",
  ])
    assert.match(
      render(summarize(`too many icons\n${statusLine}`)),
      /^Failed(?!.*guess)[\s\S]*Likely cause/,
      statusLine,
    );
  // These logs end without a status line, so their failure is only inferred.
  for (const log of [
    LINT_ERROR,
    "Job succeeded\npanic: nil map",
    "travis_time:start:1\r$ ./check\ntoo many icons",
  ])
    assert.match(render(summarize(log)), /^Failed.*a guess/, log);
});

test("the last line of the failing step is preferred to earlier errors that did not stop the job", () => {
  const body = `fatal: no tag names this commit\n${FILLER_LINES}\ntoo many icons`;
  // The logs are from GitHub Actions, Travis CI, Buildkite and Jenkins.
  for (const log of [
    `##[group]Run check\n${LINT_ERROR}\n##[group]Run check\n${body}\n${GITHUB_STEP_FAILED}`,
    `travis_time:start:1\r$ lint\n${LINT_ERROR}\ntravis_time:start:2\r$ check\n${body}\ntravis_time:end:2:start=1\rThe command "check" exited with 1.\ntravis_time:start:3\r$ report\nError: no token\nDone. Your build exited with 1.`,
    `--- lint\n${LINT_ERROR}\n--- check\n${body}\n🚨 Error: The command exited with status 1`.replace(
      /^/gm,
      "\x1b_bk;t=1715679007000\x07",
    ),
    `[Pipeline] { (lint)\n${LINT_ERROR}\n[Pipeline] // stage\n[Pipeline] { (check)\n${body}\n[Pipeline] }\n[Pipeline] // stage\nFinished: FAILURE`,
  ]) {
    const summary = summarize(log);
    assert.equal(getCauseText(summary), "too many icons");
    assert.match(summary.failingStep!, /check$/);
  }
});

test("a compiler error far from the end is the cause, with or without a build tool's prefix", () => {
  for (const prefix of ["", "      ", "[error] ", "    [javac] ", "web:build: "]) {
    const diagnostic = `${prefix}src/tax.c:3:9: error: unknown type`;
    const summary = summarize(
      `${diagnostic}\n${FILLER_LINES}\nerror: giving up\n${GITHUB_STEP_FAILED}`,
    );
    assert.equal(getCauseText(summary), diagnostic);
    assert.match(render(summary), /\| error: giving up\n.*exit code 1/);
  }
});

test("program output that resembles a CI status line does not decide the verdict", () => {
  assert.match(render(summarize("Job succeeded\nERROR queue is full")), /^Errors logged/);
  assert.match(render(summarize(`Job succeeded${`\n${FILLER_LINES}`.repeat(4)}`)), /^No errors/);
  assert.match(render(summarize(`child "probe" exited with 1.\n${GITHUB_JOB_ENDED}`)), /^Passed/);
});

test("a Travis CI step's duration is read from its end marker", () => {
  const timed = (text: string) =>
    `travis_time:start:1\r${text}\ntravis_time:end:1:start=1,finish=2,duration=2500000000\r\n`;
  // Only a section that starts with a `$` command counts as a step.
  assert.deepEqual(summarize(timed("$ make") + timed("storing the cache")).steps, [
    { name: "make", durationMs: 2500 },
  ]);
});

test("a CI timeout message is reported as the cause", () => {
  const timeout = "Too long with no output (exceeded 10m0s)";
  assert.equal(getCauseText(summarize(`${LINT_ERROR}\nwaiting\n${timeout}`)), timeout);
});

test("errors and failed tests that also occur in the baseline are not reported as the cause", () => {
  // The lint error must be recognized even though its line number has changed.
  const baseline = `${LINT_ERROR.replace(":7:", ":5:")}\n--- FAIL: TestFlaky (0.1s)`;
  for (const cause of ["KeyError: 'rate'", "--- FAIL: TestTax (0.1s)"])
    assert.equal(
      getCauseText(
        summarize(
          `${LINT_ERROR}\n--- FAIL: TestFlaky (0.3s)\n${cause}\ndone\n${GITHUB_STEP_FAILED}`,
          { baseline },
        ),
      ),
      cause,
    );
});

test("failed tests are listed once each, with their locations", () => {
  // The formats are Go, Mocha, RSpec, verbose Go, pytest, Jest, Cargo and Gradle.
  for (const [log, expected] of [
    [
      "--- FAIL: TestA (0s)\n    a_test.go:4: no\n--- FAIL: TestB (0s)\n    a_test.go:9: no",
      "TestA a_test.go:4,TestB a_test.go:9",
    ],
    [
      "    1) adds\n  1 failing\n  1) cart\n       adds:\n     at f (test/cart.js:5:1)",
      "adds test/cart.js:5",
    ],
    ["Pending:\n  1) waits\nFailures:\n  1) adds\n     # ./a_spec.rb:7", "adds ./a_spec.rb:7"],
    ["=== RUN TestA\n    a_test.go:4: no\n--- FAIL: TestA (0s)", "TestA a_test.go:4"],
    [
      "____ test_a ____\nE   assert 0\nt/a.py:3: AssertionError\nFAILED t/a.py::test_a - assert 0",
      "t/a.py::test_a t/a.py:3",
    ],
    [
      "  ✕ adds (3 ms)\n  ● cart › adds\n    at x (node_modules/j/i.js:1:1)\n    at y (cart.test.js:8:3)",
      "cart › adds cart.test.js:8",
    ],
    [
      "test a::b ... FAILED\n---- a::b stdout ----\nthread 'a::b' panicked at src/a.rs:6:5:",
      "a::b src/a.rs:6",
    ],
    [
      "CartTest > adds FAILED\n    java.lang.AssertionError at CartTest.java:12",
      "CartTest > adds CartTest.java:12",
    ],
  ]) {
    const tests = getJsonRecords(summarize(log!), "failed_test");
    assert.equal(tests.map(({ name, file, line }) => `${name} ${file}:${line}`).join(), expected);
  }
});

test("each file and each job gets a verdict, and a cancelled job is not blamed", () => {
  const logs = [
    `${LINT_ERROR}\n${GITHUB_JOB_ENDED}`,
    "busy\n##[error]The operation was canceled.",
    `too many icons\n${GITHUB_STEP_FAILED}`,
  ];
  // The same logs as jobs within one file, in the format of `gh run view --log`.
  const jobs = logs.map((log, index) =>
    log.replace(/^/gm, `${index}.log\tcheck\t2024-05-14T09:30:07Z `),
  );
  for (const summary of [summarize(logs), summarize(jobs.join("\n"))]) {
    assert.equal(getCauseText(summary), "too many icons");
    assert.match(
      render(summary),
      /failed +2.log: too many icons\n +failed +1.log.*\n +passed +0.log/,
    );
  }
});

test("the summary of generated logs does not depend on the size of the batches", () => {
  const parts = [
    LINT_ERROR,
    GITHUB_STEP_FAILED,
    GITHUB_JOB_ENDED,
    FILLER_LINES,
    "##[group]Run a",
    "Error: x",
    "ERROR y",
    "ok 1",
    "not ok 2 - b",
    "  at f (a.js:1:2)",
    "",
    "BUILD FAILED",
    '{"level":"error","msg":"z","id":1}',
    '{"level":"info","msg":"z"}',
  ];
  const pick = createPicker();
  for (let run = 0; run < 40; run++) {
    const log = Array.from({ length: 15 }, () => pick(parts)).join("\n");
    assert.equal(render(summarize(log, { batchLines: 3 })), render(summarize(log)), log);
  }
});

test("the fast paths for JSON lines agree with the parser", () => {
  const pick = createPicker();
  const levels = ['"info"', '"DEBUG"', '"warn"', '"error"', "30", "50"];
  const names = ["msg", "message", "event", "Error", "stack", "reason", "id", "status"];
  const values = ['"failed "', '""', '"a\\nb"', "1.5", "null", '{"msg":"inner"}', '"done"'];
  const field = () => `"${pick(names)}":${pick(values)}`;
  for (let run = 0; run < 50; run++) {
    const lines = Array.from(
      { length: 20 },
      () => `{${field()},"level":${pick(levels)},${field()}}`,
    );
    // A leading space or colour code turns a fast path off.
    for (const line of lines)
      assert.equal(readableText(line), readableText(line.replace("{", "{ ")).replace("{ ", "{"));
    const log = lines.join("\n");
    assert.deepEqual(summarize(log), summarize(log.replace(/^/gm, "\x1b[0m")));
  }
});

test("nanosecondHalvesToMs() converts two 32-bit halves like nsToMs() at millisecond boundaries", () => {
  // Multiplying by -3 covers both signs and all magnitudes up to the 64-bit limit.
  for (let ms = 1n; ms < 9e12 && ms > -9e12; ms *= -3n)
    for (const ns of [ms * 1_000_000n - 1n, ms * 1_000_000n])
      assert.equal(nanosecondHalvesToMs(Number(ns & 0xffffffffn), Number(ns >> 32n)), nsToMs(ns));
});

test("-o github annotates an archive's cause once, and log text cannot add a command", () =>
  inFolder(async (cwd) => {
    const log = [
      "##[group]Run a,line=9::b",
      "/home/runner/work/shop/shop/src/tax.c:3:9: error: 100%0A::stop-commands::x",
      "::add-mask::x ##[add-mask]x ###vso[task.complete]",
      "not ok 1 - ::warning::x",
      GITHUB_STEP_FAILED,
    ]
      .map((line) => `2024-05-14T09:30:07.0000000Z ${line}\n`)
      .join("");
    // A GitHub Actions archive holds the lines twice: in the job's file and in the step's.
    mkdirSync(join(cwd, "run/build"), { recursive: true });
    writeFileSync(join(cwd, "run/0_build.txt"), log);
    writeFileSync(join(cwd, "run/build/1_Run a.txt"), log);
    const { stdout, code } = await lokits(["summary", "run", "-o", "github"], { cwd });
    assert.equal(code, 0);
    assert.deepEqual(stdout.match(/^\s*::.*?::/gm), [
      "::error file=src/tax.c,line=3,title=Likely cause in Run a%2Cline=9%3A%3Ab::",
      "::error title=Failed test::",
    ]);
    assert.match(stdout, /100%250A.*in 5 lines.*skipped 1 step log/s);
    assert.doesNotMatch(stdout, /##\w*\[/);
  }));

test("log text cannot issue a CI command through Markdown or JSON lines", () => {
  const line = "ERROR ##[warning]a ###vso[task.logissue]b \\##[c]";
  const summary = summarize(line);
  for (const renderer of [renderMarkdown, renderJsonLines])
    assert.doesNotMatch(renderer(summary, RENDER_OPTIONS).join("\n"), /##\w*\[/);
  assert.equal(getJsonRecords(summary, "cause")[0].text, line);
});

test("Jenkins' final status is recognised after a timestamp prefix", () => {
  for (const [word, result] of Object.entries({ SUCCESS: "passed", FAILURE: "failed" })) {
    const { verdict } = summarize(`09:30:07 ${LINT_ERROR}\n09:30:08 Finished: ${word}`);
    assert.deepEqual(verdict, { result, basis: "ci" });
  }
});

test("a second failing step is listed under later failed steps", () => {
  const log = `##[group]Run lint\n${LINT_ERROR}\n${GITHUB_STEP_FAILED}\n##[group]Run icons\ntoo many icons\n${GITHUB_STEP_FAILED}`;
  assert.match(render(summarize(log)), /Later failed steps\n {2}- Run icons: too many icons/);
});

test("lists are shortened to fit the height, and the first 15 rows stay the same", () => {
  const lines = Array.from({ length: 8 }, (_, index) => {
    const words = "disk ".repeat(index + 1);
    return `WARN ${words}\nERROR ${words}\nnot ok ${index} - ${words}`;
  });
  const summary = summarize([...lines, FILLER_LINES, GITHUB_STEP_FAILED].join("\n"));
  const full = renderText(summary, RENDER_OPTIONS);
  assert.ok(full.length > 30);
  for (const height of [25, 30]) {
    const rows = renderText(summary, { ...RENDER_OPTIONS, height });
    assert.equal(rows.length, height);
    assert.deepEqual(rows.slice(0, 15), full.slice(0, 15));
    const shown = rows.filter((row) => row.startsWith("  - disk")).length;
    assert.ok(rows.includes(`Failed tests (${shown} of 8)`));
  }
  // At 20 rows, whole sections are omitted, and the last row names them.
  assert.deepEqual(renderText(summary, { ...RENDER_OPTIONS, height: 20 }).slice(19), [
    "Use --top 5 to see: Errors; Warnings",
  ]);
});

test("a failed step fails the job, whatever runs after it", () => {
  const script = `##[group]Run flake8\nshell: bash\n${LINT_ERROR}\n${GITHUB_STEP_FAILED}`;
  const action = `##[group]Run acme/lint@v1\n##[error]${LINT_ERROR}`;
  for (const failure of [script, action]) {
    for (const step of ["npm run build", "make bundle", "pytest", "mvn verify", "cat build.log"]) {
      for (const ending of [GITHUB_JOB_ENDED, ""]) {
        const log = `${failure}\n##[group]Run ${step}\nBUILD SUCCESSFUL\nPost job cleanup.\n${ending}`;
        assert.match(render(summarize(log)), /^Failed.*\n>[^\n]*E302.*1 later step ran/s, log);
      }
    }
    assert.deepEqual(summarize(`${failure}\nPost job cleanup.\n${GITHUB_JOB_ENDED}`).notes, []);
  }
});

test("a harmless annotation is no failed step, and a job's own success outweighs one", () => {
  const notice = `##[group]Run acme/setup@v1\n##[error]WARNING: old pip\n${GITHUB_JOB_ENDED}`;
  assert.match(render(summarize(notice)), /^Passed(?!.*guess)/);
  const caught = `[Pipeline] { (lint)\n${LINT_ERROR}\nERROR: script returned exit code 1\n[Pipeline] // stage\nFinished: SUCCESS`;
  assert.match(render(summarize(caught)), /^Passed.*did not stop the job\n {2}- lint/s);
});

test("a step that the runner could not start or finish fails the job", () => {
  for (const reason of [
    "##[error]An error occurred trying to start process '/usr/bin/bash' with working directory 'web'.",
    "##[error]Unable to process file command 'env' successfully.",
    "##[error]Can't find 'action.yml', 'action.yaml' or 'Dockerfile' under 'setup'.",
  ]) {
    const summary = summarize(
      `##[group]Run a\nshell: bash\ncopied\n${reason}\n${GITHUB_JOB_ENDED}`,
    );
    assert.deepEqual([summary.status, getCauseText(summary)], ["failed", reason]);
  }
});

test("a passing line is never the cause", () => {
  const tests = Array.from({ length: 30 }, (_, n) => `=== RUN   Test${n}\n--- PASS: Test${n} (0s)`);
  for (const last of [
    "coverage: 81.0% of statements",
    "links ✓",
    "9 runs, 0 failures",
    "Compiled successfully",
  ]) {
    const passing = `${tests.join("\n")}\n${last}\n${GITHUB_STEP_FAILED}`;
    assert.equal(getCauseText(summarize(passing)), GITHUB_STEP_FAILED);
    assert.equal(
      getCauseText(summarize(`too many icons\n${passing}`, { batchLines: 2 })),
      "too many icons",
    );
  }
});

test("a task runner's report gives way to the error above it", () => {
  for (const report of [
    'task: Failed to run task "icons": exit status 1',
    "error: Recipe `icons` failed on line 3 with exit code 1",
    " ERROR  run failed: command  exited (1)",
    " ERR_PNPM_RECURSIVE_RUN_FIRST_FAIL  web@1.0.0 icons: `node icons.js`",
    " NX   Running target icons for project web failed",
    "lerna ERR! npm run icons exited 1 in 'web'",
    "subprocess.CalledProcessError: Command '['icons']' returned non-zero exit status 1.",
    "Error: Command failed: node icons.js",
    "Error: icons failed (exit 2)",
    "ERROR: (pack) [/usr/bin/ssh] exited with return code [255].",
    "> Task :icons FAILED",
    "Error: running icons in the sandbox: exit status 2",
    "❌ Lint failed, see the output above",
    '#9 ERROR: process "icons" did not complete successfully: exit code: 1\nDockerfile:4\n   4 | >>> RUN icons',
    "  icons: FAIL code 1 (2.10=setup[1.00]+cmd[1.10] seconds)\n  evaluation failed :( (2.2 seconds)",
  ])
    assert.equal(
      getCauseText(summarize(`too many icons\n${report}\n${GITHUB_STEP_FAILED}`)),
      "too many icons",
    );
});

test("an exception stays the cause above a long trace, and in a step whose start was cut off", () => {
  const trace = `TypeError: no rate\n${"    at f (a.js:1:2)\n".repeat(80)}closing`;
  const log = `${trace}\n${GITHUB_STEP_FAILED}\n##[group]Run notify\nsent`;
  assert.equal(getCauseText(summarize(log)), "TypeError: no rate");
});

test("a cancelled job says so, unless it had already failed", () => {
  for (const exit of [
    "##[error]The operation was canceled.",
    "ERROR: Job failed: canceled",
    "Finished: ABORTED",
  ]) {
    const summary = summarize(`Downloaded tax\n${exit}`);
    assert.match(render(summary), /^Cancelled/);
    assert.equal(getCauseText(summary), exit);
    assert.equal(getCauseText(summarize(`${LINT_ERROR}\n${exit}`)), LINT_ERROR);
  }
});

test("the failed branch of parallel stages is blamed, although another succeeds after its error", () => {
  const summary = summarize(
    `[Pipeline] { (all)\n[Pipeline] parallel\n[Pipeline] { (a)\n[Pipeline] { (b)\n${LINT_ERROR}\nBUILD SUCCESSFUL\n[Pipeline] // stage\nFailed in branch a\ncopied\n[Pipeline] // stage\n[Pipeline] // parallel\nFinished: FAILURE`,
  );
  assert.deepEqual([summary.failingStep, getCauseText(summary)], ["a", LINT_ERROR]);
});

test("headings, relayed exit codes and advice are not marked as the cause", () => {
  for (const log of [
    "Failure:\ntoo many icons\ndone",
    'too many icons\nERROR: "lint" exited with 1.',
    "too many icons\nRun `icons --fix` to repair",
  ])
    assert.equal(getCauseText(summarize(`${log}\n${GITHUB_STEP_FAILED}`)), "too many icons");
});

test("a long path gives way to its message, and Vitest's tests are listed once", () => {
  const log = `${LINT_ERROR}\n${"/sandbox".repeat(30)}/a.h:9:3: error: no tax_rate\n${GITHUB_STEP_FAILED}`;
  assert.match(render(summarize(log)), /\| …\/sandbox\/sandbox\/a\.h:9:3: error: no tax_rate/);
  const vitest = summarize("  × cart > adds 5ms\n FAIL  a.test.ts > cart > adds");
  assert.equal(getJsonRecords(vitest, "failed_test").length, 1);
});

const GRADLE_REPORT = "* What went wrong:\nExecution failed for task ':icons'.";
/** In each log, the cause is the line that mentions "many icons". */
const CAUSES = {
  "the end of Gradle's chain": `${GRADLE_REPORT}\n> Could not pack.\n3 actionable tasks: 3 executed\n   > Too many icons.\n* Try:\n> Run with --scan`,
  "the error above a chain that gives no reason": `ERROR: too many icons\n${GRADLE_REPORT}\n> A failure occurred while executing Pack\n   > Compilation failed to complete`,
  "the error of a program that a test ran": `│ Error: too many icons\n${`${FILLER_LINES}\n`.repeat(10)}E   subprocess.CalledProcessError: Command 'pack' returned non-zero exit status 1.`,
  "the exception that was not handled":
    "E   KeyError: 1\nDuring handling of the above exception, another exception occurred:\nE   ValueError: too many icons",
  "the line below a heading":
    "x Build failed in 2.06s\nerror during build:\ntoo many icons\nThis is unintended.",
  "CMake's message": "CMake Error at icons.cmake:3 (message):\n  Too many icons.",
  "the line below a report of Maven that gives no reason":
    "[ERROR] Failed to execute goal a:b:1:pack on project shop: Build failed due to errors\n[ERROR] too many icons",
  "an exception in a box": ` │ RangeError: too many icons\n${" │ at f (a.js:1:2)\n".repeat(60)} ●  Telemetry is on.\n##[error]non-zero exit code`,
  "an error above frames that are not indented": ` Error  too many icons\n${"at a.js:1\n1 │ pack()\n".repeat(30)}at f (a.js:1)`,
  "the heading of a formatter's diff": "Diff in src/many icons.rs:3:\n-a( )\n+a()\n }",
  "a finding above Bandit's statistics":
    ">> Issue: [B101:icons] Too many icons.\nFiles skipped (0):",
  "a script's line with a cross": "❌ too many icons\nstopping the server",
  "a finding, and not the command that mends it":
    "too many icons\nTo address all issues, run:\n  npm run prune",
  "an error in a failed task of Ansible":
    'web | FAILED! => {"msg": "too many icons"}\nCRITICAL Ansible return code was 2',
  "a diagnostic behind the prefix of a pnpm workspace": `apps/web lint:   2:9  error  too many icons\n${FILLER_LINES}\napps/web lint: ✖ 2 problems (1 error, 1 warning)`,
  "a diagnostic far above a recap that has a prefix": `[  +12 ms] e: a.kt:1:5 too many icons\n${`${FILLER_LINES}\n`.repeat(10)}[        ] * What went wrong:\n[        ] Execution failed for task ':a'.`,
  "an error whose code pnpm sets in thin spaces":
    "\u2009ERR_PNPM_ICONS\u2009 Too many icons\nThis setting is on by default.",
  "the line above a script's bare result": "too many icons\n  Result: FAIL",
  "a program's error above its indented details": `pack: error: too many icons\n${FILLER_LINES.replace(/^/gm, "  ")}`,
  "the line above a usage text":
    "too many icons\nUsage of pack:\n  -n int\n    \tthe limit\nFlags:\n  -h  shows this",
  "the first diagnostic whose location is on the next line":
    "F401 too many icons\n --> a.py:1:8\n  |\nE712 no comparison\n --> a.py:9:1\n  |\nFound 2 errors.",
  "an error with such a location, and not a later warning": `error: too many icons\n --> a.rs:1:8\n${"warning: unused\n --> a.rs:9:1\n".repeat(30)}done`,
  "the linker's message, and not its driver's":
    "/usr/bin/ld: cannot find -lmany icons\ncollect2: error: ld returned 1 exit status",
  "the package that dpkg could not install":
    "dpkg: error processing many icons (--configure):\n bad script\nE: Sub-process /usr/bin/dpkg returned an error code (1)",
  "Docker's report, if no command failed":
    "#1 transferring context: 2B done\nERROR: failed to solve: too many icons",
  "Maven's error, and not its list of modules":
    "[INFO] shop ........ FAILURE [  6.2 s]\n[INFO] BUILD FAILURE\n[ERROR] Too many icons. -> [Help 1]",
  "pip's error, and not its list of ignored versions":
    "ERROR: Ignored the following yanked versions: 1.2\nERROR: too many icons",
  "a reason that is followed by advice in the same line":
    "packing\nThere are too many icons. Run `pack --prune` to fix that.",
  "the message of a PowerShell error record":
    "pack : too many icons\nAt D:\\a.ps1:2 char:1\n+ pack\n+ ~~~~\n    + CategoryInfo : NotSpecified: (:) []\n    + FullyQualifiedErrorId : Pack",
  "the page that Next.js could not render":
    'Error occurred prerendering page "/many icons".\n ✓ Generating static pages (2/2)\n> Export encountered errors on following paths:\n\t/a',
  "the line below the heading of a configure script":
    "configure: error: in `/src':\nconfigure: error: too many icons",
};

for (const [name, log] of Object.entries(CAUSES))
  test(`the cause is ${name}`, () => {
    assert.match(getCauseText(summarize(`${log}\n${GITHUB_STEP_FAILED}`))!, /many icons/);
  });

for (const [kind, lines] of Object.entries({
  "a count of results": [
    "##[error]453 tests passed, 3 failed.",
    "Tests ok 43/44",
    "2 issues found. (ran in 9.1s)",
    " [ERROR] Found 1 error",
    "Snapshots:   0 total\nRan all test suites.",
    "Files=2, Tests=9, 10 wallclock secs ( 0.02 usr  0.00 sys = 0.02 CPU)",
  ],
  "a skipped test": ["SKIP no Segmentation fault [a.phpt]", "cart: *** SKIPPED {init} ***"],
  "a closing remark": [
    "Try rerunning the command with --debug.",
    "[*] 3 fixable with the `--fix` option.",
    "(A slow disk can cause this)",
    "If you think this is a bug, tell us",
    " Container shop-db-1  Removed",
    "##[error]🚨 Action failed",
    "Node 20 is being deprecated. This workflow is running with Node 24 by default.",
    "Documentation: https://shop.example/icons",
  ],
}))
  test(`${kind} is not the cause`, () => {
    for (const line of lines)
      assert.equal(
        getCauseText(summarize(`too many icons\n${line}\n${GITHUB_STEP_FAILED}`)),
        "too many icons",
      );
  });

test("the heading of a list of failures gives way to its first item", () => {
  const log = `Failures:\n\ttest72 FAILED\n${GITHUB_STEP_FAILED}`;
  assert.equal(getCauseText(summarize(log)), "\ttest72 FAILED");
});

test("an HTTP status is no count of results", () => {
  for (const line of ["12:00:01 ERROR 404: Not Found.", "Failed with status 503"])
    assert.equal(getCauseText(summarize(`copied\n${line}\n${GITHUB_STEP_FAILED}`)), line);
});

test("a failed test is the cause although its runner goes on with other tests", () => {
  for (const line of [
    "00:02 +3 -1: cart adds [E]",
    "##[group]❌ test/cart_test.dart: cart adds (failed)",
    "t/cart.t ..... Dubious, test returned 1 (wstat 256, 0x100)",
    "Testing shop.cart_SUITE: *** FAILED test case 6 of 6 ***",
    "cart/adds    FAIL",
    "    Shop.CartTests.Adds [FAIL]",
  ])
    assert.equal(getCauseText(summarize(`${line}\n${FILLER_LINES}\n${GITHUB_STEP_FAILED}`)), line);
});

const jenkinsLog = (stage: string, ending: string) =>
  `[Pipeline] { (pack)\n${stage}\n[Pipeline] // stage\n[Pipeline] End of Pipeline\n${ending}\nFinished: FAILURE`;

test("the error that ended a Jenkins pipeline is the cause, unless its stage has a diagnostic", () => {
  for (const error of [
    "ERROR: Could not find credentials entry with ID 'hub'",
    "groovy.lang.MissingPropertyException: No such property: docker",
  ]) {
    const summary = summarize(jenkinsLog("copied", error));
    assert.deepEqual([summary.failingStep, getCauseText(summary)], ["pack", error]);
    assert.equal(getCauseText(summarize(jenkinsLog(LINT_ERROR, error))), LINT_ERROR);
  }
  const aside = jenkinsLog("too many icons", "Could not update commit status");
  assert.equal(getCauseText(summarize(aside)), "too many icons");
});

test("the post actions of a Jenkins stage are not its cause", () => {
  const stage = "too many icons\nPost stage\nRecording test results\nArchiving artifacts";
  const log = jenkinsLog(stage, "ERROR: script returned exit code 1");
  assert.equal(getCauseText(summarize(log)), "too many icons");
});

test("a command of several lines that Travis CI quotes is not its own cause", () => {
  const log = `travis_time:start:1\n$ if true; then\ntoo many icons\ntravis_time:end:1\n\nThe command "if true; then\n  pack --all\nfi" exited with 1.`;
  assert.equal(getCauseText(summarize(log)), "too many icons");
});

test("a program's line that begins like Travis CI's report hides nothing", () => {
  const log = `The command "pack" is slow.\n${LINT_ERROR}\n${GITHUB_STEP_FAILED}`;
  assert.equal(getCauseText(summarize(log)), LINT_ERROR);
  const travis = `travis_time:start:1\n$ lint\n${log.replace(GITHUB_STEP_FAILED, 'The command "lint" exited with 1.')}`;
  assert.equal(getCauseText(summarize(travis)), LINT_ERROR);
});

test("the further lines of an annotation, which gh prints without a time, stay in their step", () => {
  for (const step of ["UNKNOWN STEP", "Run tests"]) {
    const timed = (text: string) => `test\t${step}\t2026-01-01T00:00:00.0000000Z ${text}`;
    const summary = summarize(
      [
        timed("##[group]Run tests"),
        timed("##[error]Could not pack"),
        `test\t${step}\t`,
        `test\t${step}\t${LINT_ERROR}`,
        timed(GITHUB_STEP_FAILED),
      ].join("\n"),
    );
    assert.deepEqual([summary.jobs.length, getCauseText(summary)], [1, LINT_ERROR]);
    assert.match(summary.failingStep!, /tests/);
    const damaged = `${timed("##[group]Run a")}\n${timed("too many icons")}\n${timed("##[error]Too many retries.")}\n${timed("Post job cleanup.").replace("2026", "ï»¿2026")}`;
    assert.match(getCauseText(summarize(damaged))!, /many icons/);
  }
});

test("the script and settings of a step are not its cause", () => {
  const header = "##[group]Run check\ncheck\nshell: bash\nenv:\n  LEVEL: ERROR\n##[endgroup]";
  assert.equal(getCauseText(summarize(`${header}\n${GITHUB_STEP_FAILED}`)), GITHUB_STEP_FAILED);
});

test("a step fails the job even if a masked secret is part of its exit line", () => {
  for (const secret of ["pl", "1", "code", "Process"]) {
    const exit = GITHUB_STEP_FAILED.replace(secret, "***");
    const summary = summarize(`##[group]Run a\nshell: bash\n${exit}\n${GITHUB_JOB_ENDED}`);
    assert.equal(summary.status, "failed", exit);
  }
});

test("a container action, which fails without an exit line, is judged by its output", () => {
  const judge = (output: string) =>
    summarize(
      `##[group]Run acme/check@v1\n##[command]/usr/bin/docker run --name a\n${output}\nPost job cleanup.\n${GITHUB_JOB_ENDED}`,
    ).verdict;
  assert.deepEqual(judge(LINT_ERROR), { result: "failed", basis: "guess" });
  assert.equal(judge("ERROR: no cache").result, "passed");
  assert.equal(judge(`${LINT_ERROR}\nBUILD SUCCESSFUL`).result, "passed");
});

test("the errors of generated lines are those that have the level of one", () => {
  const pick = createPicker();
  const words = [...LEVELS_BY_FIELD_VALUE.keys()];
  const kinds = [
    LEVEL_FORMATS.map(({ sample }) => sample[0].replace(/^W /, "X ")),
    words.flatMap((word) => [
      `[${word}]`,
      word.toUpperCase(),
      `level=${word}`,
      `{"lvl":"${word}"}`,
    ]),
    ['"GET / HTTP/1.1" 502', "status=500", '{"level":"50"}', String.raw`lvl="\u0065rror"`],
    ["Traceback (most recent", "REPORT a Status: timeout", "copied", "a=1", "\r"],
  ];
  for (let round = 0; round < 1000; round++) {
    const line = Array.from({ length: pick([1, 1, 2, 3]) }, () => pick(pick(kinds))).join(" ");
    assert.equal(
      summarize(line).errors,
      Number(isErrorLevel(messageLevel(unwrap(line).message))),
      line,
    );
  }
});
