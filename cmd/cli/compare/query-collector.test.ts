/** Tests the extraction of queries from dashboards and query logs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { createLogger } from "../../../core/server/telemetry/logger.ts";
import { SimClock } from "../../../core/sim/clock.ts";
import { Random } from "../../../core/sim/random.ts";
import { QueryCollector } from "./query-collector.ts";
import { readQueryLog } from "./query-log.ts";
import { findSelectorTemplates } from "./selector-template.ts";
import { DashboardVariables } from "./variables.ts";

const sources = {
  overrides: new Map([["env", ["prod"]]]),
  usedOverrides: new Set<string>(),
  lookup: {
    listLabels: async (label: string, selector: string) => {
      if (label === "") return ["__stream_shard__", "filename", "job"];
      if (label === "job") return ["infra/dns", "shop/cart", "shop/web"];
      return label === "app" && selector === '{env="prod"}' ? ["web"] : [];
    },
  },
};

/** Reads the files, and fills in the variables of their queries. */
function read(files: Record<string, unknown>) {
  const collector = new QueryCollector();
  for (const [name, content] of Object.entries(files))
    collector.addFile(name, typeof content === "string" ? content : JSON.stringify(content));
  return Promise.all(
    collector.finish().map((query) =>
      new DashboardVariables(query.variables ?? [], sources).expand(query.text).then(
        (text) => ({ ...query, text }),
        (error) => ({ ...query, skipReason: error.message }),
      ),
    ),
  );
}

async function readTexts(files: Record<string, unknown>): Promise<string[]> {
  return (await read(files)).map(({ text, skipReason }) => skipReason ?? text);
}

test("variables take the override, the saved value, or the first option", async () => {
  const list = [
    { name: "env", type: "custom", current: { value: "dev" } },
    { name: "app", type: "query", query: { label: "app", stream: '{env="$env"}' }, current: {} },
    { name: "hosts", multi: true, current: { value: ["a.b", "c"] } },
    { name: "host", multi: true, current: { value: ["a.b"] } },
    { name: "pod", type: "query", current: { value: ["$__all"] } },
    { name: "level", type: "custom", query: "Warning : warn, error", includeAll: true },
    { name: "text", type: "textbox" },
    { name: "zone", type: "query", query: "label_values(zone)" },
    { name: "label", type: "query", query: "label_names()" },
    { name: "one", type: "query", query: "label_values($label)", regex: "/SHOP/i" },
    { name: "all", type: "query", query: { label: "job" }, regex: "shop/(.+)", includeAll: true },
    { name: "loop", type: "query", query: 'label_values({a="$loop"}, a)' },
  ];
  const cases = [
    [
      '{app="[[app]]", pod=~"$pod", l=~"$level"} |= "$text"',
      '{app="web", pod=~".+", l=~"warn|error"} |= ""',
    ],
    ['{a=~"$hosts", b=~`$hosts`, c="$host"}', '{a=~"a\\\\.b|c", b=~`a\\.b|c`, c="a.b"}'],
    [`"\${hosts:pipe}" "$1" [$__auto]`, '"a.b|c" "$1" [$__auto]'],
    ['{$label="$one", app=~"$all"}', '{job="shop/cart", app=~"cart|web"}'],
    ["$zone", "$zone has no value; pass --var zone=VALUE"],
    ["$loop", "$loop refers to itself; pass --var loop=VALUE"],
  ];
  const dashboard = {
    templating: { list },
    panels: [
      { panels: [{ targets: cases.map(([expr]) => ({ expr, datasource: { type: "loki" } })) }] },
    ],
  };
  const queries = await read({ file: dashboard });
  assert.deepEqual(
    queries.map(({ text, skipReason }) => skipReason ?? text),
    cases.map(([, expected]) => expected),
  );
});

test("a dashboard in schema v2 is read", async () => {
  const query = { kind: "DataQuery", group: "loki", spec: { expr: '{app="$app"}' } };
  const dashboard = {
    variables: [{ kind: "CustomVariable", spec: { name: "app", query: "a,b" } }],
    elements: {
      one: { spec: { title: "Logs", data: { spec: { queries: [{ spec: { query } }] } } } },
    },
  };
  const [found] = await read({ file: dashboard });
  assert.deepEqual([found?.source, found?.text], ["file: Logs", '{app="a"}']);
});

test("schema v2 has switches, migrated variables and variables of a row", async () => {
  const element = { spec: { queries: [{ spec: { expr: '{a="$on", b="$job"}' } }] } };
  const query = { spec: { __legacyStringValue: "label_values(job)" } };
  const row = {
    variables: [{ kind: "CustomVariable", spec: { name: "job", query: "own" } }],
    layout: { items: [{ element: { kind: "ElementReference", name: "inner" } }] },
  };
  const spec = {
    variables: [
      { kind: "SwitchVariable", spec: { name: "on", current: "yes" } },
      { kind: "QueryVariable", spec: { name: "job", query } },
    ],
    elements: { outer: element, inner: element },
    layout: { spec: { rows: [{ spec: row }] } },
  };
  assert.deepEqual(await readTexts({ file: { kind: "Dashboard", spec } }), [
    '{a="yes", b="infra/dns"}',
    '{a="yes", b="own"}',
  ]);
});

