/** The agent as users start it: its modes, its refusals, its pages. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../adapters/bun/testing/until.ts";
import { begin, lokits } from "../../testing/process.ts";
import { given, type World } from "./testing/given.ts";
import { configOf, type GivenConfig } from "./testing/running-agent.ts";

const STAGES = `pipeline_stages:
  - logfmt: {mapping: {at: , level: , id: , team: }}
  - timestamp: {source: at, format: RFC3339}
  - labels: {level: }
  - structured_metadata: {id: }
  - tenant: {source: team}`;

function flagOf({ folder, server }: World, more: Partial<GivenConfig> = {}): string {
  writeFileSync(join(folder, "promtail.yaml"), configOf({ folder, url: server.url, ...more }));
  return `-config.file=${folder}/promtail.yaml`;
}

test("-stdin needs no file, and fails when lines are refused", () =>
  given(async ({ server }) => {
    const args = [
      "ingest",
      "--stdin",
      "--client.url",
      server.url,
      "-client.external-labels=a=b,c=d",
    ];
    assert.equal((await lokits(args, { stdin: "l1\r\nl2" })).code, 0);
    assert.deepEqual(server.of(`{a="b", c="d", hostname="${hostname()}", job="stdin"}`), [
      "l1",
      "l2",
    ]);
    server.answer = () => new Response("who?", { status: 401 });
    const { code, stderr } = await lokits(args, { stdin: "l3\n" });
    assert.equal(code, 1);
    assert.match(stderr, /\(401\): who\?/);
  }));

test("-dry-run and -inspect print, and neither send nor write", () =>
  given(async (world) => {
    const flag = flagOf(world, { scrape: STAGES, client: "bearer_token: hush" });
    const stdin = "at=2020-01-02T03:04:05Z level=warn\n";
    const { stdout } = await lokits(["ingest", flag, "-stdin", "-dry-run", "-inspect"], { stdin });
    assert.match(stdout, /^Clients configured:\n-+\nurl: /);
    assert.doesNotMatch(stdout, /hush/);
    assert.equal(
      stdout.slice(stdout.indexOf("[inspect: labels")),
      `[inspect: labels stage]: \n{stages.Entry}.Entry.Labels:
\t-: {job="t"}
\t+: {job="t", level="warn"}
[inspect: structured_metadata stage]: none
[inspect: tenant stage]: none
2020-01-02T03:04:05+0000\t{job="t", level="warn"}\t${stdin}`,
    );
    assert.deepEqual([world.server.tries, readdirSync(world.folder)], [[], ["promtail.yaml"]]);
  }));

test("-once sends what is there and ends", () =>
  given(async (world) => {
    writeFileSync(world.log, "l1\nl2");
    const { code, stderr } = await lokits(["ingest", flagOf(world), "-once"]);
    assert.deepEqual([code, stderr, world.server.of()], [0, "2 lines ingested\n", ["l1", "l2"]]);
  }));

test("--store writes old lines into a bucket, with tenants and metadata, and goes on the next time", () =>
  given(async (world) => {
    const store = ["--store", `file://${world.folder}/bucket`];
    const args = ["ingest", flagOf(world, { scrape: STAGES }), ...store];
    const [late, early] = [
      "at=2024-05-02T00:00:00Z team=b id=7\n",
      "at=2024-05-01T00:00:00Z team=b id=7\n",
    ];
    writeFileSync(world.log, `${late}at=2024-05-01T00:00:00Z id=7\nteam=b id=8\n`);
    assert.equal((await lokits(args)).stderr, "3 lines ingested\n");
    appendFileSync(world.log, early);
    assert.equal((await lokits(args)).stderr, "1 lines ingested\n");
    const span = ["--from", "2024-04-30T00:00:00Z", "--to", "2024-05-03T00:00:00Z", "-o", "raw"];
    const found = await lokits(["query", '{job="t"} | id="7"', "--org-id", "b", ...span, ...store]);
    assert.deepEqual([found.stdout, world.server.tries], [late + early, []]);
  }));

test("-check-syntax names what is wrong", () =>
  given(async (world) => {
    const refusals = [
      [{ client: "batchsiz: 1" }, /field batchsiz not found.*batchsize/],
      [{ scrape: "kafka: {}" }, /has kafka, which lokits does not have/],
      [{ scrape: "pipeline_stages: [regex: {}]" }, /invalid regex stage config/],
    ] as const;
    for (const [more, words] of refusals) {
      const { code, stdout } = await lokits(["ingest", flagOf(world, more), "-check-syntax"]);
      assert.equal(code, 1);
      assert.match(stdout, words);
    }
  }));

test("pages, metrics, and reloads that lose and repeat nothing", () =>
  given(async (world) => {
    const { folder, log, came, server } = world;
    const own = [
      "disable=false",
      "http-listen-address=127.0.0.1",
      "http-listen-port=0",
      "enable-runtime-reload",
    ];
    const flag = flagOf(world, {
      client: "bearer_token: hush",
      scrape: "relabel_configs: [{target_label: odd, replacement: <b>}]",
    });
    const child = begin(
      ["ingest", flag, ...own.map((each) => `-server.${each}`)],
      openSync(`${folder}/said`, "w"),
    );
    const said = () => readFileSync(`${folder}/said`, "utf8");
    const ask = async (path: string, method = "GET") => {
      const answer = await fetch(/http=(\S+)/.exec(said())![1] + path, { method });
      return `${answer.status} ${await answer.text()}`;
    };
    try {
      await until("it runs", () => said().includes("Starting"));
      assert.match(await ask("/ready"), /^500 Not ready/);
      writeFileSync(log, "l1\n");
      await came("l1");
      assert.equal(await ask("/ready"), "200 Ready");
      assert.match(
        await ask("/"),
        /t \(1\/1 ready\).*odd=&quot;&lt;b&gt;.*app.log: at byte 3 of 3/s,
      );
      assert.match(await ask("/service-discovery"), /1\/1 active.*__path__=/s);
      assert.match(await ask("/metrics"), /^promtail_read_lines_total\{path=".*app.log"\} 1$/m);
      assert.match(await ask("/config"), /bearer_token: .?\*{8}/);
      assert.equal(
        await ask("/reload", "POST"),
        "500 failed to reload config: config has not changed\n",
      );
      flagOf(world, { source: "syslog: {listen_address: nowhere}" });
      assert.match(await ask("/reload", "POST"), /^500 .*want host:port/);
      flagOf(world, { scrape: "pipeline_stages: [static_labels: {new: one}]" });
      child.kill("SIGHUP");
      await until("it is reloaded", () => said().includes("was reloaded"));
      appendFileSync(log, "l2\n");
      await came("l1", "l2");
      assert.deepEqual(server.of('new="one"'), ["l2"]);
      child.kill("SIGTERM");
      assert.deepEqual(await once(child, "exit"), [0, null]);
    } finally {
      child.kill("SIGKILL");
    }
  }));

test("an Alloy configuration is named, with how to point Alloy at lokits", () =>
  given(async ({ folder }) => {
    const text =
      '// logs\nlocal.file_match "app" {\n  path_targets = [{"__path__" = "app.log"}]\n}\n';
    writeFileSync(`${folder}/config.alloy`, text);
    const { code, stdout } = await lokits(["ingest", `-config.file=${folder}/config.alloy`]);
    assert.equal(code, 1);
    assert.match(stdout, /Grafana Alloy configuration.*\nAlloy can push to lokits as it is/);
  }));
