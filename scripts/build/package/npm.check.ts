/**
 * Tests each way of installing with npm, on the oldest supported Node version. Run it with `npm run
 * test:packages`; it needs an npm registry. Tests that clone the repository see only committed
 * changes.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { testedRuntime } from "../../../cmd/testing/process.ts";
import manifest from "../../../package.json" with { type: "json" };
import { npmPack, ROOT, runTool, StagingDir } from "./files.ts";
import {
  asNobody,
  createDataFolder,
  listFiles,
  runSmokeTest,
  WITHOUT_ROOT as skip,
} from "./smoke-test.ts";

/** The reason to skip the tests that clone the repository, or false if they can run. */
const withoutGit = skip || (!existsSync(join(ROOT, ".git")) && "this is no clone");
const NPM = ["npm", "--no-audit", "--no-fund", "--prefer-offline", "--no-update-notifier"];
const MAX_INSTALLED_MB = 220;
const MAX_INSTALLED_TARBALL_MB = 150;

const oldestNodeDir = new StagingDir();
const OLDEST_NODE_BIN = join(oldestNodeDir.path, "node_modules/.bin");
before(() => {
  // Install the oldest supported Node and the npm version that shipped with it. The slice removes
  // the `>=` from the version range.
  const names = [`node-linux-${process.arch}@${manifest.engines.node.slice(2)}.0.0`, "npm@11.12.1"];
  if (!skip) runTool([...NPM, "install", "--prefix", oldestNodeDir.path, ...names]);
});
after(() => oldestNodeDir[Symbol.dispose]());

test("a clone installs within the size limit, and both the clone and its packed tarball pass the smoke test", {
  skip: withoutGit,
}, async () => {
  using stage = new StagingDir();
  const clone = join(stage.path, "clone");
  runTool(["git", "clone", "--quiet", ROOT, clone]);
  const install = [
    "env",
    `PATH=${OLDEST_NODE_BIN}:${process.env["PATH"]}`,
    ...NPM,
    "ci",
    "--omit=dev",
  ];
  runTool([...install, "--engine-strict"], clone);
  const sizeMb = measureMb(clone, "node_modules", "dist");
  console.log(`npm ci --omit=dev installs ${sizeMb} MB`);
  assert.ok(sizeMb <= MAX_INSTALLED_MB, `${sizeMb} MB`);
  await runSmokeTest({
    lokits: [...asNobody(OLDEST_NODE_BIN), "node", join(clone, "cmd/launch.mjs")],
    cwd: createDataFolder(stage),
  });
  await checkInstallation(join(clone, npmPack([], clone)), checkTarballSize);
  assert.equal(runTool(["git", "diff", "package.json"], clone), "");
});

test("an installation from a git URL passes the smoke test", { skip: withoutGit }, async () => {
  using stage = new StagingDir();
  runTool(["git", "clone", "--quiet", "--bare", ROOT, stage.path]);
  await checkInstallation(`git+file://${stage.path}`);
});

for (const runtime of ["node", "deno"]) {
  test(`the sources pass the smoke test on ${runtime}`, async () => {
    using stage = new StagingDir();
    await runSmokeTest({
      lokits: [...testedRuntime(runtime), join(ROOT, "cmd/lokits.ts")],
      cwd: stage.path,
    });
  });
}

const LIBRARY_TEST_PROGRAM = `
import * as lokits from "lokits";
import worker from "lokits/worker";

console.log([...Object.keys(lokits).sort(), typeof worker.fetch, typeof worker.scheduled].join(" "));
for (const logs of [await lokits.openBucket("lokits-demo"), lokits.openFiles("*.tgz", { labels: { app: "payments" } })])
  for await (const { line } of logs.lines('{app="payments"} |= "has expired"', { limit: 1 })) console.log(line);
`;

