/**
 * Tests graceful shutdown when signals are duplicated by parent processes, or reach only a parent.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const LAUNCHER = resolve(import.meta.dirname, "../launch.mjs");
const now = () => BigInt(Date.now()) * 1_000_000n;

interface NpmServer {
  readonly npm: ChildProcess;
  readonly url: string;
  readonly log: () => string;
  /** Resolves when all of npm's descendants have exited, since each holds the log pipe open. */
  readonly ended: Promise<number | null>;
}

/** Runs `npm start` in its own process group, as a terminal does. */
async function npmStart(cwd: string, flags: string): Promise<NpmServer> {
  const start = `node ${LAUNCHER} serve -server.http-listen-port=0 ${flags}`;
  await writeFile(join(cwd, "package.json"), JSON.stringify({ scripts: { start } }));
  const npm = spawn("npm", ["start"], { cwd, detached: true, stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  npm.stderr.on("data", (bytes: Buffer) => (log += bytes.toString()));
  const ended = new Promise<number | null>((done) => npm.once("close", done));
  const url = () => /msg="lokits started" url=(\S+)/.exec(log)?.[1];
  await until("the server has started", () => url() !== undefined || npm.exitCode !== null);
  return { npm, url: url() ?? assert.fail(log), log: () => log, ended };
}

test("Ctrl-C stops a server behind npm gracefully although it arrives several times", async () => {
  await inFolder(async (cwd) => {
    const { npm, url, log, ended } = await npmStart(
      cwd,
      "-ingester.wal-enabled=false -shutdown-delay=1s",
    );
    await pushLines(url, { app: "a" }, [[now(), "only in memory"]]);
    await Bun.sleep(500); // An idle server receives each signal separately.
    // A negative PID signals the whole process group.
    process.kill(-npm.pid!, "SIGINT");
    await ended;
    assert.match(log(), /msg="lokits stopped"/);
    const store = `file://${join(cwd, "lokits-data/chunks")}`;
    const { stdout } = await lokits(["query", '{app="a"}', "--store", store, "-o", "raw"]);
    assert.equal(stdout, "only in memory\n");
  });
});

/** Returns the PIDs of npm, its shell, the launcher and the server. */
function listProcessChain(rootPid: number): number[] {
  const child = readdirSync("/proc").find((pid) => {
    if (!/^\d+$/.test(pid) || !existsSync(`/proc/${pid}/stat`)) return false;
    // The file starts with "PID (command) state parentPID".
    const parentPid = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ")[1];
    return parentPid === String(rootPid);
  });
  return child === undefined ? [rootPid] : [rootPid, ...listProcessChain(Number(child))];
}

for (const [target, indexInChain, signal] of [
  ["npm", 0, "SIGTERM"],
  ["npm", 0, "SIGKILL"],
  ["npm's shell", 1, "SIGKILL"],
  ["the launcher", -2, "SIGKILL"],
] as const) {
  test(`sending ${signal} only to ${target} stops the server and releases its port and data directory`, {
    skip: !existsSync("/proc/self/stat") && "the system has no /proc",
  }, async () => {
    await inFolder(async (cwd) => {
      const { npm, url, log, ended } = await npmStart(cwd, "");
      await pushLines(url, { app: "a" }, [[now(), "kept"]]);
      process.kill(listProcessChain(npm.pid!).at(indexInChain)!, signal);
      await ended;
      assert.match(log(), /msg="lokits stopped"/);
      const next = await startServer([`-server.http-listen-port=${new URL(url).port}`], { cwd });
      const query = ["query", '{app="a"}', "--addr", next.url, "-o", "raw"];
      assert.equal((await lokits(query)).stdout, "kept\n");
      await next.stop();
    });
  });
}

test("signals within a second count as one, and a later signal exits immediately", async () => {
  await inFolder(async (cwd) => {
    const graceful = await startServer([], { cwd });
    graceful.child.kill("SIGINT");
    assert.equal(await graceful.stop("SIGTERM"), 0);
    assert.match(graceful.log(), /msg="lokits stopped"/);

    const slow = await startServer(["-shutdown-delay=10m"], { cwd });
    const signalTimer = setInterval(() => slow.child.kill("SIGTERM"), 300);
    // 143 is 128 plus the number of SIGTERM.
    assert.equal(await slow.stop("SIGTERM"), 143);
    clearInterval(signalTimer);
    assert.match(slow.log(), /msg=stopping/);
    assert.doesNotMatch(slow.log(), /msg="lokits stopped"/);
  });
});

test("a server stops gracefully after its log pipe is closed", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer(["-ingester.wal-enabled=false"], { cwd });
    server.child.stderr!.destroy();
    await pushLines(server.url, { app: "a" }, [[now(), "only in memory"]]);
    assert.equal(await server.stop(), 0);
    const store = `file://${join(cwd, "lokits-data/chunks")}`;
    const { stdout } = await lokits(["query", '{app="a"}', "--store", store, "-o", "raw"]);
    assert.equal(stdout, "only in memory\n");
  });
});

