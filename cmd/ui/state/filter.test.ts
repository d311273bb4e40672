/**
 * Tests that each number of the web UI equals the lines that its filter returns, and that excluding
 * the filter returns all other lines. The logs are generated to be irregular.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { splitInput } from "../../../core/logql/search/input.ts";
import { translateSearch } from "../../../core/logql/search/translate.ts";
import type { Outliers } from "../../../core/ports/analysis.ts";
import { Random } from "../../../core/sim/random.ts";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { generateIrregularLogs, REQUEST_IDS } from "../testing/irregular-logs.ts";
import { parseLevel, SHOWN_LEVELS } from "../text/level.ts";
import type { LineCounts } from "./counts.ts";
import { applyFilter, type Filter } from "./filter.ts";
import { groupLines } from "./group-lines.ts";
import type { Line } from "./line.ts";
import { LineReader } from "./line-reader.ts";
import { summarizeFields } from "./loaded-fields.ts";
import {
  BUCKET_LABEL,
  buildBucketQuery,
  buildLeftOutQuery,
  withValueRange,
} from "./numeric-field.ts";
import { withParser } from "./query-edit.ts";
import { joinInput, withLevels } from "./search-terms.ts";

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
  const translate = async (text: string) => {
    const hasLines = async (query: string) => (await fetchLines(query)).length > 0;
    const isStreamLabel = async (name: string) => name === "host";
    const source = { isStreamLabel, hasStreams: hasLines, hasLines };
    return await translateSearch(splitInput(text), source);
  };
  const search = async (text: string, bounds = {}) =>
    await fetchLines(await translate(text), bounds);
  const all = await fetchLines(ALL);
  /** Returns the lines of a click, after checking that *Exclude* gives the others. */
  const click = async (filter: Filter, { words = "", bounds = {} } = {}) => {
    const run = (exclude: boolean) =>
      search(joinInput(applyFilter({ logql: ALL, words }, filter, { exclude }))!, bounds);
    const lines = await run(false);
    assert.deepEqual(
      listTimes([...lines, ...(await run(true))]),
      listTimes(await search(`${ALL} ${words}`, bounds)),
      JSON.stringify(filter),
    );
    return lines;
  };
  /** Returns the server's counts for the histogram, which has a bar for each minute. */
  const countLines = async (query: string, by = "", bounds = {}) => {
    const { series }: LineCounts = (
      await getJson("line_counts", { query, step: "60", by, ...bounds })
    ).data;
    return series.flatMap(({ value, level, counts }) =>
      counts.map(([ms, lines]) => ({ value, level: parseLevel(level), ms, lines })),
    );
  };
  return { logs, all, getJson, fetchLines, translate, search, click, countLines };
}

function sumLines(counts: readonly { lines: number }[]): number {
  return counts.reduce((sum, { lines }) => sum + lines, 0);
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
      const expected = Map.groupBy(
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

  test(`each level, legend row and bar of the histogram opens its lines, seed ${seed}`, async () => {
    const { all, search, click, countLines } = await startServer(seed);
    const counts = await countLines(ALL);
    for (const level of SHOWN_LEVELS) {
      const expected = all.filter((line) => line.level === level);
      assert.equal(sumLines(counts.filter((count) => count.level === level)), expected.length);
      const others = SHOWN_LEVELS.filter((other) => other !== level);
      for (const [levels, lines] of [
        [[level], expected],
        [others, all.filter((line) => line.level !== level)],
      ] as const) {
        const words = withLevels("", levels);
        assert.deepEqual(listTimes(await search(`${ALL} ${words}`)), listTimes(lines), words);
      }
    }
    for (const [ms, bar] of Map.groupBy(counts, (count) => count.ms)) {
      const bounds = { start: `${ms}000000`, end: `${ms + 60_000}000000` };
      assert.equal((await search(ALL, bounds)).length, sumLines(bar));
    }
    for (const name of ["user", "host_extracted"]) {
      const field = { name, origin: "text" } as const;
      const grouped = await countLines(withParser(ALL, field).query, name);
      for (const [value, row] of Map.groupBy(grouped, (count) => count.value))
        assert.equal(
          (await click({ kind: "field", field: { ...field, value } })).length,
          sumLines(row),
          `${name}=${value}`,
        );
    }
  });

  test(`each outlier and each message of the overview opens its lines, seed ${seed}`, async () => {
    const { getJson, translate, search, click, countLines } = await startServer(seed);
    const atSecond = (second: number) => `${START + BigInt(second) * 1_000_000_000n}`;
    const bounds = { start: atSecond(121), end: atSecond(181) };
    const baseline = { baseline_start: atSecond(0), baseline_end: atSecond(241) };
    const outliers: Outliers = (await getJson("outliers", { query: ALL, ...bounds, ...baseline }))
      .data;
    assert.ok(outliers.fields.length > 0 && outliers.patterns.length > 0);
    for (const { name, value, isStreamLabel, lines } of outliers.fields) {
      const field = { name, value, origin: isStreamLabel ? "stream" : "text" } as const;
      assert.equal((await click({ kind: "field", field }, { bounds })).length, lines, name);
    }
    for (const { regex, lines } of outliers.patterns.filter(({ onset }) => !onset)) {
      const filter = { kind: "regex", regex } as const;
      const { logql } = applyFilter({ logql: ALL, words: "" }, filter);
      const counted = sumLines(await countLines(logql, "", bounds));
      assert.equal((await click(filter, { bounds })).length, counted, regex);
      // The sample leaves out a line that it takes for the start of a trace.
      assert.ok(counted >= lines, regex);
    }

    const words = withLevels("", ["error"]);
    for (const { regex, lines } of await groupLines(await search(`${ALL} ${words}`), 4)) {
      const filter = { kind: "regex", regex } as const;
      const query = await translate(joinInput(applyFilter({ logql: ALL, words }, filter))!);
      assert.equal(sumLines(await countLines(query)), lines.length, regex);
      assert.deepEqual(listTimes(await click(filter, { words })), listTimes(lines), regex);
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
    const { logs, getJson, search } = await startServer(seed);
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
    const edges = [0, 1, 2, 3];
    const query = buildBucketQuery(ALL, field, edges);
    const { values } = (await getJson("top_values", { query, field: BUCKET_LABEL })).data;
    assert.equal(values.length, 2);
    for (const { value, lines } of values) {
      const range = { from: edges[Number(value)]!, to: edges[Number(value) + 1]! };
      assert.equal((await search(`${ALL} ${withValueRange("", field, range)}`)).length, lines);
    }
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
