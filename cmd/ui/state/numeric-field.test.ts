/**
 * Tests the LogQL that the web UI generates to chart a numeric log field. The queries run on an
 * in-memory server, and their average and histogram must match what the test computes directly.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { compileSearch } from "../../../core/logql/search/translate.ts";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import {
  BUCKET_LABEL,
  buildBucketQuery,
  buildStatisticQuery,
  chooseEdges,
  detectNumericField,
  splitValueRange,
  withValueRange,
} from "./numeric-field.ts";

const SELECTOR = '{app="a"}';
/** The hour in which the test server places the pushed lines, in Unix seconds. */
const BOUNDS = { start: "1700000000", end: "1700003600", time: "1700003600" };

/** Each case has the values as they are logged, and as numbers in ascending order. */
const CASES = [
  { name: "took_ms", texts: ["0", "5", "7", "10", "3005"], values: [0, 5, 7, 10, 3005] },
  { name: "offset", texts: ["-0.3", "0.1", "0.3"], values: [-0.3, 0.1, 0.3] },
  { name: "took", texts: ["300µs", "7ms", "1m10s"], values: [0.0003, 0.007, 70] },
  { name: "size", texts: ["0B", "1KiB", "2MB"], values: [0, 1024, 2e6] },
];

for (const { name, texts, values } of CASES) {
  test(`each bucket of ${name} counts the lines that its range selects`, async () => {
    const server = await new InMemoryServer({}).start();
    // Each value is logged twice, as logfmt and as JSON, so all counts below are doubled. The
    // placeholder "-" must be ignored.
    const lines = [...texts, "-"].flatMap((text) => [`${name}=${text}`, `{"${name}":"${text}"}`]);
    await server.push(
      { app: "a" },
      [...lines, "no field"].map((line, index) => [index + 1, line]),
    );
    // Every line has the label `app`, so by default `top_values` counts all matching lines.
    const fetchData = async (route: string, query: string, field = "app") => {
      const response = await server.request(
        `/loki/api/v1/${route}?${new URLSearchParams({ ...BOUNDS, query, field })}`,
      );
      assert.equal(response.status, 200, await response.clone().text());
      return (await response.json()).data;
    };
    const field = detectNumericField(name, [...texts, "-"])!;
    const average = await fetchData(
      "query",
      buildStatisticQuery("average", { logQuery: SELECTOR, field, range: "[1h]", by: "" }),
    );
    const expectedAverage = values.reduce((sum, value) => sum + value) / values.length;
    assert.equal(Number(average.result[0].value[1]).toFixed(6), expectedAverage.toFixed(6));

    const edges = chooseEdges({ min: values[0]!, p50: values[1]!, max: values.at(-1)! }, field);
    const buckets = await fetchData(
      "top_values",
      buildBucketQuery(SELECTOR, field, edges),
      BUCKET_LABEL,
    );
    assert.equal(buckets.lines, 2 * values.length);
    for (const bucket of buckets.values) {
      const range = { from: edges[Number(bucket.value)]!, to: edges[Number(bucket.value) + 1]! };
      const expected = 2 * values.filter((value) => value >= range.from && value < range.to).length;
      const words = withValueRange("", field, range);
      const selected = await fetchData("top_values", compileSearch({ logql: SELECTOR, words }));
      assert.deepEqual([bucket.lines, selected.lines], [expected, expected], words);
      assert.deepEqual(splitValueRange(words, field), { words: "", range });
    }
  });
}

test("chooseEdges() covers any values with a few ascending edges", async () => {
  const value = fc.oneof(
    fc.integer(),
    fc.nat(20),
    fc.double({ min: -1e18, max: 1e18, noNaN: true }),
  );
  const check = (sample: [number, number, number]) => {
    const [min, p50, max] = sample.sort((a, b) => a - b);
    const edges = chooseEdges({ min, p50, max }, { name: "a", unit: "number" });
    assert.ok(edges[0]! <= min && edges.at(-1)! > max && edges.length <= 40);
    assert.ok(edges.slice(1).every((edge, index) => edge > edges[index]!));
  };
  await fc.assert(fc.property(fc.tuple(value, value, value), check), { seed: 1, numRuns: 1000 });
});

test("identifiers and text are not numeric fields", () => {
  for (const name of ["status", "http_code", "userId", "pid"])
    assert.equal(detectNumericField(name, ["200"]), undefined);
  assert.equal(detectNumericField("user", ["ann", "7"]), undefined);
});
