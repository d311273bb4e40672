/**
 * Tests that the default server accepts lines of any age in any order. The lines are queried at
 * three stages: in memory, after a WAL replay, and in the store after a flush.
 */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { inFolder, pushLines, startServer } from "../testing/process.ts";

const DAY_NS = 86_400_000_000_000n;

test("out-of-order old lines stay in one stream across a crash and a flush, and only days with lines get an index table", () =>
  inFolder(async (cwd) => {
    const newestNs = BigInt(Date.UTC(2024, 4, 14, 12)) * 1_000_000n;
    const lines = [0, 4, 400, 0, 4, 90, 400].map((ageDays, index): [bigint, string] => [
      newestNs - BigInt(ageDays) * DAY_NS + BigInt(index),
      `line ${index}`,
    ]);
    const expected = lines.map(([time, line]) => [String(time), line]).sort();
    const assertFound = async (url: string) => {
      const response = await fetch(
        `${url}/loki/api/v1/query_range?query={app="a"}&direction=forward&start=2020-01-01T00:00:00Z`,
      );
      const { data } = (await response.json()) as { data: { result: { values: string[][] }[] } };
      assert.deepEqual(
        data.result.map(({ values }) => values),
        [expected],
      );
    };
    for (const stage of ["memory", "replay", "store"]) {
      const server = await startServer([], { cwd });
      try {
        if (stage === "memory") await pushLines(server.url, { app: "a" }, lines);
        await assertFound(server.url);
      } finally {
        // SIGKILL leaves the lines in the WAL, and SIGTERM flushes them.
        await server.stop(stage === "replay" ? "SIGTERM" : "SIGKILL");
      }
    }
    const tables = await readdir(`${cwd}/lokits-data/chunks/index`);
    // The lines have four distinct ages.
    assert.equal(tables.filter((name) => name.startsWith("index_")).length, 4);
  }));
