/** What `npm start` starts: one file where an install made one, the sources where it did not or they have changed. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { bun, SERVER_ENGINE } from "./program.mjs";

const here = import.meta.dirname;
const SOURCES = "cmd/lokits.ts";
const BUNDLE = "dist/bundle/lokits.js";

test("the sources start where no bundle was made", () => {
  using tree = given([]);
  assert.equal(tree.program(), SOURCES);
});

test("a bundle younger than its sources starts", () => {
  using tree = given([BUNDLE]);
  assert.equal(tree.program(), BUNDLE);
});

test("a query starts the small bundle, unless it names a bucket or a source has changed", () => {
  const small = "dist/bundle/query/lokits.js";
  using tree = given([BUNDLE, small]);
  writeFileSync(join(tree.root, dirname(small), "sources.txt"), "core/deep/part.ts");
  assert.equal(tree.program("query", "x", "a.log"), small);
  assert.equal(tree.program("query", "{}", "--store-config=loki.yaml"), BUNDLE);
  writeFileSync(join(tree.root, "core/deep/part.ts"), "");
  assert.equal(tree.program("query", "x", "a.log"), SOURCES);
});

test("a changed test makes no bundle stale", () => {
  using tree = given([BUNDLE, "core/deep/part.test.ts"]);
  assert.equal(tree.program(), BUNDLE);
});

for (const changed of ["core/deep/part.ts", "adapters/disk.ts", SOURCES, "package-lock.json"])
  test(`a bundle is stale once ${changed} has changed`, () => {
    using tree = given([BUNDLE, changed]);
    assert.equal(tree.program(), SOURCES);
  });

test("a bundle is stale once a source has gone", () => {
  using tree = given([BUNDLE]);
  rmSync(join(tree.root, "core/deep/part.ts"));
  assert.equal(tree.program(), SOURCES);
});

test("the service and the image start the engine as the launcher does, and Bun knows all of it", () => {
  for (const file of ["debian/lokits.service", "container/Dockerfile"]) {
    const text = readFileSync(join(here, "../scripts/package", file), "utf8");
    const lines = text.matchAll(/^(?:Environment=|ENV )(\w+)=(.*)$/gm);
    assert.deepEqual(
      Array.from(lines, (line) => line.slice(1)),
      Object.entries(SERVER_ENGINE),
    );
  }
  const env = { ...SERVER_ENGINE, BUN_JSC_dumpOptions: "1" };
  const { stderr, status } = spawnSync(bun(), ["-e", "1"], { env, encoding: "utf8" });
  assert.equal(status, 0);
  assert.match(stderr, /heapGrowthMaxIncrease=0\.4/);
});

test("one look at a heap that has just been collected does not make a server idle", () => {
  const idleMs = 1000 * Number.parseInt(SERVER_ENGINE["BUN_IDLE_GC_SECONDS"] ?? "10", 10);
  assert.ok(idleMs > 2 * Number(SERVER_ENGINE["BUN_GC_TIMER_INTERVAL"]));
});

test("the launcher hands on arguments, output and exit code", () => {
  const launch = join(here, "launch.mjs");
  const said = execFileSync("node", [launch, "--version"], { encoding: "utf8" });
  assert.match(said, /^lokits, version \d/);
  assert.throws(
    () => execFileSync("node", [launch, "nope"], { stdio: "pipe" }),
    (error: { status?: number }) => error.status === 2,
  );
});

/** A tree of sources, then these files written over them, each a moment later than what came before. */
function given(later: readonly string[]) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "lokits-launch-")));
  const write = (name: string) => {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), name);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  };
  for (const name of [SOURCES, "core/deep/part.ts", "core/deep/part.test.ts", "adapters/disk.ts"])
    write(name);
  write("package-lock.json");
  mkdirSync(join(root, dirname(BUNDLE)), { recursive: true });
  copyFileSync(join(here, "program.mjs"), join(root, "cmd/program.mjs"));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  for (const name of later) write(name);
  const ask = `import(${JSON.stringify(join(root, "cmd/program.mjs"))}).then((m) => console.log(m.program(process.argv.slice(1))))`;
  return {
    root,
    program: (...args: string[]) => {
      const said = execFileSync("node", ["-e", ask, "--", ...args], { encoding: "utf8" }).trim();
      return said.slice(root.length + 1);
    },
    [Symbol.dispose]: () => rmSync(root, { recursive: true }),
  };
}
