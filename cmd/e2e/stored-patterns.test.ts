/**
 * Tests that the patterns API still works after a restart. Patterns (templates that similar lines
 * share) are detected in memory as lines arrive, so a restarted server must derive them from the
 * lines it kept.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inProcessCluster } from "../testing/in-process-cluster.ts";
import { pushLines } from "../testing/process.ts";

const SETTINGS = {
  common: { replication_factor: 1, ring: { kvstore: { store: "inmemory" } } },
  memberlist: { join_members: [] },
  pattern_ingester: { enabled: true },
};
const START_SECONDS = Math.floor(Date.now() / 60_000) * 60 - 3600;

interface Pattern {
  readonly pattern: string;
  readonly samples: readonly (readonly [seconds: number, count: number])[];
}

/** Generates four lines a second, of which every fourth is an error. */
function generateLines(firstRow: number, count: number): [bigint, string][] {
  return Array.from({ length: count }, (_, index) => {
    const row = firstRow + index;
    const text = row % 4 === 0 ? "level=error connection lost to" : "level=info served request";
    return [BigInt(START_SECONDS * 1000 + row * 250) * 1_000_000n, `${text} id=${row}`];
  });
}

async function getPatterns(url: string, app: string, stepSeconds: string, strict = "true") {
  const search = new URLSearchParams({
    query: `{app="${app}"}`,
    start: `${START_SECONDS}`,
    step: stepSeconds,
    strict,
  });
  const response = await fetch(`${url}/loki/api/v1/patterns?${search}`);
  return (await response.json()) as { data: Pattern[]; warnings?: string[] };
}

function countLines({ samples }: Pattern): number {
  return samples.reduce((sum, [, count]) => sum + count, 0);
}

test("patterns after a restart equal those before it, and new lines count once", async () => {
  await using cluster = await inProcessCluster(["all"], SETTINGS);
  const url = await cluster.start("all");
  await pushLines(url, { app: "small" }, generateLines(0, 300));
  // This stream is so large that its patterns are derived from a sample of its lines.
  await pushLines(url, { app: "sampled" }, generateLines(0, 4000));
  const getAll = () =>
    Promise.all([
      getPatterns(url, "small", "10"),
      getPatterns(url, "small", "14"),
      getPatterns(url, "sampled", "300"),
    ]);
  const before = await getAll();
  // The counts are those of the info pattern and the error pattern.
  assert.deepEqual(before[2].data.map(countLines), [3000, 1000]);

  await cluster.stop("all");
  await cluster.start("all");
  assert.deepEqual(await getAll(), before);
  await pushLines(url, { app: "small" }, generateLines(300, 500));
  // The stream now has 800 lines, a quarter of them errors.
  assert.deepEqual((await getPatterns(url, "small", "60")).data.map(countLines), [600, 200]);
});

test("if a limit forbids reading stored lines, detected patterns come with a warning", async () => {
  await using cluster = await inProcessCluster(["all"], SETTINGS);
  const url = await cluster.start("all", { limits_config: { max_query_bytes_read: "1KB" } });
  await pushLines(url, { app: "small" }, generateLines(0, 300));
  const { data, warnings = [] } = await getPatterns(url, "small", "60", "false");
  assert.deepEqual(data.map(countLines), [225, 75]);
  assert.match(warnings.join(), /patterns of stored lines are missing: .*too many bytes/);
});
