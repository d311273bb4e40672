/**
 * Tests that each number of the web UI equals the lines that its filter returns, and that excluding
 * the filter returns all other lines. The logs are generated to be irregular.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { splitInput } from "../../../core/logql/search/input.ts";
import { translateSearch } from "../../../core/logql/search/translate.ts";
import { groupBy } from "../../../core/model/maps.ts";
import { Random } from "../../../core/sim/random.ts";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { generateIrregularLogs, REQUEST_IDS } from "../testing/irregular-logs.ts";
import { applyFilter, type Filter } from "./filter.ts";
import { groupLines } from "./group-lines.ts";
import type { Line } from "./line.ts";
import { LineReader } from "./line-reader.ts";
import { summarizeFields } from "./loaded-fields.ts";
import { BUCKET_LABEL, buildBucketQuery, buildLeftOutQuery } from "./numeric-field.ts";
import { withParser } from "./query-edit.ts";
import { joinInput } from "./search-terms.ts";

const ALL = '{env="test"}';
const SEEDS = rounds(6);

/** Lines are read from index segments, from the index in memory, or from their text. */
async function startServer(seed: number) {
  const server = await new InMemoryServer({ indexSegments: seed % 3 !== 2 }).start();
  const logs = generateIrregularLogs(new Random(seed), 240);
  for (const host of ["h1", "h2"])
    await server.push(
      { env: "test", host },
      logs.flatMap((log, index) => (log.host === host ? [[index + 1, log.line] as const] : [])),
    );
  if (seed % 3 === 0) await server.flush();
  const get = async (route: string, parameters: Record<string, string>) => {
    const response = await server.get(route, parameters, {
      "X-Loki-Response-Encoding-Flags": "categorize-labels",
    });
    const text = await response.text();
    assert.equal(response.status, 200, `${parameters["query"]}: ${text}`);
    return text;
  };
  const getJson = async (route: string, parameters: Record<string, string>) =>
    JSON.parse(await get(route, parameters));
  const fetchLines = async (query: string, bounds = {}) => {
    const reader = new LineReader();
    const text = await get("query_range", { query, stream: "true", limit: "1000", ...bounds });
    return text.split("\n").flatMap((record) => reader.read(record) ?? []);
  };
  const search = async (text: string) => {
    const hasLines = async (query: string) => (await fetchLines(query)).length > 0;
    const isStreamLabel = async (name: string) => name === "host";
    const source = { isStreamLabel, hasStreams: hasLines, hasLines };
    return await fetchLines(await translateSearch(splitInput(text), source));
  };
  const all = await fetchLines(ALL);
  /** Returns the lines of a click, after checking that *Exclude* gives the others. */
  const click = async (filter: Filter) => {
    const run = (exclude: boolean) =>
      search(joinInput(applyFilter({ logql: ALL, words: "" }, filter, { exclude }))!);
    const lines = await run(false);
    assert.deepEqual(
      listTimes([...lines, ...(await run(true))]),
      listTimes(all),
      JSON.stringify(filter),
    );
    return lines;
  };
  return { logs, all, getJson, fetchLines, search, click };
}

function listTimes(lines: readonly Line[]): string[] {
  return lines.map(({ time }) => time).sort();
}

