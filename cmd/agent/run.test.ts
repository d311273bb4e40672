/** Tests the agent from the command line: its modes, error messages and status pages. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { lokits, spawnLokits } from "../testing/process.ts";
import { type Harness, withHarness } from "./testing/harness.ts";
import { buildConfig, type TestConfig } from "./testing/running-agent.ts";

const STAGES = `pipeline_stages:
  - logfmt: {mapping: {at: , level: , id: , team: }}
  - timestamp: {source: at, format: RFC3339}
  - labels: {level: }
  - structured_metadata: {id: }
  - tenant: {source: team}`;

/** Writes a promtail configuration, and returns the `-config.file` flag that points to it. */
function writeConfig({ folder, server }: Harness, overrides: Partial<TestConfig> = {}): string {
  writeFileSync(
    join(folder, "promtail.yaml"),
    buildConfig({ folder, url: server.url, ...overrides }),
  );
  return `-config.file=${folder}/promtail.yaml`;
}

test("-stdin needs no configuration file, and fails when lines are rejected", () =>
  withHarness(async ({ server }) => {
    const args = [
      "ingest",
      "--stdin",
      "--client.url",
      server.url,
      "-client.external-labels=a=b,c=d",
    ];
    assert.equal((await lokits(args, { stdin: "l1\r\nl2" })).code, 0);
    assert.deepEqual(server.received(`{a="b", c="d", hostname="${hostname()}", job="stdin"}`), [
      "l1",
      "l2",
    ]);
    const unsplit = await lokits(args, { stdin: "first\rsecond\r" });
    assert.equal(unsplit.code, 1);
    assert.match(unsplit.stderr, /CR alone/);
    server.respond = () => new Response("who?", { status: 401 });
    const { code, stderr } = await lokits(args, { stdin: "l3\n" });
    assert.equal(code, 1);
    assert.match(stderr, /\(401\): who\?/);
  }));

test("-dry-run and -inspect print entries without sending them or writing files", () =>
  withHarness(async (harness) => {
    const flag = writeConfig(harness, { scrape: STAGES, client: "bearer_token: hush" });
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
    assert.deepEqual(
      [harness.server.requests, readdirSync(harness.folder)],
      [[], ["promtail.yaml"]],
    );
  }));

test("-once sends the existing lines and exits", () =>
  withHarness(async (harness) => {
    writeFileSync(harness.logPath, "l1\nl2");
    const { code, stderr } = await lokits(["ingest", writeConfig(harness), "-once"]);
    assert.deepEqual(
      [code, stderr, harness.server.received()],
      [0, "2 lines ingested\n", ["l1", "l2"]],
    );
  }));

test("--store writes old lines with tenants and metadata to a bucket, and resumes on the next run", () =>
  withHarness(async (harness) => {
    const store = ["--store", `file://${harness.folder}/bucket`];
    const args = ["ingest", writeConfig(harness, { scrape: STAGES }), ...store];
    const late = "at=2024-05-02T00:00:00Z team=b id=7\n";
    const early = "at=2024-05-01T00:00:00Z team=b id=7\n";
    // Only `late` will match the query. The other two lines have another tenant and another ID.
    writeFileSync(harness.logPath, `${late}at=2024-05-01T00:00:00Z id=7\nteam=b id=8\n`);
    assert.equal((await lokits(args)).stderr, "3 lines ingested\n");
    appendFileSync(harness.logPath, early);
    assert.equal((await lokits(args)).stderr, "1 line ingested\n");
    const span = ["--from", "2024-04-30T00:00:00Z", "--to", "2024-05-03T00:00:00Z", "-o", "raw"];
    const found = await lokits(["query", '{job="t"} | id="7"', "--org-id", "b", ...span, ...store]);
    assert.deepEqual([found.stdout, harness.server.requests], [late + early, []]);
  }));

