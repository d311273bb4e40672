/**
 * Tests the npm launcher (launch.mjs and program.mjs): whether it runs the prebuilt bundle or the
 * TypeScript sources, and which tuning variables it passes to Bun.
 */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { SERVER_ENGINE } from "./engine-settings.mjs";
import { bun, isPinned } from "./program.mjs";
import { inFolder, startServer } from "./testing/process.ts";

const CMD_DIR = import.meta.dirname;
const SOURCES = "cmd/lokits.ts";
const BUNDLE = "dist/bundle/lokits.js";

test("the launcher runs the sources if there is no bundle", () => {
  using tree = createTree([]);
  assert.equal(tree.chosenEntryPoint(), SOURCES);
});

test("the launcher runs the bundle if it is newer than the sources", () => {
  using tree = createTree([BUNDLE]);
  assert.equal(tree.chosenEntryPoint(), BUNDLE);
});

test("query runs the smaller query bundle, unless it reads a bucket or a source file has changed", () => {
  const queryBundle = "dist/bundle/query/lokits.js";
  using tree = createTree([BUNDLE, queryBundle]);
  // sources.txt lists the files that the query bundle was built from.
  writeFileSync(join(tree.root, dirname(queryBundle), "sources.txt"), "core/deep/part.ts");
  assert.equal(tree.chosenEntryPoint("query", "x", "a.log"), queryBundle);
  assert.equal(tree.chosenEntryPoint("query", "{}", "--store-config=loki.yaml"), BUNDLE);
  assert.equal(tree.chosenEntryPoint("labels", "app"), queryBundle);
  writeFileSync(join(tree.root, "core/deep/part.ts"), "");
  assert.equal(tree.chosenEntryPoint("query", "x", "a.log"), SOURCES);
});

test("help runs the help bundle", () => {
  const helpBundle = "dist/bundle/help/lokits.js";
  using tree = createTree([BUNDLE, helpBundle]);
  for (const args of [["--help"], ["help", "query"], ["serve", "-h"], ["query", "--help"]])
    assert.equal(tree.chosenEntryPoint(...args), helpBundle);
  assert.equal(tree.chosenEntryPoint("--addr", "x", "labels", "--help"), BUNDLE);
});

test("changing a test file does not make the bundle stale", () => {
  using tree = createTree([BUNDLE, "core/deep/part.test.ts"]);
  assert.equal(tree.chosenEntryPoint(), BUNDLE);
});

for (const changed of ["core/deep/part.ts", "adapters/disk.ts", SOURCES, "package-lock.json"])
  test(`a bundle is stale once ${changed} has changed`, () => {
    using tree = createTree([BUNDLE, changed]);
    assert.equal(tree.chosenEntryPoint(), SOURCES);
  });

test("deleting a source file makes the bundle stale", () => {
  using tree = createTree([BUNDLE]);
  rmSync(join(tree.root, "core/deep/part.ts"));
  assert.equal(tree.chosenEntryPoint(), SOURCES);
});

test("a server that starts without the launcher applies the engine variables that are not set", () =>
  inFolder(async (cwd) => {
    const env = { BUN_JSC_dumpOptions: "1", BUN_JSC_smallHeapGrowthFactor: "1.7" };
    const server = await startServer([], { cwd, env });
    assert.equal(await server.stop(), 0);
    assert.match(server.log(), /heapGrowthMaxIncrease=0\.4/);
    assert.doesNotMatch(server.log(), /smallHeapGrowthFactor=1\.4/);
  }));

test("Bun accepts the engine variables", () => {
  assert.ok(isPinned(bun()));
  // With `dumpOptions`, the engine prints the options that were changed.
  const env = { ...SERVER_ENGINE, BUN_JSC_dumpOptions: "1" };
  const { stderr, status } = spawnSync(bun(), ["-e", "1"], { env, encoding: "utf8" });
  assert.equal(status, 0);
  assert.match(stderr, /heapGrowthMaxIncrease=0\.4/);
});

test("the launcher forwards arguments, output and the exit code", () => {
  const launch = join(CMD_DIR, "launch.mjs");
  const output = execFileSync("node", [launch, "--version"], { encoding: "utf8" });
  assert.match(output, /^lokits, version \d/);
  assert.throws(
    () => execFileSync("node", [launch, "nope"], { stdio: "pipe" }),
    (error: { status?: number }) => error.status === 2,
  );
});

