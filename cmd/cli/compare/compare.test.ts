/** Tests `lokits compare` against two servers whose data differs in known ways. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { inFolder, lokits, pushLines } from "../../testing/process.ts";
import type { Comparison } from "./compare-query.ts";
import { type GrafanaContent, startMockGrafana, VIEWER_TOKEN } from "./testing/mock-grafana.ts";

const PANELS = {
  same: 'sum(rate({app="$app"}[$__auto]))',
  missing: '{app="missing"}',
  wrong: 'sum(sum_over_time({app="wrong"} | logfmt | unwrap n [1m]))',
  documented: '{app="wrong"} | logfmt | n=~"7.*"',
  masked: '{app="missing"} | logfmt | n=~"7.*"',
  invalid: "up",
  level: '{app="level"}',
};

const RULES = `kind: ConfigMap
data:
  shop.yaml: |
    groups:
      - name: shop
        rules:
          - {alert: Quiet, expr: 'sum(count_over_time({app="late"}[5m])) > 1000'}
`;

test("a missing line and a wrong value are found, in a range that both servers have", async () => {
  await using first = await inProcessCluster(["all"], { auth_enabled: false });
  await using second = await inProcessCluster(["all"], { auth_enabled: false });
  const [reference, candidate] = [await first.start("all"), await second.start("all")];
  const startMs = Date.now() - 50 * 60_000;
  const lines = Array.from(
    { length: 40 },
    (_, n) => [BigInt(startMs + n * 60_000) * 1_000_000n, `n=${n}`] as const,
  );
  const changed = {
    same: lines,
    missing: lines.filter((_, n) => n !== 7),
    wrong: lines.map(([time, line], n) => [time, n === 7 ? "n=70" : line] as const),
    late: lines.slice(10, 30),
  };
  for (const [app, candidateLines] of Object.entries(changed)) {
    await pushLines(reference, { app }, lines);
    await pushLines(candidate, { app }, candidateLines);
  }
  await pushLines(reference, { app: "level", detected_level: "unknown" }, lines);
  await pushLines(candidate, { app: "level", detected_level: "error" }, lines);
  await inFolder(async (cwd) => {
    const panels = Object.entries(PANELS).map(([title, expr]) => ({ title, targets: [{ expr }] }));
    writeFileSync(join(cwd, "d.json"), `\ufeff${JSON.stringify({ dashboard: { panels } })}`);
    writeFileSync(join(cwd, "rules.yaml"), RULES);
    const run = (...args: string[]) =>
      lokits(["compare", "--reference", reference, "--addr", candidate, "--rate=1000", ...args], {
        cwd,
      });

    const { code, stdout, stderr } = await run("d.json", "--var", "app=same", "-o", "jsonl");
    assert.equal(code, 1, stderr);
    const results: Comparison[] = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      results.map(
        ({ status, difference }) =>
          `${status} ${difference?.reference?.slice(-3)} ${difference?.candidate?.slice(-4)}`,
      ),
      [
        "equal undefined undefined",
        "different n=7 undefined",
        "different 7 70",
        "documented n=7 n=70",
        "different n=7 undefined",
        "skipped undefined undefined",
        "documented =39 n=39",
      ],
    );
    assert.match(results[4]!.reason!, /40 lines in the reference and 39/);

    const rules = await run("rules.yaml");
    assert.match(rules.stdout, /^equal +\S+ m?s +\S+ m?s .*Quiet \(without its threshold\)$/m);
    assert.equal(rules.code, 0);
    const empty = await run("rules.yaml", "--to", "2d ago");
    assert.match(`${empty.code} ${empty.stderr}`, /^3 .*no query returned anything/s);
    assert.equal((await run("rules.yaml", "--addr", `${candidate}/wrong`)).code, 3);
    assert.equal((await run("rules.yaml", "--addr", reference)).code, 2);
  });
});

test("Grafana's rules, library panels and dashboards are compared with values that find lines", async () => {
  await using first = await inProcessCluster(["all"], { auth_enabled: false });
  await using second = await inProcessCluster(["all"], { auth_enabled: false });
  const [reference, candidate] = [await first.start("all"), await second.start("all")];
  const startMs = Date.now() - 50 * 60_000;
  for (const url of [reference, candidate]) {
    for (const app of ["a.b", "cart", "missing", "wrong"]) {
      const lines = Array.from({ length: 40 }, (_, n) => {
        const fault = url === candidate && n === 7 ? app : "";
        const time = BigInt(startMs + n * 60_000) * 1_000_000n;
        return fault === "missing"
          ? []
          : [[time, `${app} n=${fault === "wrong" ? 8 : n}`] as const];
      });
      await pushLines(url, { app, job: `shop/${app}` }, lines.flat());
    }
  }
  const run = async (content: GrafanaContent, ...args: string[]) => {
    using grafana = await startMockGrafana(content);
    const servers = ["--reference", reference, "--addr", candidate, "--grafana", grafana.url];
    const secrets = ["--bearer-token=secret", "--header=X-Key: secret", "--org-id=secret"];
    const token = `--grafana-token=${VIEWER_TOKEN}`;
    const result = await lokits(["compare", ...servers, ...secrets, token, "--rate=1000", ...args]);
    for (const { method, headers } of grafana.requests)
      assert.ok(method === "GET" && !headers.includes("secret"), `${method} ${headers}`);
    return result;
  };
  const rule = (title: string, expr: string, datasourceUid = "logs") => ({
    title,
    data: [{ datasourceUid, model: { expr, queryType: "instant" } }],
  });
  const panel = (title: string, expr: string) => ({ title, targets: [{ expr }] });
  const list = [
    { name: "ns", type: "query", query: "query_result(up)" },
    { name: "app", type: "query", query: "label_values(app)", current: { value: "gone" } },
    { name: "c", type: "query", query: { label: "app" }, regex: "/^c/", current: { value: "cut" } },
  ];
  const hollow = [
    panel("zero", 'sum(rate({app="none"}[1m])) or vector(0)'),
    panel("absent", 'absent_over_time({app="none"}[1m])'),
    panel("constant", "1+1"),
  ];
  const content = {
    managedRules: [
      rule("line", 'sum(count_over_time({app="missing"}[$__auto]))'),
      rule("value", 'sum(sum_over_time({app="wrong"} | logfmt | unwrap n [1m])) > 20'),
      rule("average", 'avg_over_time({app="wrong"} | logfmt | unwrap n [1m]) by (app)'),
      rule("metric", '{job="node"}', "metrics"),
    ],
    rulerRules: [{ alert: "silent", expr: 'absent_over_time({app="cart"}[2h])' }],
    libraryPanels: { a: { type: "text" }, b: { type: "text" }, c: panel("shared", '{app="$c"}') },
    dashboards: {
      broken: 500,
      hollow: { panels: hollow },
      stale: {
        templating: { list },
        panels: [panel("job", '{job=~"$ns/$app"} |= "a.b"'), { libraryPanel: { uid: "c" } }],
      },
      v2: { elements: { a: { spec: { title: "again", queries: [{ expr: '{app="cart"}' }] } } } },
    },
  };

  const { code, stdout, stderr } = await run(content, "-o", "jsonl");
  assert.equal(code, 1, stderr);
  const results: Comparison[] = JSON.parse(`[${stdout.trim().split("\n")}]`);
  assert.equal(
    results.map(({ status, entries }) => (entries === 0 ? "empty" : status)).join(" "),
    "different different different skipped equal failed empty empty empty equal equal skipped skipped skipped",
  );
  assert.deepEqual(
    results.flatMap(({ variables, query }) => (variables ? [query] : [])),
    ['{job=~"shop/a\\\\.b"} |= "a.b"', '{app="cart"}'],
  );
  const summary = stderr.slice(stderr.indexOf("Panels:")).trimEnd().split("\n");
  assert.deepEqual(summary.slice(0, 4), [
    "Panels: 3 of 6 proven (50%), 3 empty",
    "Rules: 1 of 4 proven (25%), 3 changed",
    "Changed queries:",
    "  different  Grafana's rules: line",
  ]);
  assert.match(summary.join(), /1 failed: Shop\/broken.*on the reference and .* on the candidate/);
  assert.ok(summary.length <= 24 && summary.every(({ length }) => length <= 80));

  assert.equal((await run({ dashboards: { hollow: { panels: hollow } } }, "--to=now")).code, 3);
  const known = { dashboards: { known: { panels: [panel("known", PANELS.documented)] } } };
  assert.equal((await run(known)).code, 0);
  assert.equal((await run(known, "--fail-on-change")).code, 1);
  const denied = await run(content, "--grafana-token=expired");
  assert.match(`${denied.code} ${denied.stderr}`, /^3 .*\(401\); --grafana-token/);
});
