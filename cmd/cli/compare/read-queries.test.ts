/** Tests the extraction of queries from dashboards and query logs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLogger } from "../../../core/server/telemetry/logger.ts";
import { SimClock } from "../../../core/sim/clock.ts";
import { Random } from "../../../core/sim/random.ts";
import { readDashboard } from "./dashboard.ts";
import { readQueryLog } from "./query-log.ts";

const sources = {
  overrides: new Map([["env", ["prod"]]]),
  usedOverrides: new Set<string>(),
  listLabelValues: async (label: string, selector: string) =>
    label === "app" && selector === '{env="prod"}' ? ["web"] : [],
};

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
    { name: "loop", type: "query", query: 'label_values({a="$loop"}, a)' },
  ];
  const cases = [
    [
      '{app="[[app]]", pod=~"$pod", l=~"$level"} |= "$text"',
      '{app="web", pod=~".+", l=~"warn|error"} |= ""',
    ],
    ['{a=~"$hosts", b=~`$hosts`, c="$host"}', '{a=~"a\\\\.b|c", b=~`a\\.b|c`, c="a.b"}'],
    [`"\${hosts:pipe}" "$1" [$__auto]`, '"a.b|c" "$1" [$__auto]'],
    ["$zone", "$zone has no value; pass --var zone=VALUE"],
    ["$loop", "$loop refers to itself; pass --var loop=VALUE"],
  ];
  const dashboard = {
    templating: { list },
    panels: [{ panels: [{ targets: cases.map(([expr]) => ({ expr })) }] }],
  };
  const queries = await readDashboard(dashboard, "file", sources);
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
  const [found] = await readDashboard(dashboard, "file", sources);
  assert.deepEqual([found?.source, found?.text], ["file: Logs", '{app="a"}']);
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
