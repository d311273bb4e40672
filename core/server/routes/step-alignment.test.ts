/**
 * Tests the setting `query_range.align_queries_with_step`. It rounds a metric query's start and end
 * down to multiples of its step, and leaves log queries unchanged.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";

interface ResponseBody {
  readonly data: {
    readonly result: readonly {
      readonly values: readonly (readonly [time: number | string, value: string])[];
    }[];
  };
}

/**
 * Pushes lines at seconds 1 and 70. Then runs a query from second 5 to 135 with
 * a 60-second step, and returns the timestamps in its result.
 */
async function queryTimestamps(query: string, { alignQueries }: { alignQueries: boolean }) {
  const server = await new InMemoryServer({ http: { alignQueries } }).start();
  await server.push({ app: "x" }, [
    [1, "one"],
    [70, "two"],
  ]);

  const start = START + 5_000_000_000n;
  const end = START + 135_000_000_000n;
  const params = { query, step: "60", start: `${start}`, end: `${end}`, limit: "10" };
  const response = (await (await server.get("query_range", params)).json()) as ResponseBody;
  return response.data.result.flatMap(({ values }) => values.map(([time]) => time));
}

test("an aligned query has no step past its end", async () => {
  const startSeconds = Number(START / 1_000_000_000n);
  // START is 20 seconds past the minute, so whole minutes come 40, 100 and 160 seconds later.
  assert.equal(startSeconds % 60, 20);
  const metricQuery = 'count_over_time({app="x"}[5m])';
  // Without alignment, splitting by time may put the last step past the end.
  assert.deepEqual(await queryTimestamps(metricQuery, { alignQueries: false }), [
    startSeconds + 40,
    startSeconds + 100,
    startSeconds + 160,
  ]);
  assert.deepEqual(await queryTimestamps(metricQuery, { alignQueries: true }), [
    startSeconds + 40,
    startSeconds + 100,
  ]);
});

test("a log query keeps its requested time range", async () => {
  assert.deepEqual(await queryTimestamps('{app="x"}', { alignQueries: true }), [
    `${START + 70_000_000_000n}`,
  ]);
});
