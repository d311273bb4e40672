/**
 * The one gate: format and lint, types, layers, all tests on Bun, core's own tests on Node and Deno.
 * `--tests` runs the tests only, `--static` all but the tests. The last line counts every test of every run.
 * With `--no-skips` a skipped test fails the run unless skipped-tests.ts allows it.
 */
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { unexpectedSkips } from "./skipped-tests.ts";

const root = resolve(import.meta.dirname, "../..");
const bin = (name: string) => join(root, "node_modules/.bin", name);
const OUTSIDE_CORE = ["./cmd", "./adapters", "./scripts", "./fixtures"];
/** Costly seeded tests have the same seeds everywhere: Bun tries all their cases, Node and Deno a quarter. `TEST_ROUNDS=1` has all try all. */
const FEWER_ROUNDS = { TEST_ROUNDS: "0.25" };
const totals = { passed: 0, failed: 0, skipped: 0 };
let broken = false;

if (!process.argv.includes("--tests")) {
  step("format and lint", bin("biome"), ["check", "--error-on-warnings", "."]);
  step("types", bin("tsc"), ["-p", "."]);
  step("types of core, without any runtime", bin("tsc"), ["-p", "core"]);
  step("layers", bin("bun"), ["scripts/check/layers.ts"]);
}
if (process.argv.includes("--static")) process.exit(broken ? 1 : 0);
const core = coreTests();
// Tests start the program a thousand times: as the bundle that users get it takes a third of the time.
const bundles = mkdtempSync(join(tmpdir(), "lokits-bundles-"));
step("bundles", bin("bun"), ["scripts/build/bundles.ts", bundles]);
process.env["LOKITS_BINARY"] ??= join(bundles, "lokits.js");
// The longest first, so that all lanes end together.
await inLanes([
  () => testsOnBun("the program, 1 of 2,", ["--shard=1/2", ...OUTSIDE_CORE]),
  () => testsOnBun("the program, 2 of 2,", ["--shard=2/2", ...OUTSIDE_CORE]),
  testsOnDeno,
  testsOnNode,
  () => testsOnBun("core", ["./core"]),
]);
rmSync(bundles, { recursive: true });

const { passed, failed, skipped } = totals;
console.log(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
process.exit(failed > 0 || broken ? 1 : 0);

function step(title: string, command: string, args: string[]): void {
  console.log(`\n== ${title}`);
  const { status } = spawnSync(command, args, { cwd: root, stdio: "inherit" });
  if (status !== 0) {
    broken = true;
    console.log(`${title}: exit code ${status}`);
  }
}

type Run = { command: string; args: string[]; env?: Record<string, string> };
type Counts = { passed: number; failed: number; skipped: number };

/** A runner is one thread, and those of the program wait much of their time: three keep two cores busy. */
async function inLanes(runs: (() => Promise<void>)[]): Promise<void> {
  const lane = async () => {
    while (runs.length > 0) await runs.shift()!();
  };
  await Promise.all([lane(), lane(), lane()]);
}

function testsOnBun(what: string, args: readonly string[]): Promise<void> {
  const run = { command: bin("bun"), args: ["test", "--timeout", "120000", ...args] };
  return tests(`tests of ${what} on Bun`, run, countBun);
}

async function testsOnNode(): Promise<void> {
  const runner = ["--test-reporter=spec", "scripts/check/node-tests.ts"];
  // The simulator of R2 speaks with Node alone.
  const args = [...runner, ...core, "adapters/objstore/r2/object-store.test.ts"];
  await tests(
    "tests of core on Node",
    { command: bin("node"), args, env: FEWER_ROUNDS },
    countNode,
  );
}

function testsOnDeno(): Promise<void> {
  const runner = ["test", "-A", "--no-check", "--no-lock", "scripts/check/deno-tests.ts"];
  const run = { command: bin("deno"), args: [...runner, "--", ...core], env: FEWER_ROUNDS };
  return tests("tests of core on Deno", run, countDeno);
}

async function tests(title: string, run: Run, count: (output: string) => Counts): Promise<void> {
  console.log(`\n== ${title}`);
  const started = Date.now();
  const { status, output } = await outputOf(run);
  const counts = count(output);
  // A runner that fails without counting a failure (a file that does not load) is a failure.
  if (status !== 0 && counts.failed === 0) counts.failed = 1;
  if (counts.passed === 0) counts.failed += 1;
  if (counts.failed > 0) console.log(withoutPasses(output).slice(-60_000));
  for (const name of unexpectedSkips(output, counts.skipped)) {
    const isFailure = process.argv.includes("--no-skips");
    console.log(`${isFailure ? "must not be skipped" : "skipped"}: ${name}`);
    if (isFailure) counts.failed += 1;
  }
  totals.passed += counts.passed;
  totals.failed += counts.failed;
  totals.skipped += counts.skipped;
  const seconds = ((Date.now() - started) / 1000).toFixed(1);
  console.log(
    `${title}: ${counts.passed} pass, ${counts.failed} fail, ${counts.skipped} skip (${seconds} s)`,
  );
  printSlowest(output);
}

/** From Bun's output: where to look when the suite nears its time limit. */
function printSlowest(output: string): void {
  const timed = Array.from(output.matchAll(/^\(pass\) (.*) \[([\d.]+)ms\]$/gm), ([, name, ms]) => ({
    name,
    seconds: Number(ms) / 1000,
  }));
  for (const { name, seconds } of timed.sort((a, b) => b.seconds - a.seconds).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${name}`);
}

/** What there is to read when something failed. */
function withoutPasses(output: string): string {
  const isPass = /^\s*(\(pass\)|✔|﹣|.* \.\.\. ok \()/;
  return output
    .split("\n")
    .filter((line) => !isPass.test(line))
    .join("\n");
}

/** What a runner writes, both streams as they come, and its exit code. */
async function outputOf({
  command,
  args,
  env: own,
}: Run): Promise<{ status: number | null; output: string }> {
  const env = { ...own, ...process.env, NO_COLOR: "1" };
  const child = spawn(command, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"] });
  const pieces: Buffer[] = [];
  child.stdout.on("data", (piece: Buffer) => pieces.push(piece));
  child.stderr.on("data", (piece: Buffer) => pieces.push(piece));
  const status = await new Promise<number | null>((done) => child.once("close", done));
  return { status, output: Buffer.concat(pieces).toString() };
}

function countBun(output: string): Counts {
  const number = (word: string) =>
    Number(output.match(new RegExp(`^\\s*(\\d+) ${word}$`, "m"))?.[1] ?? 0);
  return { passed: number("pass"), failed: number("fail"), skipped: number("skip") };
}

function countNode(output: string): Counts {
  const number = (word: string) =>
    Number(output.match(new RegExp(`^ℹ ${word} (\\d+)$`, "m"))?.[1] ?? 0);
  return { passed: number("pass"), failed: number("fail"), skipped: number("skipped") };
}

function countDeno(output: string): Counts {
  const line = output.match(/^(?:ok|FAILED) \| (\d+) passed.* \| (\d+) failed/m);
  const ignored = output.match(/\| (\d+) ignored/)?.[1] ?? 0;
  return {
    passed: Number(line?.[1] ?? 0),
    failed: Number(line?.[2] ?? 0),
    skipped: Number(ignored),
  };
}

function coreTests(folder = "core"): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((item) => {
    const path = `${folder}/${item.name}`;
    if (item.isDirectory()) return coreTests(path);
    return item.name.endsWith(".test.ts") ? [path] : [];
  });
}