/**
 * Runs a command through the launcher, and sends SIGINT to its process group as soon as `isRunning`
 * reports that the command is under way.
 */
async function runAndInterrupt(
  args: readonly string[],
  { stdin = "", isRunning }: { stdin?: string; isRunning: () => boolean },
): Promise<{ code: number | null; stderr: string }> {
  const child = spawn("node", [LAUNCHER, ...args], { detached: true, stdio: "pipe" });
  let stderr = "";
  child.stderr.on("data", (bytes: Buffer) => (stderr += bytes.toString()));
  const ended = new Promise<number | null>((done) => child.once("close", done));
  child.stdin.on("error", () => {}); // The child may exit before reading all input.
  child.stdin.write(stdin);
  await until("the command is running", isRunning);
  process.kill(-child.pid!, "SIGINT");
  return { code: await ended, stderr };
}

test("on Ctrl-C, ingest sends the complete lines it has read and drops a partial line", async () => {
  const lines = Array.from({ length: 30_000 }, (_, index) => `line ${index} ${"x".repeat(60)}`);
  const received: string[] = [];
  const loki = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => {
      const { streams } = (await request.json()) as { streams: { values: [string, string][] }[] };
      received.push(...streams.flatMap(({ values }) => values.map(([, line]) => line)));
      return new Response(null, { status: 204 });
    },
  });
  const args = ["ingest", "--label", "app=a", "--addr", `http://127.0.0.1:${loki.port}`];
  const stdin = `${lines.join("\n")}\nhalf a li`;
  const { code, stderr } = await runAndInterrupt(args, {
    stdin,
    isRunning: () => received.length > 0,
  });
  assert.equal(code, 130, stderr);
  assert.match(stderr, new RegExp(`^interrupted: ${received.length} lines ingested$`, "m"));
  assert.deepEqual(received, lines.slice(0, received.length));
  await loki.stop(true);
});

const ONE_TABLE = `<ListBucketResult><IsTruncated>false</IsTruncated>
<CommonPrefixes><Prefix>index/index_20000/</Prefix></CommonPrefixes></ListBucketResult>`;

test("Ctrl-C stops compact although its store hangs", async () => {
  let requests = 0;
  const hangingStore = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    // The first request checks that the bucket exists.
    fetch: () => (requests++ === 0 ? new Response(ONE_TABLE) : new Promise<Response>(() => {})),
  });
  process.env["AWS_ACCESS_KEY_ID"] = process.env["AWS_SECRET_ACCESS_KEY"] = "x";
  const store = `s3://logs?endpoint=http://127.0.0.1:${hangingStore.port}&region=us-east-1`;
  const isRunning = () => requests > 1;
  const { code, stderr } = await runAndInterrupt(["compact", "--store", store], { isRunning });
  assert.equal(code, 130, stderr);
  assert.match(stderr, /lokits compact: interrupted/);
  await hangingStore.stop(true);
});
