/**
 * Tests that `index/stats`, the volume routes and `max_query_bytes_read` use accurate sizes for
 * small and unflushed streams.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";

const LINE = "x".repeat(40);
const SELECTOR = { query: '{app="a"}' };

/**
 * Starts a server with one unflushed stream that has the given number of 40-byte lines, one per
 * second.
 */
async function setup({
  lines,
  maxQueryBytesRead = 0,
}: {
  lines: number;
  maxQueryBytesRead?: number;
}): Promise<InMemoryServer> {
  const server = await new InMemoryServer({
    limits: { volumeEnabled: true, maxQueryBytesRead },
  }).start();
  if (lines > 0) {
    await server.push(
      { app: "a" },
      Array.from({ length: lines }, (_, second) => [second, LINE] as const),
    );
  }
  return server;
}

async function getJson(
  server: InMemoryServer,
  path: string,
  params: Readonly<Record<string, string>> = {},
) {
  const response = await server.get(path, { ...SELECTOR, ...params });
  assert.equal(response.status, 200);
  return (await response.json()) as { data: { resultType: string; result: unknown[] } };
}

test("the size of a small in-memory stream is the size of its lines", async () => {
  const server = await setup({ lines: 2 });
  const stats: unknown = await getJson(server, "index/stats");
  assert.deepEqual(stats, { streams: 1, chunks: 1, bytes: 80, entries: 2 });
  const [sample] = (await getJson(server, "index/volume")).data.result as { value: unknown[] }[];
  assert.equal(sample!.value[1], "80");
});

test("a stream that is partly outside the range is counted proportionally", async () => {
  // Three lines span two seconds, and the request covers the first second.
  const end = String(1_700_000_001_000_000_000n);
  const start = String(1_699_999_000_000_000_000n);
  const stats: unknown = await getJson(await setup({ lines: 3 }), "index/stats", { start, end });
  // Half of the 120 bytes and of the three entries is counted, rounded down.
  assert.deepEqual(stats, { streams: 1, chunks: 1, bytes: 60, entries: 1 });
});

test("max_query_bytes_read counts the bytes of small streams", async () => {
  const send = async (limit: number) =>
    (await setup({ lines: 2, maxQueryBytesRead: limit })).get("query_range", SELECTOR);
  const rejected = await send(79);
  assert.equal(rejected.status, 400);
  assert.match(
    await rejected.text(),
    /^the query would read too many bytes \(query: 80 B, limit: /,
  );
  assert.equal((await send(80)).status, 200);
});

test("volume_range returns an empty vector without data, and a matrix with data", async () => {
  const range = { step: "60" };
  const { data: withoutData } = await getJson(
    await setup({ lines: 0 }),
    "index/volume_range",
    range,
  );
  assert.deepEqual([withoutData.resultType, withoutData.result], ["vector", []]);
  const { data: withData } = await getJson(await setup({ lines: 2 }), "index/volume_range", range);
  assert.deepEqual([withData.resultType, withData.result.length], ["matrix", 1]);
});

/** Returns the byte counts of each app. */
async function fetchVolumesByApp(
  server: InMemoryServer,
  path: string,
  params: Readonly<Record<string, string>>,
): Promise<Record<string, readonly number[]>> {
  const { data } = await getJson(server, path, { query: '{app=~".+"}', ...params });
  const result = data.result as {
    metric: { app: string };
    value?: [number, string];
    values?: [number, string][];
  }[];
  return Object.fromEntries(
    result.map(({ metric, value, values = [value!] }) => {
      return [metric.app, values.map(([, bytes]) => Number(bytes))];
    }),
  );
}

function isWithinFivePercent(got: number, want: number): boolean {
  return Math.abs(got - want) <= 0.05 * want;
}

test("volumes of small streams are accurate before and after a flush", async () => {
  const server = await new InMemoryServer({ limits: { volumeEnabled: true } }).start();
  const sizes = { a: 240, b: 1800, c: 5520, d: 26_400 };
  for (const [app, bytes] of Object.entries(sizes)) {
    // Spread the lines over half an hour, which is three 10-minute steps. A step begins 400 seconds
    // after START.
    const line = "x".repeat(bytes / 120);
    await server.push(
      { app },
      Array.from({ length: 120 }, (_, index) => [401 + index * 15, line] as const),
    );
  }
  for (const location of ["memory", "bucket"]) {
    if (location === "bucket") await server.flush();
    const totals = await fetchVolumesByApp(server, "index/volume", { targetLabels: "app" });
    const steps = await fetchVolumesByApp(server, "index/volume_range", { step: "10m" });
    for (const [app, bytes] of Object.entries(sizes)) {
      assert.ok(
        isWithinFivePercent(totals[app]![0]!, bytes),
        `${location} ${app}: ${totals[app]}, want ${bytes}`,
      );
      assert.equal(steps[app]!.length, 3);
      for (const step of steps[app]!) {
        assert.ok(isWithinFivePercent(step, bytes / 3), `${location} ${app}: ${steps[app]}`);
      }
    }
  }
});

test("volumes of short steps add up to the total", async () => {
  const server = await new InMemoryServer({ limits: { volumeEnabled: true } }).start();
  const lines = Array.from({ length: 3000 }, (_, second) => [second, "x".repeat(42)] as const);
  await server.push({ app: "a" }, lines);
  for (const location of ["memory", "bucket"]) {
    if (location === "bucket") await server.flush();
    for (const step of ["5m", "1m", "12s"]) {
      const { a } = await fetchVolumesByApp(server, "index/volume_range", { step });
      const sum = a!.reduce((total, bytes) => total + bytes, 0);
      // The total is 3000 lines of 42 bytes.
      assert.ok(isWithinFivePercent(sum, 126_000), `${location}, steps of ${step}: ${sum}`);
    }
  }
});

test("the first point is at the start time, and later points are aligned to the step", async () => {
  const server = await setup({ lines: 3000 });
  const start = String(1_700_000_005_000_000_000n);
  const end = String(1_700_000_607_000_000_000n);
  const { data } = await getJson(server, "index/volume_range", { start, end, step: "10m" });
  const [{ values }] = data.result as [{ values: [number, string][] }];
  // 1,700,000,400 is the next multiple of ten minutes.
  assert.deepEqual(
    values.map(([time]) => time),
    [1_700_000_005, 1_700_000_400],
  );
});

test("volume counts only streams with all target labels, and {} matches every stream", async () => {
  const server = await setup({ lines: 2 });
  await server.push({ app: "b", env: "x" }, [[1, LINE]]);
  const countSeries = async (params: Record<string, string>) =>
    (await getJson(server, "index/volume", params)).data.result.length;
  assert.equal(await countSeries({ query: '{app=~".+"}', targetLabels: "app" }), 2);
  assert.equal(await countSeries({ query: '{app=~".+"}', targetLabels: "app,env" }), 1);
  assert.equal(await countSeries({ query: '{app=~".+"}', targetLabels: "app,nothing" }), 0);
  assert.equal(await countSeries({ query: "{}" }), 2);
});

test("index routes reject queries with more than a selector", async () => {
  const server = await setup({ lines: 2 });
  for (const path of ["index/stats", "index/volume", "index/volume_range"]) {
    for (const query of ['{app="a"} |= "login"', '{app="a"} | json', 'rate({app="a"}[1m])']) {
      const response = await server.get(path, { query });
      assert.equal(response.status, 400, `${path} ${query}`);
      assert.equal((await response.text()).trim(), "only label matchers are supported");
    }
  }
});
