/**
 * Tests the `patterns` route, which groups similar log lines into templates such as `job <_> done`
 * and counts them over time. Each template must also work as a `|>` line filter.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { quote } from "../../lib/go/quote.ts";

const LINES: readonly TestLine[] = [
  [1, 'level=info msg="GET /cart" took=12ms'],
  [2, 'level=info msg="PUT /pay" took=3ms'],
  [14, 'level=error msg="<b>broken</b> \\"x\\"" code=7'],
  [15, '{"level":"warn","user":"ann","n":1}'],
  [16, '{"level":"warn","user":"bob","n":2}'],
];

interface Pattern {
  readonly pattern: string;
  readonly level: string;
  readonly samples: readonly (readonly [unixSeconds: number, lineCount: number])[];
}

async function setup(): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ patterns: true }).start();
  await server.push({ app: "x" }, LINES);
  return server;
}

async function fetchPatterns(
  server: InMemoryServer,
  params: Record<string, string>,
): Promise<Pattern[]> {
  const response = await server.get("patterns", params);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return (JSON.parse(text) as { data: Pattern[] }).data;
}

test("the response matches Loki's byte for byte", async () => {
  const server = await setup();
  const response = await server.get("patterns", { query: '{app="x"}', step: "10s" });
  assert.equal(response.headers.get("content-type"), "application/json; charset=UTF-8");
  assert.equal(
    await response.text(),
    '{"status":"success","data":[' +
      '{"pattern":"{\\"level\\":\\"warn\\",\\"user\\":\\u003c_\\u003e,\\"n\\":\\u003c_\\u003e}","level":"warn","samples":[[1700000010,2]]},' +
      '{"pattern":"level=error msg=\\"\\u003c_\\u003e \\\\\\"x\\\\\\"\\" code=\\u003c_\\u003e","level":"error","samples":[[1700000010,1]]},' +
      '{"pattern":"level=info msg=\\"GET /cart\\" took=\\u003c_\\u003e","level":"info","samples":[[1700000000,1]]},' +
      '{"pattern":"level=info msg=\\"PUT /pay\\" took=\\u003c_\\u003e","level":"info","samples":[[1700000000,1]]}' +
      "]}\n",
  );
});

test("the filter of each pattern finds as many lines as were counted", async () => {
  const server = await setup();
  for (const { pattern, samples } of await fetchPatterns(server, { query: '{app="x"}' })) {
    const query = `{app="x"} |> ${quote(pattern)}`;
    const response = await server.get("query_range", { query });
    const { data } = (await response.json()) as { data: { result: { values: unknown[] }[] } };
    const lines = data.result.flatMap(({ values }) => values).length;
    assert.equal(
      lines,
      samples.reduce((sum, [, count]) => sum + count, 0),
      query,
    );
  }
});

test("patterns respect the step, bounds and selector", async () => {
  const server = await setup();
  const samples = async (params: Record<string, string>) =>
    (await fetchPatterns(server, { query: '{app="x"}', ...params })).map(
      (series) => series.samples,
    );
  // Steps are aligned to the minute, which begins 20 seconds before START.
  assert.deepEqual(await samples({ step: "60s" }), [
    [[1_699_999_980, 2]],
    [[1_699_999_980, 1]],
    [[1_699_999_980, 1]],
    [[1_699_999_980, 1]],
  ]);
  assert.deepEqual(await samples({ step: "10s", end: String(START + 9_000_000_000n) }), [
    [[1_700_000_000, 1]],
    [[1_700_000_000, 1]],
  ]);
  assert.deepEqual(await fetchPatterns(server, { query: '{app="y"}' }), []);
  assert.deepEqual(await fetchPatterns(server, { query: '{app="x"}', start: "2", end: "1" }), []);
});

test("invalid queries get 400, and a server without patterns responds 404", async () => {
  const server = await setup();
  const send = async (params: Record<string, string>, from = server) => {
    const response = await from.get("patterns", params);
    return [response.status, await response.text()];
  };
  // Only selectors are accepted, because patterns are counted at ingestion and cannot be filtered
  // by line.
  for (const query of ['rate({app="x"}[1m])', '{app="x"} |= "GET"', '{app="x"} | json']) {
    assert.deepEqual(await send({ query }), [400, "only label matchers are supported"]);
  }
  assert.equal((await send({ query: "" }))[0], 400);
  const serverWithoutPatterns = await new InMemoryServer().start();
  assert.deepEqual(await send({ query: '{app="x"}' }, serverWithoutPatterns), [404, "not found"]);
});

test("empty steps between the first and last line have a count of 0", async () => {
  const server = await new InMemoryServer({ patterns: true }).start();
  await server.push({ app: "x" }, [
    [1, "job 1 done"],
    [41, "job 2 done"],
  ]);
  const samples = async (step: string) =>
    (await fetchPatterns(server, { query: '{app="x"}', step })).map((series) => series.samples);
  assert.deepEqual(await samples("20s"), [
    [
      [1_700_000_000, 1],
      [1_700_000_020, 0],
      [1_700_000_040, 1],
    ],
  ]);
  // As in Loki, empty steps are left out at the minimum step of ten seconds.
  assert.equal((await samples("10s"))[0]!.length, 2);
});

test("lines that were rejected make no patterns", async () => {
  const server = await new InMemoryServer({
    patterns: true,
    limits: { perStreamRateLimit: 1, perStreamRateLimitBurst: 23 },
  }).start();
  await server.push({ app: "x" }, [[1, "one"]]);
  // The first line fits the 20 bytes that are left of the burst, and the second does not.
  await assert.rejects(
    server.push({ app: "x" }, [
      [2, "one"],
      [3, "this is far too much"],
    ]),
  );
  const found = await fetchPatterns(server, { query: '{app="x"}' });
  assert.deepEqual(
    found.map(({ pattern }) => pattern),
    ["one"],
  );
});
