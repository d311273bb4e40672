/** Checks the Prometheus rules, their runbook and the Grafana dashboard. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import {
  eventually,
  skipIfMissing,
  withBackgroundProcess,
} from "../../../cmd/testing/external-programs.ts";
import { program, type RunningServer, startServer } from "../../../cmd/testing/process.ts";
import { runTool, StagingDir } from "../../build/package/files.ts";
import { freePort } from "../../integration/free-port.ts";
import { startMinio, WITHOUT_MINIO } from "../../integration/minio.ts";
import type { S3Service } from "../../integration/s3-service.ts";
import { readPage } from "../manual/pages.ts";

interface Rule {
  readonly alert?: string;
  readonly expr: string;
}

interface Panel {
  readonly targets?: readonly { readonly expr: string }[];
}

const RULE_TESTS = "scripts/check/chart/rule-tests.yaml";
const TOKEN = "a-token-for-the-monitoring-test";

const skip = skipIfMissing("promtool");
const rules: Rule[] = parse(readPage("docs/chart/monitoring/rules.yaml")).groups[0].rules;
const panels: Panel[] = JSON.parse(readPage("docs/chart/monitoring/dashboard.json")).panels;
const panelQueries = panels.flatMap(({ targets = [] }) => targets);

test("promtool's tests of the rules pass", { skip }, () => {
  assert.match(runTool(["promtool", "test", "rules", RULE_TESTS]), /SUCCESS/);
});

test("every alert has a test and a runbook entry", () => {
  const alerts = rules.flatMap(({ alert }) => alert ?? []);
  assert.deepEqual(readPage(RULE_TESTS).match(/(?<=- alertname: )\w+/g), alerts);
  assert.deepEqual(readPage("docs/runbook.md").match(/(?<=^## )\w+/gm), alerts);
});

test("the dashboard's queries are valid PromQL", { skip }, () => {
  using folder = new StagingDir();
  const asRules = panelQueries.map(({ expr }, index) => ({
    record: `query_${index}`,
    expr: expr.replaceAll("$__rate_interval", "5m"),
  }));
  folder.write("rules.yaml", JSON.stringify({ groups: [{ name: "dashboard", rules: asRules }] }));
  assert.match(runTool(["promtool", "check", "rules", "rules.yaml"], folder.path), /SUCCESS/);
});

test("a running server and agent export every metric of the rules and the dashboard", async (t) => {
  const minio = await startMinio();
  if (minio === undefined) return t.skip(WITHOUT_MINIO);
  using folder = new StagingDir();
  const server = await startMonitoredServer(folder, minio);
  const agentPort = await freePort();
  const [command, ...args] = [...program(), ...prepareAgent(folder, server.url, agentPort)];
  try {
    // Some metrics appear only after a failed authentication, or after a flush.
    await flush(server, "wrong");
    await withBackgroundProcess(command!, args, () =>
      eventually(async () => {
        await flush(server, TOKEN);
        const missing = [
          ...(await findMissingMetrics("lokits", server.url)),
          ...(await findMissingMetrics("lokits-agent", `http://127.0.0.1:${agentPort}`)),
        ];
        assert.deepEqual(missing, []);
      }),
    );
  } finally {
    await server.stop();
    await minio.close();
  }
});

/** Returns the metrics that the rules or the dashboard expect from a job, but that `url` lacks. */
async function findMissingMetrics(job: string, url: string): Promise<string[]> {
  const queries = [...rules, ...panelQueries].map(({ expr }) => expr).join("\n");
  // Queries select metrics either as `name{job="…"` or as `__name__=~"pattern", job="…"`.
  const names = queries.match(new RegExp(`\\w+(?=\\{job="${job}")`, "g")) ?? assert.fail(job);
  const namePatterns = queries.match(new RegExp(`(?<=__name__=~")[^"]+(?=", job="${job}")`, "g"));
  const expected = new Set([...names, ...(namePatterns ?? [])]);
  // Prometheus itself adds this one.
  expected.delete("up");
  const headers = { Authorization: `Bearer ${TOKEN}` };
  const exported = await (await fetch(`${url}/metrics`, { headers })).text();
  return [...expected].filter((name) => !new RegExp(`^${name}[{ ]`, "m").test(exported));
}

function flush({ url }: RunningServer, token: string): Promise<Response> {
  return fetch(`${url}/flush`, { method: "POST", headers: { Authorization: `Bearer ${token}` } });
}

/** Starts a server with every optional feature that the rules watch. */
async function startMonitoredServer(
  folder: StagingDir,
  minio: Required<S3Service>,
): Promise<RunningServer> {
  await minio.makeBucket("logs");
  const rule = { alert: "Errors", expr: 'count_over_time({app="none"}[1m]) > 0' };
  const config = {
    storage_config: {
      aws: {
        bucketnames: "logs",
        region: "us-east-1",
        endpoint: minio.endpoint,
        s3forcepathstyle: true,
        access_key_id: minio.keys.accessKeyId,
        secret_access_key: minio.keys.secretAccessKey,
      },
    },
    auth: { tokens: [{ name: "test", token_file: "token", write: ["*"], admin: ["*"] }] },
    compactor: { retention_enabled: true, compaction_interval: "2s" },
    limits_config: { max_line_size: "20B" },
    runtime_config: { file: "overrides.yaml" },
  };
  folder.write("token", TOKEN);
  folder.write("overrides.yaml", "overrides: {}");
  folder.write(
    "lokits-data/rules/fake/rules.yaml",
    JSON.stringify({ groups: [{ name: "test", interval: "1s", rules: [rule] }] }),
  );
  folder.write("lokits.yaml", JSON.stringify(config));
  return await startServer(["-config.file=lokits.yaml"], { cwd: folder.path });
}

/** Writes an agent's files, and returns its arguments. The server rejects one of its two lines. */
function prepareAgent(folder: StagingDir, serverUrl: string, port: number): string[] {
  const labels = { app: "shop", __path__: join(folder.path, "shop.log") };
  const config = {
    server: { http_listen_address: "127.0.0.1", http_listen_port: port },
    positions: { filename: join(folder.path, "positions.yaml") },
    clients: [{ url: `${serverUrl}/loki/api/v1/push`, bearer_token: TOKEN }],
    scrape_configs: [{ job_name: "shop", static_configs: [{ labels }] }],
  };
  folder.write("shop.log", "accepted\nrejected because of its length\n");
  folder.write("agent.yaml", JSON.stringify(config));
  return ["ingest", `-config.file=${join(folder.path, "agent.yaml")}`];
}
