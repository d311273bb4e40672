/** The smoke test for an installed package, run as a user who can write only to the data folder. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import { eventually } from "../../../cmd/testing/external-programs.ts";
import { pushLines } from "../../../cmd/testing/process.ts";
import { freePort } from "../../integration/free-port.ts";
import { runTool, type StagingDir } from "./files.ts";

/** The reason to skip tests that must switch users, or false if they can run. */
export const WITHOUT_ROOT =
  process.platform === "linux" && process.getuid?.() === 0
    ? false
    : "only root on Linux can become another user";

/**
 * Returns a command prefix that runs as the user `nobody`, with no home and a clean environment.
 */
export function asNobody(path = "/usr/bin:/bin"): string[] {
  return [
    "setpriv",
    "--reuid=65534",
    "--regid=65534",
    "--clear-groups",
    "env",
    "-i",
    `PATH=${path}`,
    "HOME=/nonexistent",
  ];
}

/** A new folder that everybody may write to. */
export function createDataFolder(stage: StagingDir, name = "data"): string {
  const path = join(stage.path, name);
  mkdirSync(path, { recursive: true });
  chmodSync(path, 0o777);
  return path;
}

export function listFiles(folder: string): string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => !entry.isDirectory())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)))
    .sort();
}

/** The command lines that run an installed lokits, and their working directory. */
export interface Installation {
  readonly lokits: readonly string[];
  /** `serve` and `health` default to `lokits serve` and `lokits serve -health`. */
  readonly serve?: readonly string[];
  readonly health?: readonly string[];
  readonly cwd: string;
}

/**
 * Starts the server, pushes a line, loads the web UI, shuts down cleanly, and finds the line after
 * a restart.
 */
export async function runSmokeTest(installation: Installation): Promise<void> {
  const {
    lokits,
    cwd,
    serve = [...lokits, "serve"],
    health = [...lokits, "serve", "-health"],
  } = installation;
  await withServer(serve, cwd, async (url) => {
    assert.equal(
      runTool([...health, `-server.http-listen-port=${new URL(url).port}`], cwd),
      "lokits is healthy\n",
    );
    await pushLines(url, { app: "shop" }, [[BigInt(Date.now()) * 1_000_000n, "it works"]]);
    const page = await (await fetch(url, { headers: { accept: "text/html" } })).text();
    const [script] = /page\/main-\w+\.js/.exec(page) ?? assert.fail(page);
    assert.match(await (await fetch(`${url}/${script}`)).text(), /function/);
  });
  await withServer(serve, cwd, async (url) => {
    assert.equal(
      runTool([...lokits, "query", '{app="shop"}', "--addr", url, "-o", "raw"], cwd),
      "it works\n",
    );
  });
}

async function withServer(
  [name, ...args]: readonly string[],
  cwd: string,
  use: (url: string) => Promise<void>,
): Promise<void> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const child = spawn(name!, [...args, `-server.http-listen-port=${port}`], {
    cwd,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (piece) => (log += piece));
  const exited = once(child, "close");
  try {
    // Wait up to two minutes (600 retries) for the server to start or exit.
    await eventually(
      async () => assert.ok(log.includes("lokits started") || child.exitCode !== null, log),
      600,
    );
    assert.equal(child.exitCode, null, log);
    await eventually(async () =>
      assert.equal(await (await fetch(`${url}/ready`)).text(), "ready\n"),
    );
    await use(url);
  } finally {
    child.kill();
    await exited;
  }
  assert.equal(child.exitCode, 0, log);
  assert.doesNotMatch(log, /level=error/);
}
