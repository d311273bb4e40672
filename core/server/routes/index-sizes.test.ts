/** Sizes of what is in memory only: statistics, volumes and the limit on bytes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Served } from "../../../fixtures/http/served.ts";

const LINE = "x".repeat(40);
const SELECTOR = { query: '{app="a"}' };

async function given(lines: number, maxQueryBytesRead = 0): Promise<Served> {
  const served = await new Served({ limits: { volumeEnabled: true, maxQueryBytesRead } }).start();
  if (lines > 0) {
    await served.push(
      { app: "a" },
      Array.from({ length: lines }, (_, second) => [second, LINE] as const),
    );
  }
  return served;
}

async function json(served: Served, path: string, params: Readonly<Record<string, string>> = {}) {
  const response = await served.get(path, { ...SELECTOR, ...params });
  assert.equal(response.status, 200);
  return (await response.json()) as { data: { resultType: string; result: unknown[] } };
}

test("a small stream in memory weighs what its lines weigh", async () => {
  const served = await given(2);
  const stats: unknown = await json(served, "index/stats");
  assert.deepEqual(stats, { streams: 1, chunks: 1, bytes: 80, entries: 2 });
  const [sample] = (await json(served, "index/volume")).data.result as { value: unknown[] }[];
  assert.equal(sample!.value[1], "80");
});

test("of a small stream that lies partly outside its share counts", async () => {
  // Three lines over two seconds, of which the first is asked for.
  const end = String(1_700_000_001_000_000_000n);
  const start = String(1_699_999_000_000_000_000n);
  const stats: unknown = await json(await given(3), "index/stats", { start, end });
  assert.deepEqual(stats, { streams: 1, chunks: 1, bytes: 60, entries: 1 });
});

test("max_query_bytes_read looks at the bytes of small streams", async () => {
  const ask = async (limit: number) => (await given(2, limit)).get("query_range", SELECTOR);
  const refused = await ask(79);
  assert.equal(refused.status, 400);
  assert.match(await refused.text(), /^the query would read too many bytes \(query: 80 B, limit: /);
  assert.equal((await ask(80)).status, 200);
});

test("volumes of a time without data are a vector, with data a matrix", async () => {
  const range = { step: "60" };
  const { data: none } = await json(await given(0), "index/volume_range", range);
  assert.deepEqual([none.resultType, none.result], ["vector", []]);
  const { data: some } = await json(await given(2), "index/volume_range", range);
  assert.deepEqual([some.resultType, some.result.length], ["matrix", 1]);
});

/** Bytes of each app, in memory and then out of the bucket. */
async function volumes(
  served: Served,
  path: string,
  params: Readonly<Record<string, string>>,
): Promise<Record<string, readonly number[]>> {
  const { data } = await json(served, path, { query: '{app=~".+"}', ...params });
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

function isClose(got: number, want: number): boolean {
  return Math.abs(got - want) <= 0.05 * want;
}

test("small streams weigh what they are, before a flush and after it", async () => {
  const served = await new Served({ limits: { volumeEnabled: true } }).start();
  const sizes = { a: 240, b: 1800, c: 5520, d: 26_400 };
  for (const [app, bytes] of Object.entries(sizes)) {
    // For half an hour, from the beginning of a step on.
    const line = "x".repeat(bytes / 120);
    await served.push(
      { app },
      Array.from({ length: 120 }, (_, index) => [401 + index * 15, line] as const),
    );
  }
  for (const place of ["memory", "bucket"]) {
    if (place === "bucket") await served.flush();
    const whole = await volumes(served, "index/volume", { targetLabels: "app" });
    const steps = await volumes(served, "index/volume_range", { step: "10m" });
    for (const [app, bytes] of Object.entries(sizes)) {
      assert.ok(isClose(whole[app]![0]!, bytes), `${place} ${app}: ${whole[app]}, want ${bytes}`);
      assert.equal(steps[app]!.length, 3);
      for (const step of steps[app]!) {
        assert.ok(isClose(step, bytes / 3), `${place} ${app}: ${steps[app]}`);
      }
    }
  }
});

test("the sum of short steps is the whole, also of a minute and less", async () => {
  const served = await new Served({ limits: { volumeEnabled: true } }).start();
  const lines = Array.from({ length: 3000 }, (_, second) => [second, "x".repeat(42)] as const);
  await served.push({ app: "a" }, lines);
  for (const place of ["memory", "bucket"]) {
    if (place === "bucket") await served.flush();
    for (const step of ["5m", "1m", "12s"]) {
      const { a } = await volumes(served, "index/volume_range", { step });
      const sum = a!.reduce((total, bytes) => total + bytes, 0);
      assert.ok(isClose(sum, 126_000), `${place}, steps of ${step}: ${sum}`);
    }
  }
});

test("the first point is where the time begins, the others on the grid of the step", async () => {
  const served = await given(3000);
  const start = String(1_700_000_005_000_000_000n);
  const end = String(1_700_000_607_000_000_000n);
  const { data } = await json(served, "index/volume_range", { start, end, step: "10m" });
  const [{ values }] = data.result as [{ values: [number, string][] }];
  assert.deepEqual(
    values.map(([time]) => time),
    [1_700_000_005, 1_700_000_400],
  );
});

test("only streams that have all labels asked for count; {} is every stream", async () => {
  const served = await given(2);
  await served.push({ app: "b", env: "x" }, [[1, LINE]]);
  const of = async (params: Record<string, string>) =>
    (await json(served, "index/volume", params)).data.result.length;
  assert.equal(await of({ query: '{app=~".+"}', targetLabels: "app" }), 2);
  assert.equal(await of({ query: '{app=~".+"}', targetLabels: "app,env" }), 1);
  assert.equal(await of({ query: '{app=~".+"}', targetLabels: "app,nothing" }), 0);
  assert.equal(await of({ query: "{}" }), 2);
});

test("what would be dropped without a word is refused", async () => {
  const served = await given(2);
  for (const path of ["index/stats", "index/volume", "index/volume_range"]) {
    for (const query of ['{app="a"} |= "login"', '{app="a"} | json', 'rate({app="a"}[1m])']) {
      const response = await served.get(path, { query });
      assert.equal(response.status, 400, `${path} ${query}`);
      assert.equal((await response.text()).trim(), "only label matchers are supported");
    }
  }
});
