/** `query_range.align_queries_with_step`: numbers are given at multiples of the step, lines for the time asked for. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Served, START } from "../../../fixtures/http/served.ts";

interface Answer {
  readonly data: {
    readonly result: readonly {
      readonly values: readonly (readonly [time: number | string, value: string])[];
    }[];
  };
}

async function given(alignQueries: boolean) {
  const served = await new Served({ http: { alignQueries } }).start();
  await served.push({ app: "x" }, [
    [1, "one"],
    [70, "two"],
  ]);
  const asked = async (query: string) => {
    const start = START + 5_000_000_000n;
    const end = START + 135_000_000_000n;
    const params = { query, step: "60", start: `${start}`, end: `${end}`, limit: "10" };
    const answer = (await (await served.get("query_range", params)).json()) as Answer;
    return answer.data.result.flatMap(({ values }) => values.map(([time]) => time));
  };
  return asked;
}

test("no step of a query is past its end", async () => {
  const first = Number(START / 1_000_000_000n);
  assert.equal(first % 60, 20);
  const numbers = 'count_over_time({app="x"}[5m])';
  // Where queries are cut by time the last step may lie past the end.
  assert.deepEqual(await (await given(false))(numbers), [first + 40, first + 100, first + 160]);
  assert.deepEqual(await (await given(true))(numbers), [first + 40, first + 100]);
});

test("lines are those of the time asked for", async () => {
  const asked = await given(true);
  assert.deepEqual(await asked('{app="x"}'), [`${START + 70_000_000_000n}`]);
});
