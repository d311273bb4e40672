/** Tests that a search finds a field on every source, although a label has the field's name. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lokits } from "../../testing/process.ts";
import { useSources } from "../../testing/three-sources.ts";

const START_MS = Date.now() - 60_000;
const LINES = ["cart", "cart", "mail"].map((app, index) => {
  const time = new Date(START_MS + index);
  return [BigInt(time.getTime()) * 1_000_000n, JSON.stringify({ time, app })] as const;
});
const sources = useSources(LINES);

test("query -s finds a field that a label hides", async () => {
  for (const source of [[sources.file], sources.store, ["--addr", sources.url]]) {
    const { stdout, stderr } = await lokits(["query", "-s", "app=cart", "-c", ...source]);
    assert.equal(stdout, "2\n", `${source}: ${stderr}`);
  }
});

test("the parameter search finds a field that a label hides", async () => {
  const response = await fetch(`${sources.url}/loki/api/v1/query_range?search=app%3Dcart`);
  const { data } = (await response.json()) as { data: { result: { values: unknown[] }[] } };
  assert.equal(data.result.flatMap(({ values }) => values).length, 2);
});
