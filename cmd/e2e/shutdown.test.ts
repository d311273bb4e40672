/** Tests graceful shutdown: readiness, open tails, logging and durability. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFile, cp, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { FORMAT_GUARD, parseSegmentNames } from "../../core/storage/wal/layout.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const nowNs = () => BigInt(Date.now()) * 1_000_000n;

test("after SIGTERM, /ready fails while pushes are still served during shutdown_delay", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer(["-shutdown-delay=2s"], { cwd });
    const ready = async () => {
      const response = await fetch(`${server.url}/ready`);
      return [response.status, await response.text()];
    };
    assert.deepEqual(await ready(), [200, "ready\n"]);
    const exited = server.stop();
    while ((await ready())[0] === 200) await Bun.sleep(10);
    assert.deepEqual(await ready(), [503, "Application is stopping\n"]);
    await pushLines(server.url, { app: "a" }, [[nowNs(), "still taken"]]);
    assert.equal(await exited, 0);
    assert.match(server.log(), /msg="lokits stopped"/);
  });
});

test("a stop flushes, so that the store has every line without the WAL", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    await pushLines(server.url, { app: "a" }, [[nowNs(), "kept"]]);
    assert.equal(await server.stop(), 0);
    assert.match(server.log(), /msg="flushing before the stop" chunks_left=1/);
    await rm(join(cwd, "lokits-data/wal"), { recursive: true });
    const query = ["query", '{app="a"}', "--store", "lokits-data/chunks", "-o", "raw"];
    assert.equal((await lokits(query, { cwd })).stdout, "kept\n");
  });
});

test("a stop leaves the lines in the WAL if the store is in memory", async () => {
  await inFolder(async (cwd) => {
    const first = await startServer(["--store", "inmemory:"], { cwd });
    await pushLines(first.url, { app: "a" }, [[nowNs(), "kept"]]);
    assert.equal(await first.stop(), 0);
    const second = await startServer(["--store", "inmemory:"], { cwd });
    const query = ["query", '{app="a"}', "--addr", second.url, "-o", "raw"];
    assert.equal((await lokits(query).finally(() => second.stop())).stdout, "kept\n");
  });
});

test("a server that has stopped leaves no parts, which no delete request could reach, and no guard", async () => {
  await inFolder(async (cwd) => {
    const wal = join(cwd, "lokits-data/wal");
    const startNs = nowNs();
    const lines = Array.from({ length: 2000 }, (_, index): [bigint, string] => [
      startNs - BigInt(index),
      randomBytes(500).toString("hex"),
    ]);
    const listParts = () => readdir(join(wal, "parts")).catch(() => []);
    const first = await startServer(["-ingester.checkpoint-duration=100ms"], { cwd });
    await pushLines(first.url, { app: "a" }, lines);
    while ((await listParts()).length === 0) await Bun.sleep(20);
    await first.stop("SIGKILL");
    assert.ok((await readdir(wal)).includes(FORMAT_GUARD));

    const second = await startServer([], { cwd });
    assert.equal(await second.stop(), 0);
    assert.deepEqual(await listParts(), []);
    assert.ok(!(await readdir(wal)).includes(FORMAT_GUARD));

    const third = await startServer([], { cwd });
    const query = ["query", '{app="a"}', "--addr", third.url, "--limit", "5000", "-o", "raw"];
    assert.equal((await lokits(query)).stdout, lines.map(([, line]) => `${line}\n`).join(""));
    assert.equal(await third.stop(), 0);
  });
});

test("after a kill, wal-replay reads parts and log despite damage, and names the next step", async () => {
  await inFolder(async (cwd) => {
    const wal = join(cwd, "lokits-data/wal");
    const first = await startServer(["-ingester.checkpoint-duration=100ms"], { cwd });
    await pushLines(first.url, { app: "a" }, [[nowNs(), "in a part"]]);
    while ((await readdir(wal)).includes("00000000")) await Bun.sleep(20);
    await first.stop("SIGKILL");
    const second = await startServer([], { cwd });
    await pushLines(second.url, { app: "a" }, [[nowNs(), "in the log"]]);
    await second.stop("SIGKILL");
    const segment = parseSegmentNames(await readdir(wal)).at(-1)!.name;
    await appendFile(join(wal, segment), Uint8Array.of(1, 0, 100, 1, 2, 3, 4, 64));

    await cp(wal, join(cwd, "damaged"), { recursive: true });
    const checkpoint = (await readdir(wal)).sort().find((name) => name.startsWith("checkpoint."))!;
    await writeFile(join(cwd, "damaged", checkpoint, "00000000"), "no manifest");
    const printed = await lokits(["wal-replay", "damaged", "-o", "raw"], { cwd });
    assert.deepEqual([printed.code, printed.stdout], [1, "in a part\nin the log\n"]);

    const stored = await lokits(["wal-replay", wal, "--store", "lokits-data"], { cwd });
    assert.equal(stored.code, 0, stored.stderr);
    assert.match(stored.stderr, /torn.*\n2 lines stored.*\nto start Loki .* away or empty it/);
    await rm(wal, { recursive: true });
    const query = ["query", '{app="a"}', "--store", "lokits-data/chunks", "-o", "raw"];
    assert.equal((await lokits(query, { cwd })).stdout, "in the log\nin a part\n");
  });
});

test("shutdown closes open tails with code 1001", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    const url = server.url.replace("http", "ws");
    const socket = new WebSocket(`${url}/loki/api/v1/tail?query={app="a"}`);
    await new Promise((resolve) => {
      socket.onopen = resolve;
    });
    const closed = new Promise<CloseEvent>((resolve) => {
      socket.onclose = resolve;
    });
    assert.equal(await server.stop(), 0);
    assert.equal((await closed).code, 1001);
  });
});

test("the log is logfmt with Loki's keys, or JSON when the configuration says so", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    await server.stop();
    const line = server.log().match(/^level=.*stopping.*$/m)?.[0] ?? "";
    // The `caller` field names the source file, or the bundle when a build is tested.
    assert.match(
      line,
      /^level=info ts=\d{4}-\S+Z caller=(serve\.ts|lokits\.js):\d+ msg=stopping delay_ms=0$/,
    );

    const jsonServer = await startServer(["-log.format=json"], { cwd });
    await jsonServer.stop();
    const lines = jsonServer
      .log()
      .split("\n")
      .filter((text) => text.startsWith("{"));
    const entry = JSON.parse(lines.find((text) => text.includes('"stopping"'))!);
    assert.deepEqual(Object.keys(entry), ["level", "ts", "caller", "msg", "delay_ms"]);
  });
});

test("SIGHUP stops a server gracefully", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    assert.equal(await server.stop("SIGHUP"), 0);
    assert.match(server.log(), /msg="lokits stopped"/);
  });
});

test("a failed flush on shutdown is logged and loses nothing", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    await pushLines(server.url, { app: "a" }, [[nowNs(), "kept"]]);
    // Replace the chunk directory with a file, so that the flush fails.
    const chunks = join(cwd, "lokits-data/chunks");
    await rm(chunks, { recursive: true });
    await writeFile(chunks, "");
    assert.equal(await server.stop(), 1);
    assert.match(
      server.log(),
      /level=error .*msg="lokits stopped, but the shutdown was incomplete" .*ENOTDIR/,
    );
    await rm(chunks);
    const second = await startServer([], { cwd });
    const query = ["query", '{app="a"}', "--addr", second.url, "-o", "raw"];
    assert.equal((await lokits(query)).stdout, "kept\n");
    await second.stop();
  });
});
