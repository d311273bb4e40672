/** Tests that other accounts have no access to the files that lokits writes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { sendPush, sendQuery } from "../testing/auth-server.ts";
import { flush, inFolder, lokits, startServer } from "../testing/process.ts";

const modeOf = (path: string) => statSync(path).mode & 0o777;
const listOpen = (folder: string) =>
  [
    folder,
    ...readdirSync(folder, { recursive: true }).map((name) => join(folder, `${name}`)),
  ].filter((path) => (modeOf(path) & 0o077) !== 0);

async function storeLine(cwd: string, ...args: string[]) {
  const server = await startServer(["--data-dir", "data", ...args], { cwd });
  try {
    await sendPush(server.url, "private");
    await flush(server.url, join(cwd, args[1] ?? "data/chunks"));
    assert.match((await sendQuery(server.url)).text, /private/);
  } finally {
    await server.stop();
  }
}

test("a server, an import and a backup create only private files", () =>
  inFolder(async (cwd) => {
    await storeLine(cwd);
    writeFileSync(join(cwd, "app.log"), `${new Date().toISOString()} private\n`);
    for (const args of [
      ["ingest", "app.log", "--store", "imported"],
      ["compact", "backup", "--store", "data/chunks", "--to", "backup"],
    ]) {
      const { code, stderr } = await lokits(args, { cwd });
      assert.equal(code, 0, stderr);
    }
    for (const name of ["data", "imported", "backup"])
      assert.deepEqual(listOpen(join(cwd, name)), []);
  }));

test("a start closes directories that are open to all, but not one shared with a group", () =>
  inFolder(async (cwd) => {
    await storeLine(cwd, "--store", "store");
    execFileSync("chmod", ["-R", "go+rX", "data", "store"], { cwd });
    await storeLine(cwd, "--store", "store");
    for (const name of ["data", "data/wal", "store"]) assert.equal(modeOf(join(cwd, name)), 0o700);
    chmodSync(join(cwd, "store"), 0o750);
    await storeLine(cwd, "--store", "store");
    assert.equal(modeOf(join(cwd, "store")), 0o750);
  }));

test("a data directory with other programs' files stays open, and the logs in it are closed", () =>
  inFolder(async (cwd) => {
    mkdirSync(join(cwd, "data/website"), { recursive: true });
    await storeLine(cwd);
    execFileSync("chmod", ["-R", "go+rX", "data"], { cwd });
    await storeLine(cwd);
    const modes = ["", "website", "wal", "chunks"].map((name) => modeOf(join(cwd, "data", name)));
    assert.deepEqual(modes, [0o755, 0o755, 0o700, 0o700]);
  }));
