/**
 * Tests the admin routes of a single process: rings, services, build information and flush on
 * shutdown.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../testing/process.ts";

const nowNs = () => BigInt(Date.now()) * 1_000_000n;

/** Defines a test that starts a server with `args` in a temporary folder and runs `check` on it. */
async function testWithServer(
  name: string,
  args: readonly string[],
  check: (server: RunningServer, cwd: string) => Promise<void>,
): Promise<void> {
  test(name, () =>
    inFolder(async (cwd) => {
      const server = await startServer(args, { cwd });
      await check(server, cwd);
      await server.stop();
    }),
  );
}

async function get({ url }: RunningServer, path: string, accept = "*/*") {
  const response = await fetch(url + path, { headers: { Accept: accept } });
  return { status: response.status, text: await response.text() };
}

/** Returns the members of the ring at `path`. The page's JSON calls them `shards`. */
async function fetchMembers(server: RunningServer, path: string) {
  return JSON.parse((await get(server, path, "application/json")).text).shards;
}

testWithServer("a single process is the only member of its rings", [], async (server) => {
  const [member, ...others] = await fetchMembers(server, "/ring");
  assert.deepEqual(others, []);
  assert.deepEqual([member.id, member.state, member.zone], [hostname(), "ACTIVE", ""]);
  // The default gRPC port is 9095, and an ingester has 128 tokens by default.
  assert.match(member.address, /^[\d.]+:9095$/);
  assert.equal(new Set(member.tokens).size, 128);
  assert.ok(member.tokens.every((token: number) => token >= 0 && token < 2 ** 32));
  for (const path of ["/distributor/ring", "/compactor/ring", "/scheduler/ring"]) {
    const [self] = await fetchMembers(server, path);
    assert.deepEqual([self.id, self.state, self.tokens.length], [hostname(), "ACTIVE", 1], path);
  }
  for (const path of ["/indexgateway/ring", "/ruler/ring"])
    assert.equal((await get(server, path)).status, 404, path);

  // The ring page cannot forget a live member.
  const page = (await get(server, "/ring")).text;
  assert.match(page, new RegExp(`<td>${hostname()}</td>.*<td>128</td><td>100\\.0%</td>`));
  assert.doesNotMatch(page, /<button/);
  const body = new URLSearchParams({ forget: hostname() });
  const request = { method: "POST", body, redirect: "manual" } as const;
  assert.equal((await fetch(`${server.url}/ring`, request)).status, 302);
  assert.equal((await fetchMembers(server, "/ring")).length, 1);
});

testWithServer(
  "the ring pages show the configured instance ID, address, zone and token count",
  [
    "-ingester.lifecycler.ID=me",
    "-ingester.lifecycler.addr=10.1.2.3",
    "-ingester.num-tokens=4",
    "-pattern-ingester.enabled",
    "-ingester.availability-zone=z",
    "-ingester.lifecycler.port=7",
    "-index-gateway.mode=ring",
    "-distributor.ingestion-rate-limit-strategy=local",
  ],
  async (server) => {
    const [{ id, address, zone, tokens }] = await fetchMembers(server, "/ring");
    assert.deepEqual([id, address, zone, tokens.length], ["me", "10.1.2.3:7", "z", 4]);
    assert.match(
      (await get(server, "/distributor/ring")).text,
      /Not running with Global Rating Limit - ring not being used by the Distributor\./,
    );
    assert.match((await get(server, "/pattern/ring")).text, /no ring of pattern ingesters/);
    assert.equal((await get(server, "/indexgateway/ring")).status, 200);
  },
);

testWithServer(
  "/services and the build information use Loki's names and formats",
  ["-pattern-ingester.enabled"],
  async (server) => {
    const names = [
      "server",
      "store",
      "pattern-ingester",
      "ingester",
      "distributor",
      "querier",
      "query-frontend",
      "compactor",
      "ruler",
      "runtime-config",
    ];
    const { text } = await get(server, "/services");
    assert.equal(text, names.map((name) => `${name} => Running\n`).join(""));

    const build = JSON.parse((await get(server, "/loki/api/v1/status/buildinfo")).text);
    assert.equal(build.version, "2.9.1");
    assert.match(build.revision, /^lokits-\d+\.\d+\.\d+$/);
    assert.match(build.goVersion, /^bun\d/);
    const line =
      (await get(server, "/metrics")).text.match(/^loki_build_info\{.*\} 1$/m)?.[0] ?? "";
    for (const label of [`version="2.9.1"`, `revision="${build.revision}"`, `goversion="bun`])
      assert.ok(line.includes(label), line);
  },
);