test("a search gets the launcher's input and output, and sets its exit code", () => {
  const args = [join(CMD_DIR, "launch.mjs"), "query", "-E", "b+", "--fail-on-match"];
  const { stdout, stderr, status } = spawnSync("node", args, { input: "a\nb\n", encoding: "utf8" });
  assert.deepEqual({ stdout, stderr, status }, { stdout: "b\n", stderr: "", status: 1 });
});

test("changing the launcher's file mode, as npm link does, does not make the bundle stale", () => {
  using tree = createTree([BUNDLE]);
  chmodSync(join(tree.root, "cmd/launch.mjs"), 0o755);
  assert.equal(tree.chosenEntryPoint(), BUNDLE);
});

test("npx and npm link build only a stale bundle, npm pack always builds", () => {
  using tree = createTree([BUNDLE]);
  installBun(tree.root, "1.0.0", "echo building >&2; exit 1");
  const builds = (command: string) =>
    spawnSync("node", [join(tree.root, "scripts/build/bundle.mjs")], {
      env: { ...process.env, npm_command: command },
    }).stderr.includes("building");
  assert.deepEqual(["exec", "link", "pack"].map(builds), [false, false, true]);
  writeFileSync(join(tree.root, SOURCES), "");
  assert.equal(builds("exec"), true);
});

test("only the pinned release of Bun gets the engine variables", () => {
  using tree = createTree([]);
  writeFileSync(join(tree.root, "package.json"), '{"dependencies":{"bun":"1.0.0"}}');
  // Each fake Bun prints its environment. This one is on the PATH, and the later ones are in
  // node_modules.
  writeFileSync(join(tree.root, "bun"), "#!/bin/sh\nenv\n", { mode: 0o755 });
  const env = { PATH: `${tree.root}:${process.env["PATH"]}` };
  const launch = () =>
    execFileSync("node", [join(tree.root, "cmd/launch.mjs"), "serve"], { env, encoding: "utf8" });
  assert.doesNotMatch(launch(), /^BUN_/m);
  installBun(tree.root, "2.0.0", "env");
  assert.doesNotMatch(launch(), /^BUN_/m);
  installBun(tree.root, "1.0.0", "env");
  assert.match(launch(), /^BUN_JSC_/m);
});

/** Installs a fake `bun` package whose executable runs the shell `script`. */
function installBun(root: string, version: string, script: string): void {
  const folder = join(root, "node_modules/bun");
  mkdirSync(join(folder, "bin"), { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify({ version }));
  writeFileSync(join(folder, "bin/bun.exe"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** Blocks for 20 ms, so that the next file gets a later modification time. */
function waitForLaterFileTime(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
}

/** Creates a source tree, then writes the given files with increasing modification times. */
function createTree(newerFiles: readonly string[]) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "lokits-launch-")));
  const write = (name: string) => {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), name);
    waitForLaterFileTime();
  };
  for (const name of [SOURCES, "core/deep/part.ts", "core/deep/part.test.ts", "adapters/disk.ts"])
    write(name);
  write("package-lock.json");
  mkdirSync(join(root, dirname(BUNDLE)), { recursive: true });
  mkdirSync(join(root, "scripts/build"), { recursive: true });
  for (const name of [
    "cmd/engine-settings.mjs",
    "cmd/program.mjs",
    "cmd/launch.mjs",
    "scripts/build/bundle.mjs",
  ])
    copyFileSync(join(CMD_DIR, "..", name), join(root, name));
  waitForLaterFileTime();
  for (const name of newerFiles) write(name);
  const probeScript = `import(${JSON.stringify(join(root, "cmd/program.mjs"))}).then((m) => console.log(m.program(process.argv.slice(1))))`;
  return {
    root,
    // Returns the file that the launcher would run for these arguments, relative to the root.
    chosenEntryPoint: (...args: string[]) => {
      const output = execFileSync("node", ["-e", probeScript, "--", ...args], {
        encoding: "utf8",
      }).trim();
      return output.slice(root.length + 1);
    },
    [Symbol.dispose]: () => rmSync(root, { recursive: true }),
  };
}