test("wrapped dashboards, library panels and Grafana's rules are read", async () => {
  const expr = 'rate({a="b"}[300s])';
  const panel = { targets: [{ expr }] };
  const json = JSON.stringify({ panels: [panel] });
  const gzipJson = gzipSync(json).toString("base64");
  const linked = { panels: [{ libraryPanel: { uid: "u" } }] };
  const model = { expr: 'rate({a="b"}[$__auto])', queryType: "instant" };
  const data = [
    { relativeTimeRange: { from: 300, to: 0 }, model },
    { datasourceUid: "__expr__", model: { expression: "A" } },
  ];
  const rules = [{ title: "Rule", data }];
  for (const file of [
    { kind: "GrafanaDashboard", spec: { json } },
    { kind: "GrafanaDashboard", spec: { gzipJson } },
    { kind: "List", items: [{ kind: "ConfigMap", data: { logs: json } }] },
    { kind: "ConfigMap", binaryData: { "logs.json.gz": gzipJson } },
    [linked, { kind: "GrafanaLibraryPanel", spec: { uid: "u", json: JSON.stringify(panel) } }],
    { ...linked, __elements: { u: { uid: "u", model: { ...panel, libraryPanel: { uid: "u" } } } } },
    { panels: [{ type: "row", datasource: { type: "prometheus" }, panels: [panel] }] },
    { apiVersion: 1, groups: [{ rules }] },
    { kind: "GrafanaAlertRuleGroup", spec: { rules } },
    rules,
  ])
    assert.deepEqual(await readTexts({ file }), [expr], JSON.stringify(file));
});

test("a file that cannot be read is skipped by name, and the others are read", async () => {
  const queries = await read({
    "helm.yaml": "{{- if .Values.rules }}\nkind: ConfigMap\n{{- end }}",
    "map.yaml": { data: { "cut.json": '{"panels": [', "ok.yaml": "rules: [{expr: vector(1)}]" } },
    "odd.json": { panels: [], templating: { list: [null] } },
    "link.yaml": { kind: "GrafanaDashboard", spec: { grafanaCom: { id: 1 } } },
  });
  assert.deepEqual(
    queries.map(({ source, skipReason }) => [source, skipReason?.split(/[:;]/)[0]]),
    [
      ["helm.yaml", "it cannot be read"],
      ["map.yaml: cut.json", "it cannot be read"],
      ["map.yaml: ok.yaml: rule", undefined],
      ["odd.json", "it cannot be read"],
      ["link.yaml", "spec.grafanaCom is not followed"],
    ],
  );
});

test("selectors are found whatever their strings and the rest of the query contain", () => {
  const pieces = ['"', "\\", "{", "}", "#", "=", ",", "$a", `\${b:regex}`, " ", "`"];
  for (let seed = 1; seed <= 300; seed++) {
    const random = new Random(seed);
    const pick = (list: string[]) => list[random.int(0, list.length)]!;
    const quoted = () => JSON.stringify(Array.from({ length: 6 }, () => pick(pieces)).join(""));
    const matchers = Array.from({ length: random.int(1, 4) }, () => ({
      name: pick(["app", "$label", `\${label}`, "[[label]]"]),
      op: pick(["=", "!=", "=~", "!~"]),
      value: quoted(),
    }));
    const selector = matchers.map((matcher) => Object.values(matcher).join(pick(["", " "])));
    const lineFilters = ` |= ${quoted()} or ${quoted()}`;
    const text = `# {a="b"}\nrate({${selector}}${lineFilters} | line_format ${quoted()} [1m]) / up{a="b"}`;
    assert.deepEqual(findSelectorTemplates(text), [{ matchers, lineFilters }], text);
  }
});

test("any query survives the query log, in each format and wrapping", () => {
  const pieces = ['"', "\\", " ", "\n", "é", " query=", '{"', "}", "a", "`"];
  const wrappers = [
    (line: string) => `${line}\r`,
    (line: string) => `[pod/loki-0] ${line}`,
    (log: string) => JSON.stringify({ log }),
  ];
  for (let seed = 1; seed <= 300; seed++) {
    const random = new Random(seed);
    const query = Array.from({ length: 12 }, () => pieces[random.int(0, pieces.length)]).join("");
    const lines: string[] = [];
    const format = seed % 2 === 0 ? "json" : "logfmt";
    const logger = createLogger({
      clock: new SimClock(),
      level: "info",
      format,
      write: (line) => lines.push(wrappers[seed % 3]!(line)),
    });
    const fields = {
      component: "frontend",
      org_id: "shop",
      latency: "fast",
      query,
      query_type: "metric",
      step: "1m0s",
      duration: "1s",
    };
    for (const change of [{}, {}, { component: "querier", query: "a piece" }])
      logger.log("info", "query", { ...fields, ...change });
    const found = readQueryLog(lines.join("\n"), "log").map(({ text, tenant, stepMs }) => [
      text,
      tenant,
      stepMs,
    ]);
    assert.deepEqual(found, [[query, "shop", 60_000]]);
  }
});
