/**
 * Regression tests for queries that an optimization once got wrong. The first group runs metric
 * queries on flushed and indexed lines. The second checks that stages such as `sort` and `first`
 * apply to the whole time range, although a query frontend normally splits that range into parts.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import { lokits, type RunningServer, startServer } from "../testing/process.ts";

const START_SECONDS = Date.parse("2024-03-05T10:00:00Z") / 1000;
const timestampAt = (seconds: number) => `${START_SECONDS + seconds}000000000`;
/**
 * Builds one entry per second. `entry` gets an index from 0 and returns the line and any metadata.
 */
const buildEntries = (count: number, entry: (index: number) => unknown[]) =>
  Array.from({ length: count }, (_, index) => [timestampAt(index + 1), ...entry(index)]);

const STREAMS = [
  {
    stream: { app: "api", workers: "8" },
    values: buildEntries(1000, (ms) => [JSON.stringify({ ms, upstream_ms: 2 })]),
  },
  { stream: { app: "db" }, values: buildEntries(1000, (n) => [`took=${n}s size=${n}kB`]) },
  {
    stream: { app: "marked" },
    values: buildEntries(10, (index) => ["x", index === 3 ? { __error__: "mine" } : {}]),
  },
  // The metadata `level` clashes with the label, and its replacement name `level_extracted` is
  // taken.
  {
    stream: { app: "clash", level: "info" },
    values: [
      [timestampAt(1), "a", { level_extracted: "m", level: "Error" }],
      [timestampAt(2), "b", { level: "Error", level_extracted: "m" }],
    ],
  },
  // These lines are 20 minutes apart, alternate between two users, and all lie in the first 10,800
  // seconds.
  {
    stream: { app: "slow" },
    values: [90, 10, 80, 20, 70, 30, 60, 40, 50].map((took, index) => [
      timestampAt(60 + 1200 * index),
      `took=${took} user=u${index % 2}`,
    ]),
  },
  { stream: { app: "slow", pod: "b" }, values: [[timestampAt(15_000), "took=85"]] },
];

let folder: string;
let server: RunningServer;
let frontend: RunningServer;

async function start(target: string, settings: object = {}): Promise<RunningServer> {
  const file = join(folder, `${target}.yaml`);
  const period = { from: "2020-01-01", store: "tsdb", object_store: "filesystem", schema: "v13" };
  const config = {
    target,
    auth_enabled: false,
    server: {
      http_listen_address: "127.0.0.1",
      grpc_listen_address: "127.0.0.1",
      grpc_listen_port: 0,
    },
    common: {
      instance_addr: "127.0.0.1",
      path_prefix: join(folder, target),
      replication_factor: 1,
      ring: { kvstore: { store: "inmemory" } },
      storage: { filesystem: { chunks_directory: join(folder, "chunks") } },
    },
    ingester: { wal: { enabled: false } },
    schema_config: { configs: [{ ...period, index: { prefix: "index_", period: "24h" } }] },
    limits_config: { reject_old_samples: false, allow_structured_metadata: true },
    ...settings,
  };
  await writeFile(file, stringify(config));
  return await startServer([`-config.file=${file}`], { cwd: folder });
}

async function push(target: RunningServer): Promise<void> {
  const response = await fetch(`${target.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams: STREAMS }),
  });
  assert.equal(response.status, 204, await response.text());
}

before(async () => {
  folder = await mkdtemp(join(tmpdir(), "lokits-test-"));
  const writer = await start("all");
  // Stopping the writer flushes its lines, so the queries below must read them from the bucket.
  await push(writer).finally(() => writer.stop());
  const indexed = await lokits(["compact", "index", "--store", join(folder, "chunks")]);
  assert.equal(indexed.code, 0, indexed.stderr);
  server = await start("all");
  frontend = await start("query-frontend", { frontend: { downstream_url: server.url } });
});

after(async () => {
  await Promise.all([frontend?.stop("SIGKILL"), server?.stop("SIGKILL")]);
  await rm(folder, { recursive: true, force: true });
});

function queryInstant(query: string): Promise<Response> {
  return fetch(
    `${server.url}/loki/api/v1/query?${new URLSearchParams({ query, time: timestampAt(3600) })}`,
  );
}

// In "api" and "db", the fields `ms`, `took` and `size` count from 0 to 999 over 1000 lines.
for (const [query, expected] of [
  ['quantile_over_time(0.5, {app="api"} | json | unwrap ms | ms > 0 [1h]) by (app)', 500],
  ['max_over_time({app="api"} | json | unwrap ms | ms < 100 [1h]) by (app)', 99],
  ['max_over_time({app="db"} | logfmt | unwrap duration(took) | took < 1m [1h]) by (app)', 59],
  ['min_over_time({app="db"} | logfmt | unwrap bytes(size) | size > 5kB [1h]) by (app)', 6000],
  ['sum(sum_over_time({app="api"} | unwrap workers [1h]))', 8000],
  ['max_over_time({app="api"} | unwrap workers [1h]) by (app)', 8],
  ['avg_over_time({app="api"} | json | unwrap workers [1h]) by (app)', 8],
  ['sum(sum_over_time({app="api"} | json | label_format ms=upstream_ms | unwrap ms [1h]))', 2000],
  [
    'sum(sum_over_time({app="api"} | json | drop ms | label_format ms=upstream_ms | unwrap ms [1h]))',
    2000,
  ],
  ['sum(count_over_time({app="clash"} | level_extracted="m" [1h]))', 2],
] as const) {
  test(`stored lines: ${query}`, async () => {
    const { data } = (await (await queryInstant(query)).json()) as {
      data: { result: { value: [number, string] }[] };
    };
    assert.deepEqual(
      data.result.map(({ value }) => Number(value[1])),
      [expected],
    );
  });
}

test("stored lines: structured metadata named __error__ is a pipeline error", async () => {
  const response = await queryInstant('sum(count_over_time({app="marked"}[1h]))');
  assert.equal(response.status, 400);
  assert.match(await response.text(), /pipeline error: 'mine'/);
});

/** Each case queries the first `seconds` of the app "slow", and expects these values of `took`. */
const WHOLE_RANGE_CASES = [
  { stages: "sort by took desc", limit: 2, seconds: 10_800, expected: [90, 80] },
  { stages: "sort by took desc | first 2", limit: 100, seconds: 10_800, expected: [90, 80] },
  { stages: "sort by took desc", limit: 100, seconds: 1700, expected: [90, 10] },
  { stages: "distinct user", limit: 100, seconds: 10_800, expected: [10, 90] },
  {
    stages: "sort by took desc",
    limit: 100,
    seconds: 20_000,
    expected: [90, 85, 80, 70, 60, 50, 40, 30, 20, 10],
  },
  { stages: "first 1", limit: 100, seconds: 10_800, expected: [90] },
  { stages: "last 1", limit: 100, seconds: 10_800, expected: [50] },
];

for (const { stages, limit, seconds, expected } of WHOLE_RANGE_CASES) {
  test(`a frontend applies "${stages}" to the whole ${seconds} s range with limit ${limit}`, async () => {
    const params = new URLSearchParams({
      query: `{app="slow"} | logfmt | ${stages}`,
      limit: `${limit}`,
      direction: "forward",
      start: timestampAt(0),
      end: timestampAt(seconds),
    });
    for (const { url } of [server, frontend]) {
      const response = await fetch(`${url}/loki/api/v1/query_range?${params}`);
      const { data } = (await response.json()) as {
        data: { result: { stream: { took: string } }[] };
      };
      assert.deepEqual(
        data.result.map(({ stream }) => Number(stream.took)),
        expected,
      );
    }
  });
}