test("the npm package depends only on Bun, passes the smoke test, and is a typed library on every runtime", {
  skip,
}, async () => {
  using out = new StagingDir();
  const file = runTool([
    process.execPath,
    "scripts/build/package.ts",
    "npm",
    "--out",
    out.path,
  ]).trim();
  await checkInstallation(file, (project) => {
    const { path } = project;
    checkTarballSize(project);
    // These features load their libraries from the portable bundle.
    const binary = `LOKITS_BINARY=${join(path, "node_modules/lokits/dist/bundle/lokits.js")}`;
    const tests = ["./cmd/cli/mcp/mcp.test.ts", "./cmd/e2e/tracing.test.ts"];
    runTool(["env", binary, process.execPath, "test", "--timeout=120000", ...tests]);
    // The test program reads one line from the demo bucket and one from an archived log file.
    runTool(["npx", "--no", "--offline", "lokits", "demo"], path);
    project.write("app.log", "fine\nthe key has expired\n");
    runTool(["tar", "-czf", "logs.tgz", "app.log"], path);
    project.write("program.mjs", LIBRARY_TEST_PROGRAM);
    const runtimes = [
      [join(OLDEST_NODE_BIN, "node")],
      ...["node", "deno", "bun"].map((name) => testedRuntime(name)),
    ];
    for (const runtime of runtimes) {
      assert.deepEqual(
        runTool([...runtime, "program.mjs"], path)
          .trim()
          .split("\n"),
        [
          "openBucket openFiles openServer function function",
          '{"level":"warn","msg":"the certificate of pay.example has expired"}',
          "the key has expired",
        ],
      );
    }
    // The type declarations must accept the program, and reject a number in place of a URL.
    project.write(
      "typed.mts",
      `${LIBRARY_TEST_PROGRAM}// @ts-expect-error\nlokits.openServer(3100);\n`,
    );
    runTool(
      [
        join(ROOT, "node_modules/.bin/tsc"),
        "--noEmit",
        "--strict",
        "--module",
        "nodenext",
        "typed.mts",
      ],
      path,
    );
  });
});

/**
 * Installs as root in an empty project, runs as the user `nobody`, and checks that uninstalling is
 * clean.
 */
async function checkInstallation(
  source: string,
  extraChecks?: (project: StagingDir) => void,
): Promise<void> {
  using project = new StagingDir();
  const modules = join(project.path, "node_modules");
  project.write("package.json", "{}");
  runTool([...NPM, "install", "--no-package-lock", source], project.path);
  const cwd = createDataFolder(project);
  // lokits must ignore Bun settings in its working directory.
  project.write("data/bunfig.toml", 'preload = ["./absent.js"]\n');
  project.write("data/.env", "LOKITS_TARGET=absent\n");
  await runSmokeTest({ lokits: [...asNobody(OLDEST_NODE_BIN), join(modules, ".bin/lokits")], cwd });
  extraChecks?.(project);
  runTool([...NPM, "uninstall", "lokits"], project.path);
  assert.deepEqual(
    listFiles(modules).filter((name) => name !== ".package-lock.json"),
    [],
  );
  assert.ok(listFiles(join(cwd, "lokits-data")).length > 0);
}

function checkTarballSize({ path }: StagingDir): void {
  const names = readdirSync(join(path, "node_modules")).filter((name) => !name.startsWith("."));
  assert.deepEqual(names.sort(), ["@oven", "bun", "lokits"]);
  const sizeMb = measureMb(path, "node_modules");
  console.log(`the tarball installs ${sizeMb} MB`);
  assert.ok(sizeMb <= MAX_INSTALLED_TARBALL_MB, `${sizeMb} MB`);
}

/** Measures file sizes rather than disk blocks, which vary between file systems. */
function measureMb(cwd: string, ...folders: string[]): number {
  const [, bytes] = /(\d+)\ttotal/.exec(runTool(["du", "-sbc", ...folders], cwd))!;
  return Math.ceil(Number(bytes) / 1e6);
}