test("-check-syntax reports configuration errors", () =>
  withHarness(async (harness) => {
    const cases = [
      [{ client: "batchsiz: 1" }, /field batchsiz not found.*batchsize/],
      [{ scrape: "kafka: {}" }, /has kafka, which lokits does not support/],
      [{ scrape: "pipeline_stages: [regex: {}]" }, /invalid regex stage config/],
    ] as const;
    for (const [overrides, expected] of cases) {
      const { code, stdout } = await lokits([
        "ingest",
        writeConfig(harness, overrides),
        "-check-syntax",
      ]);
      assert.equal(code, 1);
      assert.match(stdout, expected);
    }
  }));

test("the agent serves pages and metrics, and reloads without losing or repeating lines", () =>
  withHarness(async (harness) => {
    const { folder, logPath, expectLines, server } = harness;
    const serverFlags = [
      "disable=false",
      "http-listen-address=127.0.0.1",
      "http-listen-port=0",
      "enable-runtime-reload",
    ];
    const flag = writeConfig(harness, {
      client: "bearer_token: hush",
      scrape: "relabel_configs: [{target_label: odd, replacement: <b>}]",
    });
    const child = spawnLokits(
      ["ingest", flag, ...serverFlags.map((name) => `-server.${name}`)],
      openSync(`${folder}/agent-output`, "w"),
    );
    const readOutput = () => readFileSync(`${folder}/agent-output`, "utf8");
    const request = async (path: string, method = "GET") => {
      // The agent logs the URL of its status server as `http=…`.
      const response = await fetch(/http=(\S+)/.exec(readOutput())![1] + path, { method });
      return `${response.status} ${await response.text()}`;
    };
    try {
      await until("the agent has started", () => readOutput().includes("Starting"));
      // The agent is ready only once it has a file to tail.
      assert.match(await request("/ready"), /^500 Not ready/);
      writeFileSync(logPath, "l1\n");
      await expectLines("l1");
      assert.equal(await request("/ready"), "200 Ready");
      // The pages escape HTML in labels, and mask secrets.
      assert.match(
        await request("/"),
        /t \(1\/1 ready\).*odd=&quot;&lt;b&gt;.*app.log: at byte 3 of 3/s,
      );
      assert.match(await request("/service-discovery"), /1\/1 active.*__path__=/s);
      assert.match(await request("/metrics"), /^promtail_read_lines_total\{path=".*app.log"\} 1$/m);
      assert.match(await request("/config"), /bearer_token: .?\*{8}/);
      // Reloading an unchanged or invalid configuration fails, and the agent keeps running.
      assert.equal(
        await request("/reload", "POST"),
        "500 failed to reload config: config has not changed\n",
      );
      writeConfig(harness, { source: "syslog: {listen_address: nowhere}" });
      assert.match(await request("/reload", "POST"), /^500 .*want host:port/);
      // SIGHUP applies a valid change, and reading continues after l1.
      writeConfig(harness, { scrape: "pipeline_stages: [static_labels: {new: one}]" });
      child.kill("SIGHUP");
      await until("the configuration is reloaded", () => readOutput().includes("was reloaded"));
      appendFileSync(logPath, "l2\n");
      await expectLines("l1", "l2");
      assert.deepEqual(server.received('new="one"'), ["l2"]);
      child.kill("SIGTERM");
      assert.deepEqual(await once(child, "exit"), [0, null]);
    } finally {
      child.kill("SIGKILL");
    }
  }));

test("an Alloy configuration is rejected with advice on pointing Alloy at lokits", () =>
  withHarness(async ({ folder }) => {
    const text =
      '// logs\nlocal.file_match "app" {\n  path_targets = [{"__path__" = "app.log"}]\n}\n';
    writeFileSync(`${folder}/config.alloy`, text);
    const { code, stdout } = await lokits(["ingest", `-config.file=${folder}/config.alloy`]);
    assert.equal(code, 1);
    assert.match(stdout, /Grafana Alloy configuration.*\nAlloy can push to lokits as it is/);
  }));
