/** Runs a batch of test files on Bun, Node or Deno, and parses the runner's output. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { type Batch, ROOT, type Runtime } from "./test-plan.ts";

export interface Counts {
  passed: number;
  failed: number;
  skipped: number;
}

export interface BatchResult extends Counts {
  /** Standard output and standard error, interleaved. */
  readonly output: string;
}

interface Runner {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Patterns that capture the counts in the runner's summary. */
  readonly summary: Readonly<Record<keyof Counts, RegExp>>;
}

/** Seeded tests use the same seeds on every runtime, so Node and Deno run a quarter of the cases. */
const FEWER_ROUNDS = { TEST_ROUNDS: "0.25" };

const BUN_FILE_HEADING = /^(?:::group::)?(\S+\.test\.tsx?):$/;
const BUN_FAILURE_LIST = /^\d+ tests? failed:$/;
const ERROR_LINES = 8;

export const RUNNERS: Readonly<Record<Runtime, Runner>> = {
  bun: {
    args: ["test", "--timeout", "120000"],
    env: {},
    summary: {
      passed: /^\s*(\d+) pass$/m,
      failed: /^\s*(\d+) fail$/m,
      skipped: /^\s*(\d+) skip$/m,
    },
  },
  node: {
    args: ["--test-reporter=spec", join(ROOT, "scripts/check/node-tests.ts")],
    env: FEWER_ROUNDS,
    summary: {
      passed: /^ℹ pass (\d+)$/m,
      failed: /^ℹ fail (\d+)$/m,
      skipped: /^ℹ skipped (\d+)$/m,
    },
  },
  deno: {
    args: [
      "test",
      "-A",
      "--no-check",
      "--no-lock",
      join(ROOT, "scripts/check/deno-tests.ts"),
      "--",
    ],
    env: FEWER_ROUNDS,
    summary: {
      passed: /^(?:ok|FAILED) \| (\d+) passed/m,
      failed: /^(?:ok|FAILED) .*\| (\d+) failed/m,
      skipped: /\| (\d+) ignored/,
    },
  },
};

export function toolPath(name: string): string {
  return join(ROOT, "node_modules/.bin", name);
}

export async function runBatch({ runtime, files }: Batch, cwd = ROOT): Promise<BatchResult> {
  const { args, env, summary } = RUNNERS[runtime];
  // Without "./", Bun treats an argument as a filter on file names.
  const child = spawn(toolPath(runtime), [...args, ...files.map((file) => `./${file}`)], {
    cwd,
    env: { ...env, ...process.env, NO_COLOR: "1" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const chunks: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => chunks.push(chunk));
  const exitCode = await new Promise((resolve) => child.once("close", resolve));

  const output = Buffer.concat(chunks).toString();
  const count = (pattern: RegExp) => Number(output.match(pattern)?.[1] ?? 0);
  const passed = count(summary.passed);
  const skipped = count(summary.skipped);
  // A runner that crashes or runs nothing has failed, even if it counted no failure.
  const isBroken = exitCode !== 0 || passed + skipped === 0;
  const failed = Math.max(count(summary.failed), isBroken ? 1 : 0);
  return { passed, failed, skipped, output };
}

/** Finds the files that made a batch fail. If the output names none, each file is rerun alone. */
export async function findFailedFiles(batch: Batch, output: string, cwd = ROOT): Promise<string[]> {
  // Node and Deno print file names only in failure reports.
  const failed =
    batch.runtime === "bun"
      ? parseBunFailures(output)
      : batch.files.filter((file) => output.includes(file));
  if (failed.length > 0) return failed;
  for (const file of batch.files) {
    const result = await runBatch({ ...batch, files: [file] }, cwd);
    if (result.failed > 0) failed.push(file);
  }
  return failed;
}

/**
 * Returns the files with failures, by the heading that Bun prints for each file. Bun's final list
 * of failures is ignored, because it has no headings.
 */
function parseBunFailures(output: string): string[] {
  const failed = new Set<string>();
  let file: string | undefined;
  for (const line of output.split("\n")) {
    if (BUN_FAILURE_LIST.test(line)) break;
    file = line.match(BUN_FILE_HEADING)?.[1] ?? file;
    if (file !== undefined && /^(\(fail\)|# Unhandled error)/.test(line)) failed.add(file);
  }
  return [...failed];
}

/** Returns the name and the start of the error of each failed test in Bun's output. */
export function summarizeFailedTests(output: string): string[] {
  const summaries: string[] = [];
  let errorLines: string[] = [];
  for (const line of output.split("\n")) {
    if (BUN_FAILURE_LIST.test(line)) break;
    if (line.startsWith("(fail)"))
      summaries.push([line, ...errorLines.slice(0, ERROR_LINES)].join("\n  "));
    if (/^\((pass|fail)\)/.test(line)) errorLines = [];
    else if (errorLines.length > 0 || /^(error|\w*Error|E[A-Z]+): /.test(line))
      errorLines.push(line);
  }
  return summaries;
}

export function omitPassingTests(output: string): string {
  const passing = /^\s*(\(pass\)|✔|﹣|.* \.\.\. ok \()/;
  return output
    .split("\n")
    .filter((line) => !passing.test(line))
    .join("\n");
}

/** Sums the durations of each file's passing tests in Bun's output. */
export function parseSecondsByFile(output: string): Map<string, number> {
  const seconds = new Map<string, number>();
  let file = "";
  for (const line of output.split("\n")) {
    file = line.match(BUN_FILE_HEADING)?.[1] ?? file;
    const ms = line.match(/^\(pass\) .* \[([\d.]+)ms\]$/)?.[1];
    if (ms !== undefined) seconds.set(file, (seconds.get(file) ?? 0) + Number(ms) / 1000);
  }
  return seconds;
}