for (let seed = 0; seed < SEEDS; seed++) {
  test(`the browser, the server and a click agree on the lines of each value, seed ${seed}`, async () => {
    const { logs, all, getJson, click } = await startServer(seed);
    const fields = summarizeFields(all);
    for (const name of ["status", "user"] as const) {
      const { values } = fields.find((field) => field.name === name)!;
      const expected = groupBy(
        logs.flatMap((log) => log[name] || []),
        String,
      );
      assert.deepEqual(
        new Map(values),
        new Map([...expected].map(([value, { length }]) => [value, length])),
      );
    }
    for (const { name, origin, values } of fields) {
      const { query, label } = withParser(ALL, { name, origin });
      const { data } = await getJson("top_values", { query, field: label, limit: "1000" });
      const counted = data.values.map(({ value, lines }: Record<string, unknown>) => [
        value,
        lines,
      ]);
      assert.deepEqual(new Map(counted), new Map(values), name);
      for (const [value, count] of values.slice(0, 4)) {
        const lines = await click({ kind: "field", field: { name, value, origin } });
        assert.equal(lines.length, count, `${name}=${value}`);
      }
    }
  });

  test(`a pattern's filter returns its lines and no others, seed ${seed}`, async () => {
    const { all, click } = await startServer(seed);
    const patterns = await groupLines(all, Infinity);
    assert.ok(patterns.some(({ pattern }) => pattern === "Processing order <_>"));
    for (const { pattern, regex, lines } of patterns) {
      assert.ok(!pattern.includes("\x1b"), pattern);
      assert.deepEqual(listTimes(await click({ kind: "regex", regex })), listTimes(lines), regex);
    }
  });

  test(`typed fields and whole values find exactly their lines, seed ${seed}`, async () => {
    const { logs, search, click } = await startServer(seed);
    const count = (matches: (log: (typeof logs)[number]) => boolean) => logs.filter(matches).length;
    for (const id of REQUEST_IDS)
      assert.equal(
        (await click({ kind: "value", value: id })).length,
        count((log) => log.id === id),
        id,
      );
    for (const [text, expected] of [
      ["status>=500", count(({ status }) => Number(status) >= 500)],
      ['user!="ann"', count(({ user }) => user !== "ann")],
      ["-status=500", count(({ status }) => status !== "500")],
      ["host=db7", count(({ innerHost }) => innerHost === "db7")],
      ["host=h1", count(({ host }) => host === "h1")],
    ] as const)
      assert.equal((await search(`${ALL} ${text}`)).length, expected, text);
  });

  test(`a chart counts or reports each line that has its field, seed ${seed}`, async () => {
    const { logs, getJson } = await startServer(seed);
    const field = { name: "took", unit: "duration" } as const;
    const count = async (query: string, label: string) =>
      (await getJson("top_values", { query, field: label })).data.lines;
    const leftOut = buildLeftOutQuery(ALL, field);
    assert.deepEqual(
      [
        await count(buildBucketQuery(ALL, field, [0, 100]), BUCKET_LABEL),
        await count(leftOut.query, leftOut.label),
      ],
      [true, false].map(
        (hasUnit) => logs.filter(({ took }) => took?.endsWith("s") === hasUnit).length,
      ),
    );
  });
}

test("the lines of a series are those that it counted", async () => {
  const { getJson, fetchLines } = await startServer(0);
  const counts = `count_over_time(${ALL} | logfmt [1m])`;
  const time = START + 200_000_000_000n;
  for (const query of [
    `sum by (status) (${counts})`,
    `sum(count_over_time(${ALL}[1m] offset 30s |= "order"))`,
    `topk(9, sum by (user, host) (${counts})) > 0`,
    `sum without (host) (count_over_time(${ALL} | logfmt user [1m]))`,
    `label_replace(sum by (host) (${counts}), "number", "$1", "host", "h(.)")`,
    `sum by (class) (label_replace(sum by (status) (${counts}), "class", "\${1}xx", "status", "(.).."))`,
    `sum by (user) (label_replace(sum by (user) (${counts}), "user", "$1", "user", "(an).*"))`,
    `label_replace(sum(${counts}), "k", "a", "", "") or label_replace(sum(count_over_time(${ALL} |= "order" [2m])), "k", "b", "", "")`,
    `1 * sum(${counts}) or vector(0)`,
  ]) {
    const { result } = (await getJson("query", { query, time: `${time}` })).data;
    assert.ok(result.length > 0, query);
    const absent = result.flatMap(({ metric }: { metric: object }) =>
      Object.keys(metric).map((name) => [name, ""]),
    );
    for (const { metric, value } of result) {
      const series = JSON.stringify({ ...Object.fromEntries(absent), ...metric });
      const { logs } = await getJson("format_query", { query, series });
      const end = time + 1n - BigInt(logs.offset_ns);
      const lines = await fetchLines(logs.query, {
        start: `${end - BigInt(logs.range_ns)}`,
        end: `${end}`,
      });
      assert.equal(lines.length, Number(value[1]), `${query} ${series}: ${logs.query}`);
    }
  }
  const explain = async (query: string) =>
    (await getJson("format_query", { query, series: "{}" })).reason;
  assert.match(await explain(`sum(${counts}) or sum(${counts})`), /either side/);
  assert.match(await explain("vector(1)"), /not computed from log lines/);
  const maximum = `max_over_time(${ALL} | logfmt | unwrap duration(took) | __error__="" [1h]) by ()`;
  const { logs } = await getJson("format_query", { query: maximum, series: "{}" });
  const lines = await fetchLines(logs.query);
  assert.ok(lines.length > 0 && lines.every(({ labels }) => labels.parsed["took"]!.endsWith("s")));
});
