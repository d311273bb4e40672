/** Tests that a default server's rules follow its logs. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

function writeRules(cwd: string, threshold = 1): void {
  const rule = `{alert: Errors, expr: 'sum(rate({app="a"}[5m])) > ${threshold}', for: 1m, labels: {z: a, b: c}}`;
  mkdirSync(join(cwd, "data/rules/fake"), { recursive: true });
  writeFileSync(join(cwd, "data/rules/fake/team"), `groups: [{name: shop, rules: [${rule}]}]\n`);
}

/** Runs a server, and returns its rules and its log. */
async function serve(cwd: string, ...args: string[]) {
  const server = await startServer(args, { cwd });
  try {
    await pushLines(server.url, { app: "a" }, [[BigInt(Date.now()) * 1_000_000n, "line"]]);
    const rules = await (await fetch(`${server.url}/loki/api/v1/rules`)).text();
    return { rules, log: server.log() };
  } finally {
    await server.stop();
  }
}

test("a start on another store moves the rules there, where a new disk finds them", () =>
  inFolder(async (cwd) => {
    writeRules(cwd);
    assert.match((await serve(cwd, "--data-dir=data", "--store=bucket")).rules, /alert: Errors/);
    assert.match((await serve(cwd, "--data-dir=new", "--store=bucket")).rules, /alert: Errors/);
    writeRules(cwd, 2);
    await assert.rejects(serve(cwd, "--data-dir=data", "--store=bucket"), /two versions/);
    const explicit = "-ruler.storage.local.directory=data/rules";
    assert.match((await serve(cwd, "--data-dir=data", "--store=bucket", explicit)).rules, /> 2/);
  }));

test("migrate and backup carry the rules, and migrate is advised only before it", () =>
  inFolder(async (cwd) => {
    const compact = async (...args: string[]) => {
      const { code, stdout, stderr } = await lokits(["compact", ...args], { cwd });
      assert.equal(code, 0, stdout + stderr);
    };
    await serve(cwd, "--data-dir=data");
    const advice = /compact migrate --data-dir data --to STORE copies them/;
    const other = await startServer(["--data-dir=data", "--store=empty"], { cwd });
    await other.stop("SIGKILL");
    assert.match(other.log(), advice);
    const check = async (...args: string[]) => {
      const { stdout, stderr } = await lokits([...args, "--data-dir=data"], { cwd });
      return stdout + stderr;
    };
    assert.match(await check("doctor", "--store=empty"), advice);
    writeRules(cwd);

    await compact("backup", "--store=data/chunks", "--to=copy");
    await compact("backup", "--store=copy", "--to=restored/chunks");
    assert.match((await serve(cwd, "--data-dir=restored")).rules, /alert: Errors/);
    assert.ok(existsSync(join(cwd, "restored/rules/fake/team")));
    assert.ok(existsSync(join(cwd, "restored/begun.json")));

    await compact("migrate", "--data-dir=data", "--to=bucket");
    assert.match((await serve(cwd, "--data-dir=new", "--store=bucket")).rules, /alert: Errors/);
    const moved = await serve(cwd, "--data-dir=data", "--store=bucket");
    assert.match(moved.rules, /alert: Errors/);
    assert.doesNotMatch(moved.log, advice);
    assert.doesNotMatch(await check("doctor", "--store=bucket"), advice);
    assert.doesNotMatch(await check("serve", "-verify-config", "--store=bucket"), advice);
  }));

test("a file without rule storage does not start on a data directory that has rules", () =>
  inFolder(async (cwd) => {
    await serve(cwd, "--data-dir=data");
    writeRules(cwd);
    const period = `{from: 1970-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}`;
    writeFileSync(
      join(cwd, "loki.yaml"),
      `common: {path_prefix: data, replication_factor: 1, ring: {kvstore: {store: inmemory}}}
storage_config: {filesystem: {directory: data/chunks}}
schema_config: {configs: [${period}]}`,
    );
    await assert.rejects(serve(cwd, "-config.file=loki.yaml"), /would no longer be evaluated/);
  }));
