/** Tests `--join` beyond the commands of the manual. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { loadConfig } from "../../core/config/load.ts";
import { freePorts } from "../../scripts/integration/free-port.ts";
import { findOwnAddress } from "../server/cluster/own-address.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

test("--join needs a secret and a shared store", () =>
  inFolder(async (cwd) => {
    const { code, stderr } = await lokits(["serve", "--join=127.0.0.1", "-verify-config"], { cwd });
    assert.equal(code, 2);
    assert.match(stderr, /needs --secret-file.*needs a --store/s);
  }));

test("a member's address is the one that its peers reach, and its own settings win", async () => {
  const external = Object.values(networkInterfaces())
    .flat()
    .find((nic) => nic?.family === "IPv4" && !nic.internal)?.address;
  const locate = async (...flags: string[]) => {
    const args = ["--store=bucket", "--secret-file=secret", ...flags];
    const readFile = async () => "common: {instance_addr: 127.0.0.9}";
    const { config } = await loadConfig({ args, readFile, env: {}, findOwnAddress });
    return [config.text("ruler.ring.instance_addr"), config.text("server.grpc_listen_address")];
  };
  const local = "--join=127.0.0.1, 127.0.0.2";
  assert.deepEqual(await locate(local, "--listen=127.0.0.2:1"), ["127.0.0.2", "127.0.0.2"]);
  assert.deepEqual(await locate(local, "-config.file=a"), ["127.0.0.9", ""]);
  if (external === undefined) return;
  assert.deepEqual(await locate(`--join=127.0.1.1,${external}`), [external, ""]);
});

test("doctor names how members differ, and a member does not start alone beside its peer", () =>
  inFolder(async (cwd) => {
    writeFileSync(join(cwd, "secret"), "0123456789abcdef0123456789abcdef");
    mkdirSync(join(cwd, "rules/fake"), { recursive: true });
    const rule = `{alert: Errors, expr: 'sum(rate({app="a"}[5m])) > 1'}`;
    writeFileSync(join(cwd, "rules/fake/a"), `groups: [{name: shop, rules: [${rule}]}]`);
    const period = `{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}`;
    writeFileSync(
      join(cwd, "other.yaml"),
      `{auth_enabled: false, schema_config: {configs: [${period}]},
        common: {instance_addr: 127.0.0.1, replication_factor: 2, storage: {filesystem: {chunks_directory: elsewhere, rules_directory: rules}}}}`,
    );
    const port = await freePorts(7);
    const start = (n: number, ...flags: string[]) =>
      startServer(
        [
          `--join=127.0.0.1:${port}`,
          `--join=127.0.0.1:${port + 1}`,
          "--secret-file=secret",
          `--data-dir=data-${n}`,
          `-memberlist.bind-port=${port + n}`,
          `-server.grpc-listen-port=${port + 2 + n}`,
          "-ingester.min-ready-duration=0s",
          ...flags,
        ],
        { cwd },
      );
    const servers = await Promise.all([
      start(0, "--store=bucket", "--retention=30d"),
      start(1, "-config.file=other.yaml"),
    ]);
    try {
      const doctor = () => lokits(["doctor", "--addr", servers[0].url]);
      await until("both members answer", async () =>
        /differ in store/.test((await doctor()).stdout),
      );
      const { code, stdout } = await doctor();
      assert.equal(code, 1);
      for (const text of [
        `replication_factor: 3 on 127.0.0.1:${port + 2}; 2 on`,
        "schema: 1970-01-01 .*; 2020-01-01",
        "retention: 30d .*; off",
        "rules: none .*; 1 group",
      ])
        assert.match(stdout, new RegExp(`^error .*the members differ in ${text}`, "m"));

      // Its heartbeat is still recent, so the ring takes it for active.
      const killed = await start(4, "--store=bucket", "--retention=30d");
      const third = `127.0.0.1:${port + 6}`;
      await until("the third member answers", async () =>
        (await doctor()).stdout.includes(` ${third}`),
      ).finally(() => killed.stop("SIGKILL"));
      assert.match(
        (await doctor()).stdout,
        new RegExp(`^error .*the member ${third} does not answer`, "m"),
      );

      await servers[0].stop();
      const startAlone = () => startServer(["--data-dir=data-0", "--store=bucket"], { cwd });
      await assert.rejects(startAlone(), /cluster that still runs at .*add --join/);
      await servers[1].stop("SIGKILL");
      await (await startAlone()).stop();
    } finally {
      await Promise.all(servers.map((server) => server.stop("SIGKILL")));
    }
  }));
