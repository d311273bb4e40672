/**
 * Runs the CLI and server tests with lokits itself on Node and on Deno. The test runner is still
 * Bun.
 *
 * Usage: npm run test:runtimes [-- --on deno] [FILE or FOLDER …]
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { writePortable } from "../build/bundles.ts";

/**
 * The default test files, which cover the commands and the runtime-dependent parts of the server.
 */
const TESTS = [
  "cmd/client/client.test.ts",
  "cmd/client/tls.test.ts",
  "cmd/cli/compact/bucket-tools.test.ts",
  "cmd/cli/compact/compact.test.ts",
  "cmd/cli/hash-password/hash-password.test.ts",
  "cmd/agent/run.test.ts",
  "cmd/cli/ingest/ingest.test.ts",
  "cmd/cli/query/file-cases.test.ts",
  "cmd/cli/query/query.test.ts",
  "cmd/e2e/gateway.test.ts",
  "cmd/e2e/health.test.ts",
  "cmd/e2e/s3.test.ts",
  "cmd/e2e/serve.test.ts",
  "cmd/e2e/tls.test.ts",
  "cmd/cli/tail/tail.test.ts",
];

/** The arguments that run the Node adapter's tests with each runtime's own test runner. */
const ADAPTER_TESTS: Readonly<Record<string, readonly string[]>> = {
  node: ["--test", "--test-force-exit", "adapters/runtime/node/*.test.ts"],
  deno: ["test", "-A", "--no-check", "--no-lock", "adapters/runtime/node"],
};

const { values, positionals } = parseArgs({
  options: { on: { type: "string", multiple: true, default: ["node", "deno"] } },
  allowPositionals: true,
});
const cwd = resolve(import.meta.dirname, "../..");
const files = (positionals.length > 0 ? positionals : TESTS).map((name) => resolve(cwd, name));

// The bundle is what a package ships, and Node starts it several times as fast as the sources.
const folder = await mkdtemp(join(tmpdir(), "lokits-runtimes-"));
try {
  await writePortable(folder);
  await Promise.all(values.on.map(testOn));
} finally {
  await rm(folder, { recursive: true });
}

async function testOn(runtime: string): Promise<void> {
  const env = { LOKITS_BINARY: join(folder, "lokits.js"), TESTED_RUNTIME: runtime };
  await run(
    `the program on ${runtime}`,
    ["bun", "test", "--timeout", "120000", "--only-failures", ...files],
    env,
  );
  if (positionals.length === 0)
    await run(`adapters/runtime/node on ${runtime}`, [runtime, ...ADAPTER_TESTS[runtime]!]);
}

/** Buffers the output, so that concurrent runs do not interleave. */
async function run(title: string, [name, ...args]: string[], extraEnv = {}): Promise<void> {
  const env = { ...process.env, NO_COLOR: "1", ...extraEnv };
  const child = Bun.spawn([join(cwd, "node_modules/.bin", name!), ...args], {
    cwd,
    env,
    stderr: "pipe",
  });
  const output = await Promise.all(
    [child.stdout, child.stderr].map((stream) => new Response(stream).text()),
  );
  console.log(`== ${title}\n${output.join("")}`);
  if ((await child.exited) !== 0) process.exitCode = 1;
}