/** A POST to this route writes the shutdown marker, a file that makes the next shutdown flush. */
const PREPARE_SHUTDOWN_PATH = "/ingester/prepare_shutdown";

test("prepare_shutdown survives a kill, flushes at the next stop and is then cleared", async () => {
  await inFolder(async (cwd) => {
    const marker = join(cwd, "marker/shutdown-requested.txt");
    const args = ["-ingester.shutdown-marker-path=marker", "-ingester.flush-on-shutdown=false"];
    const first = await startServer(args, { cwd });
    const send = async (method: string) =>
      (await fetch(first.url + PREPARE_SHUTDOWN_PATH, { method })).status;
    assert.deepEqual(await get(first, PREPARE_SHUTDOWN_PATH), { status: 200, text: "unset" });
    assert.equal(await send("POST"), 204);
    assert.deepEqual(await get(first, PREPARE_SHUTDOWN_PATH), { status: 200, text: "set" });
    assert.equal(await send("DELETE"), 204);
    assert.equal(existsSync(marker), false);
    // Deleting a marker that does not exist succeeds too.
    assert.equal(await send("DELETE"), 204);
    assert.equal(await send("POST"), 204);
    await pushLines(first.url, { app: "a" }, [[nowNs(), "kept"]]);
    await first.stop("SIGKILL");
    assert.ok(existsSync(marker));

    const second = await startServer(args, { cwd });
    assert.equal((await get(second, PREPARE_SHUTDOWN_PATH)).text, "set");
    assert.match((await get(second, "/metrics")).text, /^loki_ingester_shutdown_marker 1$/m);
    assert.equal(await second.stop(), 0);
    assert.equal(existsSync(marker), false);
    // The bucket is read without a server, so the line is found only if it was flushed.
    const store = ["--store", `file://${cwd}/lokits-data/chunks`];
    const found = await lokits(["query", '{app="a"}', ...store, "-o", "raw"]);
    assert.equal(found.stdout, "kept\n", found.stderr);
  });
});

test("the shutdown marker survives flush=false and is removed by flush=true", async () => {
  await inFolder(async (cwd) => {
    const marker = join(cwd, "lokits-data/shutdown-requested.txt");
    const removesMarker = async (flush: boolean) => {
      const server = await startServer([], { cwd });
      await fetch(server.url + PREPARE_SHUTDOWN_PATH, { method: "POST" });
      const path = `/ingester/shutdown?terminate=false&flush=${flush}`;
      assert.equal((await fetch(server.url + path, { method: "POST" })).status, 204);
      assert.equal(await server.stop(), 0);
      return !existsSync(marker);
    };
    assert.equal(await removesMarker(false), false);
    assert.equal(await removesMarker(true), true);
  });
});

test("with flush_on_shutdown off and no shutdown marker, lines stay in the WAL", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer(["-ingester.flush-on-shutdown=false"], { cwd });
    await pushLines(server.url, { app: "a" }, [[nowNs(), "kept"]]);
    assert.equal((await get(server, PREPARE_SHUTDOWN_PATH)).text, "unset");
    assert.equal(await server.stop(), 0);
    // A flush would have created this directory for the default tenant, "fake".
    assert.equal(existsSync(join(cwd, "lokits-data/chunks/fake")), false);
  });
});

test("-list-targets prints each target with its modules and does not start the server", async () => {
  await inFolder(async (cwd) => {
    const { code, stdout } = await lokits(["serve", "-list-targets"], { cwd });
    assert.equal(code, 0);
    assert.match(stdout, /^all\n {2}distributor\n {2}ingester\n {2}querier\n/);
    // `(?! )` checks that no further indented module follows.
    assert.match(stdout, /^write\n {2}distributor\n {2}ingester\n(?! )/m);
    assert.match(stdout, /^index-gateway\n(?! )/m);
    assert.equal(existsSync(join(cwd, "lokits-data")), false);
  });
});
