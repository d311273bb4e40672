/** Tests the fleet benchmark's workload generator and its report. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { drawQueries } from "./queries.ts";
import { type Column, digestResponse, findProblems, formatTable } from "./report.ts";
import { Workload } from "./workload.ts";

function generate(seed: number) {
  const workload = new Workload({ seed, lines: 500, days: 1 });
  return { entries: [...workload.entries()], queries: drawQueries(workload) };
}

test("a seed reproduces its run, and another seed shares no query with it", () => {
  const first = generate(1);
  assert.deepEqual(generate(1), first);
  const texts = new Set([...first.queries, ...generate(2).queries].map(({ logql }) => logql));
  assert.equal(texts.size, 2 * first.queries.length);
});

test("searched ids occur once, and absent ones never", () => {
  const { entries, queries } = generate(3);
  const text = JSON.stringify(entries);
  const counts = (name: string) =>
    queries
      .filter(({ family }) => family === name)
      .map(({ logql }) => text.split(logql.split('"').at(-2)!).length - 1)
      .join("");
  assert.deepEqual(["id_in_line", "id_in_metadata", "absent_id"].map(counts), [
    "11111",
    "11111",
    "00000",
  ]);
});

test("the report shows ratios and names the column whose result differs", () => {
  const query = generate(1).queries[0]!;
  const column = (name: string, ms: number, sample: string): Column => {
    const body = JSON.stringify({ data: { result: [{ metric: {}, values: [[1, sample]] }] } });
    return {
      name,
      rows: { ms },
      answers: [{ query, ms, requests: 0, digest: digestResponse(body) }],
    };
  };
  const columns = [column("a", 300, "1"), column("b", 200, "1.00000001"), column("c", 600, "2")];
  assert.match(formatTable(columns), /\| ms \| 300 \| 200 \(×1.50\) \| 600 \(×0.50\) \|/);
  assert.deepEqual(
    [...findProblems(columns)].map((problem) => problem[0]),
    ["c"],
  );
});
