/**
 * Runs the static checks and the tests. The last line totals the tests of all runtimes.
 *
 *   bun scripts/check/ok.ts [options] [FILE or FOLDER ...]
 *
 *   --static      only the static checks
 *   --tests       only the tests
 *   --full        the full suite instead of the quick one
 *   --skip-quick  only the tests that the quick suite leaves out
 *   --no-skips    fail if a test is skipped that skipped-tests.ts does not allow
 *   --coverage    run the tests on Bun and report coverage instead of totals
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { parseArgs } from "node:util";
import { unexpectedSkips } from "./skipped-tests.ts";
import { type Batch, findTestFiles, planTests, ROOT } from "./test-plan.ts";
import {
  type Counts,
  findFailedFiles,
  omitPassingTests,
  parseSecondsByFile,
  RUNNERS,
  runBatch,
  summarizeFailedTests,
  toolPath,
} from "./test-runner.ts";

/** Test runners are single-threaded and often wait for a server, so three keep two cores busy. */
const CONCURRENCY = 3;
const MAX_FAILURE_OUTPUT = 60_000;
const MAX_REPEATED_TESTS = 5;

const { values: options, positionals } = parseArgs({
  options: {
    static: { type: "boolean" },
    tests: { type: "boolean" },
    full: { type: "boolean" },
    "skip-quick": { type: "boolean" },
    "no-skips": { type: "boolean" },
    coverage: { type: "boolean" },
  },
  allowPositionals: true,
});

const totals: Counts = { passed: 0, failed: 0, skipped: 0 };
const failures: string[] = [];
/** Repeated in the summary, because a CI service may keep only the end of the output. */
const failedTests: string[] = [];
const durations: [file: string, seconds: number][] = [];

if (!options.tests) runStaticChecks();
if (!options.static) {
  const batches = selectBatches();
  if (positionals.length === 0) buildProgram();
  if (options.coverage) reportCoverage(batches);
  else await runTests(batches);
}
printSummary();
process.exitCode = failures.length > 0 ? 1 : 0;

function runStaticChecks(): void {
  runStep("format and lint", toolPath("biome"), ["check", "--error-on-warnings", "."]);
  runStep("types", toolPath("tsc"), ["-p", "."]);
  runStep("types of core, without any runtime", toolPath("tsc"), ["-p", "core"]);
  runStep("layers", toolPath("bun"), ["scripts/check/layers.ts"]);
  runStep("unused files, exports and dependencies", "npm", ["run", "--silent", "unused"]);
}

function runStep(title: string, command: string, args: string[]): void {
  console.log(`\n== ${title}`);
  const { status, signal, error } = spawnSync(command, args, {
    cwd: ROOT,
    stdio: "inherit",
  });
  if (status !== 0)
    failures.push(`${title} (${error?.message ?? signal ?? `exit code ${status}`})`);
}

function selectSuite() {
  if (options["skip-quick"]) return "slow";
  return options.full ? "full" : "quick";
}

function selectBatches(): Batch[] {
  const suite = selectSuite();
  const files = findTestFiles();
  const paths = positionals.map((path) => relative(ROOT, path).replaceAll(sep, "/"));
  for (const path of paths) {
    if (planTests(files, suite, [path]).length > 0) continue;
    console.error(
      planTests(files, "full", [path]).length > 0
        ? `no ${suite} tests in ${path}; run: npm run test:full -- ${path}`
        : `no test files in ${path}; give a path from the repository root, such as core/ingest`,
    );
    process.exit(2);
  }
  return planTests(files, suite, paths);
}

/**
 * Builds a bundle for the tests to run. They start lokits often, and the bundle starts three times
 * as fast as the sources.
 */
function buildProgram(): void {
  const folder = mkdtempSync(join(tmpdir(), "lokits-bundles-"));
  process.once("exit", () => rmSync(folder, { recursive: true }));
  runStep("bundles", toolPath("bun"), ["scripts/build/bundles.ts", folder]);
  process.env["LOKITS_BINARY"] ??= join(folder, "lokits.js");
}

/** Uses one process for all files, which gives one report. */
function reportCoverage(batches: Batch[]): void {
  const files = batches.filter(({ runtime }) => runtime === "bun").flatMap(({ files }) => files);
  runStep("coverage", toolPath("bun"), [
    ...RUNNERS.bun.args,
    "--only-failures",
    "--coverage-reporter=text",
    "--coverage-reporter=lcov",
    "--coverage-dir=dist/coverage",
    ...files.map((file) => `./${file}`),
  ]);
}

async function runTests(batches: Batch[]): Promise<void> {
  console.log("\n== tests");
  const queue = [...batches];
  const worker = async () => {
    while (queue.length > 0) await runAndReport(queue.shift()!);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));

  console.log("\n== slowest files on Bun");
  for (const [file, seconds] of durations.sort((a, b) => b[1] - a[1]).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`);
}

async function runAndReport(batch: Batch): Promise<void> {
  const title = `${batch.title} on ${batch.runtime}`;
  const startedAt = Date.now();
  const { passed, failed, skipped, output } = await runBatch(batch);
  const seconds = ((Date.now() - startedAt) / 1000).toFixed(1);
  console.log(`${title}: ${passed} pass, ${failed} fail, ${skipped} skip (${seconds} s)`);
  totals.passed += passed;
  totals.failed += failed;
  totals.skipped += skipped;
  durations.push(...parseSecondsByFile(output));

  for (const name of unexpectedSkips(output, skipped)) {
    console.log(`  skipped: ${name}`);
    if (!options["no-skips"]) continue;
    totals.failed += 1;
    failures.push(`${title}: must not be skipped: ${name}`);
  }
  if (failed > 0) {
    console.log(omitPassingTests(output).slice(-MAX_FAILURE_OUTPUT));
    failedTests.push(...summarizeFailedTests(output));
    const files = await findFailedFiles(batch, output);
    for (const file of files) failures.push(`${file} on ${batch.runtime}`);
    if (files.length === 0) failures.push(`${title} (each file passes when run alone)`);
  }
}

function printSummary(): void {
  console.log();
  for (const test of failedTests.slice(0, MAX_REPEATED_TESTS)) console.log(test);
  for (const failure of failures) console.log(`FAILED ${failure}`);
  if (options.static || options.coverage) return;
  const { passed, failed, skipped } = totals;
  console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
}
