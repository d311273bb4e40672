/** Tests that the threads of the bundled program run their own small bundles. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { maxPoolThreads } from "../../cmd/platform/thread-support.ts";
import { program } from "../../cmd/testing/process.ts";
import { writeHelpBundle, writeProgramBundle } from "./bundles.ts";
import { StagingDir } from "./package/files.ts";

const THREADS = ["thread", "background-thread"];
/** Enough text for both kinds of work to leave the main thread. */
const LINES = 200_000;

const stage = new StagingDir();
const pathOf = (name: string) => join(stage.path, name);

before(async () => {
  await writeProgramBundle(stage.path);
  // Wrap each thread's bundle in a script that leaves a trace.
  for (const name of THREADS) {
    renameSync(pathOf(`${name}.js`), pathOf(`${name}.real.js`));
    const trace = `require("node:fs").writeFileSync("${name}.ran", "");`;
    stage.write(`${name}.js`, `${trace} require("./${name}.real.js");`);
  }
  const lines = Array.from({ length: LINES }, (_, n) => `level=info n=${n} shard=${n % 4}\n`);
  stage.write("app.log", lines.join(""));
  lokits("ingest", "--label", "app=a", "--store", "store", "app.log");
});
after(() => stage[Symbol.dispose]());

test("a thread's bundle is a fraction of the program's, since each thread holds a copy", () => {
  const programBytes = statSync(pathOf("lokits.js")).size;
  for (const name of THREADS)
    assert.ok(statSync(pathOf(`${name}.real.js`)).size < programBytes / 4, name);
});

test("query threads run their own bundle", { skip: maxPoolThreads() === 1 && "one core" }, () => {
  // No index answers a regexp parser, so the text is scanned.
  const query = 'sum(count_over_time({app="a"} | regexp "d=(?P<s>.)" | s > 2 [1h]))';
  const now = new Date(Date.now() + 60_000).toISOString();
  const output = lokits("query", query, "--store", "store", "--now", now, "-o", "jsonl");
  assert.equal(JSON.parse(output).value[1], `${LINES / 4}`);
  assert.ok(existsSync(pathOf("thread.ran")));
});

test("segments are built by a thread that runs its own bundle", () => {
  assert.ok(existsSync(pathOf("background-thread.ran")));
  const found = lokits("query", '{app="a"} |= "n=123456 "', "--store", "store", "-o", "raw");
  assert.equal(found, "level=info n=123456 shard=0\n");
});

test("the help bundle holds no command, and prints the same help as the sources", async () => {
  await writeHelpBundle(pathOf("help"));
  const bundle = pathOf("help/lokits.js");
  assert.ok(statSync(bundle).size < statSync(pathOf("lokits.js")).size / 20);
  const [runtime, ...sources] = program();
  for (const args of [["help", "--long"], ["rules", "sync", "-h"], ["--version"]])
    assert.equal(
      execFileSync(process.execPath, [bundle, ...args], { encoding: "utf8" }),
      execFileSync(runtime!, [...sources, ...args], { encoding: "utf8" }),
    );
});

function lokits(...args: string[]): string {
  return execFileSync(process.execPath, [pathOf("lokits.js"), ...args], {
    cwd: stage.path,
    env: { ...process.env, LOKITS_THREAD_START_BYTES: "0" },
    encoding: "utf8",
    stdio: "pipe",
  });
}
