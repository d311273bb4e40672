/** Tests that the ruler accepts the rules built from searches, and when their preview fires. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { compileSearch } from "../../../core/logql/search/translate.ts";
import { readRuleFile } from "../../../core/ruler/rules/parse.ts";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import {
  type AlertMetric,
  buildMetricQuery,
  findFiringPeriods,
  formatRuleFile,
  withoutStaleSearch,
} from "./alert-rule.ts";
import { buildSeriesTable } from "./series-table.ts";
import { secondsToNs } from "./time-range.ts";

/** Without a field, the metric counts lines and `statistic` is unused. */
const COUNT: AlertMetric = {
  field: undefined,
  statistic: "p95",
  windowMinutes: 5,
  by: undefined,
  direction: "above",
};

test("the YAML of any search and metric is a valid rule with the same name and expression", () => {
  const queries = [
    `{app="a"} |~ "it's: \\\\d #1"`,
    '{app="a"} | json # note',
    'sum(rate({app="a"}[$__auto])) or vector(0) # note',
  ];
  const metrics: AlertMetric[] = [
    COUNT,
    { ...COUNT, direction: "below" },
    { ...COUNT, by: { name: "path", origin: "text" } },
    { ...COUNT, field: { name: "took", unit: "duration" } },
  ];
  const name = `Ann's "alert": #1`;
  for (const query of queries) {
    for (const metric of metrics) {
      const metricQuery = buildMetricQuery(query, metric);
      const { groups, problems } = readRuleFile(
        formatRuleFile({
          name,
          metricQuery,
          metricName: "Value",
          severity: "info",
          direction: "above",
          threshold: 0.5,
          pendingMinutes: 2,
          search: query,
          labels: { app: "{{a" },
          uiUrl: "http://localhost/",
        }),
      );
      assert.deepEqual(problems, []);
      const { alert, expr, forMs } = groups[0]!.rules[0]!;
      assert.deepEqual([alert, expr, forMs], [name, `${metricQuery} > 0.5`, 120_000]);
    }
  }
});

test("an alert fires after its pending time, and a missing value resolves it", () => {
  const valuesByMinute = [5, 9, 1, 9, 9, 9, undefined, 9];
  const values = valuesByMinute.flatMap((value, minute) =>
    value ? [[60 * minute, String(value)] as const] : [],
  );
  const table = buildSeriesTable(
    [{ metric: {}, values }],
    { start: 0n, end: secondsToNs(420) },
    60,
  );
  const listMinutes = (direction: "above" | "below", pendingMinutes: number) =>
    findFiringPeriods(table, { direction, threshold: 5, pendingMinutes }).map(
      ({ start, end }) => `${start / 60}-${end / 60}`,
    );
  assert.deepEqual(listMinutes("above", 0), ["1-2", "3-6", "7-8"]);
  assert.deepEqual(listMinutes("above", 2), ["5-6"]);
  assert.deepEqual(listMinutes("below", 0), ["2-3"]);
});

test("an alert's metric covers the lines of its search, whatever their format", async () => {
  const server = await new InMemoryServer({}).start();
  const lines = [
    '{"level":"error","user":"ann","took":30}',
    "level=info user=ann took=10",
    "ERROR retry(user=ann, again)",
    '{"user":"bob","took":90}',
    "{broken",
  ];
  await server.push(
    { app: "a" },
    lines.map((line, index) => [index + 1, line]),
  );
  const average: AlertMetric = {
    ...COUNT,
    field: { name: "took", unit: "number" },
    statistic: "average",
  };
  // Each case has the search terms, the metric, and its value over the lines above. `user=ann` also
  // matches the plain-text line.
  for (const [words, metric, expected] of [
    ["user=ann", COUNT, "3"],
    ["-user=ann", COUNT, "2"],
    ["level=error OR took>50", COUNT, "3"],
    ["took>20", COUNT, "2"],
    ["absent", { ...COUNT, direction: "below" }, "0"],
    ["user=ann", average, "20"],
    ["level=error OR bob", average, "60"],
  ] as const) {
    const query = buildMetricQuery(compileSearch({ logql: '{app="a"}', words }), metric);
    // The five-minute window that ends at this time contains all the pushed lines.
    const response = await server.request(
      `/loki/api/v1/query?${new URLSearchParams({ query, time: "1700000100" })}`,
    );
    assert.equal((await response.json()).data.result[0].value[1], expected, query);
  }
});

test("editing an alert's selector removes the search and labels of the old one", () => {
  const group = (app: string, threshold: number, isDerived = true) =>
    [
      "rules:",
      "    - alert: a",
      `      expr: sum(count_over_time({app="${app}"} [5m])) > ${threshold}`,
      "      labels:",
      ...(isDerived ? ["        app: shop"] : []),
      "        severity: warning",
      "      annotations:",
      ...(isDerived ? ["        lokits_search: app=shop"] : []),
      "        lokits_url: http://logs.test/\n",
    ].join("\n");
  assert.equal(withoutStaleSearch(group("shop", 1), group("shop", 5)), group("shop", 5));
  assert.equal(withoutStaleSearch(group("shop", 1), group("web", 1)), group("web", 1, false));
});
