/**
 * Tests the `explain` route, which prints a query's plan and estimated cost and, with
 * `analyze=true`, runs the query and adds what it actually read.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";

const QUERY_TIME = String(START + 100n * 10n ** 9n);

/**
 * Stores streams `a` and `b`, each with one line per second for 100 seconds. Every fourth line is
 * an error, and `n` is the line's second.
 */
async function setup({ flushed }: { flushed: boolean }): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ indexSegments: false }).start();
  for (const app of ["a", "b"]) {
    const lines = Array.from(
      { length: 100 },
      (_, second): TestLine => [second, `level=${second % 4 === 0 ? "error" : "info"} n=${second}`],
    );
    await server.push({ app }, lines);
  }
  if (flushed) await server.flush();
  return server;
}

async function explainLines(
  server: InMemoryServer,
  params: Record<string, string>,
): Promise<string[]> {
  const response = await server.get("explain", params);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  assert.equal(response.headers.get("content-type"), "text/plain; charset=utf-8");
  return text.trimEnd().split("\n");
}

test("explain prints the plan and index estimates without running the query", async () => {
  const server = await setup({ flushed: true });
  const query = '{app="a"} |= "error" | logfmt';
  const [heading, ...lines] = await explainLines(server, { query, limit: "5" });
  assert.equal(heading, "5 lines backward");
  assert.deepEqual(lines.slice(0, 3), [
    "  | logfmt",
    '  |= "error"',
    '  scan {app="a"} from 2023-11-14T22:13:20Z before 2023-11-14T23:13:20Z',
  ]);
  assert.match(lines[3]!, /^ {4}estimated: 1 stream, [1-9]\d* chunks?, 100 lines, .*B$/);
  assert.equal(lines.length, 4);
});

test("analyze prints the number of lines after each stage and the size of the result", async () => {
  for (const flushed of [false, true]) {
    const server = await setup({ flushed });
    const query = '{app=~".+"} |= "error" | logfmt | n >= 80';
    const lines = await explainLines(server, { query, analyze: "true" });
    const withoutTimings = lines.map((line) => line.replace(/\d+\.\d+ms/g, "_ms"));
    // The measurements follow six lines: the heading, three stages, the scan and its estimate.
    assert.match(
      withoutTimings[6]!,
      /^ {4}actual: 2 streams, [1-9]\d* chunks?, \d+ blocks, 200 lines, /,
    );
    assert.equal(
      withoutTimings[7],
      '    200 lines in the time range, 50 after |= "error", 50 after | logfmt, 10 after | n>=80',
    );
    assert.equal(withoutTimings.at(-1), "returned 10 lines in _ms");
  }
});

test("analyze adds up the windows in which a log query reads many days", async () => {
  const server = await setup({ flushed: true });
  const day = 86_400n * 10n ** 9n;
  const range = { start: String(START - 12n * day), end: String(START + 12n * day) };
  for (const direction of ["forward", "backward"]) {
    const params = { query: '{app="a"} |= "error"', ...range, direction, analyze: "true" };
    const text = (await explainLines(server, params)).join("\n");
    assert.equal(text.match(/actual: 1 stream, 1 chunk,/g)?.length, 1, text);
    assert.match(text, /100 lines in the time range, 25 after/);
  }
});

test("analyze says why text was read when no line is stored yet", async () => {
  const server = await new InMemoryServer().start();
  await server.push({ app: "a" }, [[1, "GET /cart 200"]]);
  const query = 'sum by (path) (count_over_time({app="a"} | pattern "<_> <path> <_>" [5m]))';
  const lines = await explainLines(server, { query, time: QUERY_TIME, analyze: "true" });
  assert.match(lines.join("\n"), /text read from 1 chunk: pattern reads the line/);
});

test("each scan of a metric query is reported separately", async () => {
  const server = await setup({ flushed: true });
  const query =
    'sum(count_over_time({app="a"} |= "error" [1m])) / sum(count_over_time({app="b"}[1m]))';
  const lines = await explainLines(server, { query, time: QUERY_TIME, analyze: "true" });
  const scanLines = lines.filter((line) => /estimated:|actual:|time range/.test(line));
  // The minute before second 100 contains the lines 41 to 99, of which 14 are errors.
  assert.deepEqual(
    scanLines.map((line) => (line.includes("time range") ? line : line.split(",")[0]!).trim()),
    [
      "estimated: 1 stream",
      "actual: 1 stream",
      '59 lines in the time range, 14 after |= "error"',
      "estimated: 1 stream",
      "actual: 1 stream",
      "59 lines in the time range",
    ],
  );
});

test("explain responds in JSON on request", async () => {
  const server = await setup({ flushed: false });
  const params = { query: 'rate({app="a"}[1m])', analyze: "true" };
  for (const [extraParams, headers] of [
    [{ format: "json" }, {}],
    [{}, { Accept: "application/json" }],
  ] as const) {
    const response = await server.get("explain", { ...params, ...extraParams }, headers);
    assert.match(response.headers.get("content-type")!, /^application\/json/);
    const { status, data } = (await response.json()) as { status: string; data: Explained };
    assert.equal(status, "success");
    assert.equal(data.plan.kind, "metric");
    assert.deepEqual(
      data.estimates.map(({ streams, entries }) => [streams, entries]),
      [[1, 100]],
    );
    assert.equal(data.analysis.scans[0]!.lines, 100);
    assert.equal(data.analysis.found, "1 series");
    // 14 seconds is the default step for the default range of one hour.
    assert.match(data.text, /^\d+ steps of 14s from /);
  }
});

interface Explained {
  readonly text: string;
  readonly plan: { readonly kind: string };
  readonly estimates: readonly { readonly streams: number; readonly entries: number }[];
  readonly analysis: { readonly found: string; readonly scans: readonly { lines: number }[] };
}

test("an invalid query gets a parse error", async () => {
  const server = await setup({ flushed: false });
  const response = await server.get("explain", { query: "{" });
  assert.equal(response.status, 400);
  assert.match(await response.text(), /^parse error at line 1, col 2: /);
});

test("explain names the regex filters that Loki evaluates differently", async () => {
  const server = await setup({ flushed: false });
  const logQuery =
    '{app=~"a.*"} |~ "level" !~ "GET.*(404|500)" | logfmt | level=~"info" or n=~"5.*"';
  for (const params of [
    { query: logQuery },
    { query: `rate(${logQuery} [1m])`, analyze: "true" },
  ]) {
    const lines = await explainLines(server, params);
    assert.deepEqual(
      lines.filter((line) => line.includes("Loki")),
      [
        'differs from Loki: !~ "GET.*(404|500)": the regex matches "GETx404" here, but not in Loki',
        'differs from Loki: | n=~"5.*": the regex matches "x5x" in Loki, but not here',
      ],
    );
  }
});
