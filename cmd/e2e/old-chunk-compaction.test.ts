/**
 * Tests that a server with default settings shrinks old data in the background. Once a day is over,
 * the compactor merges that day's small chunks and recompresses them at a higher level.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { msToNs } from "../../core/model/time.ts";
import { inFolder, pushLines, startServer } from "../testing/process.ts";

const LINES_PER_CHUNK = 300;

test("the default server merges and recompresses a past day's chunks, and keeps their lines", () =>
  inFolder(async (cwd) => {
    const lines = Array.from({ length: 2 * LINES_PER_CHUNK }, (_, index): [bigint, string] => [
      msToNs(Date.UTC(2024, 4, 14, 12) + 1000 * index),
      `level=info msg="request served" user=${index % 37}`,
    ]);
    // Snappy compresses poorly, so recompressing its chunks is always worthwhile.
    const args = ["-compactor.compaction-interval=1s", "-ingester.chunk-encoding=snappy"];
    const server = await startServer(args, { cwd });
    try {
      // Each round flushes one chunk of the same past day.
      for (const first of [0, LINES_PER_CHUNK]) {
        const logOffset = server.log().length;
        await pushLines(server.url, { app: "a" }, lines.slice(first, first + LINES_PER_CHUNK));
        await fetch(`${server.url}/flush`, { method: "POST" });
        await until("the day is recompressed", () =>
          server.log().includes("packed cold chunks", logOffset),
        );
      }
      assert.match(server.log(), /joined small chunks.* before=2 after=1/);
      const response = await fetch(
        `${server.url}/loki/api/v1/query_range?query={app="a"}&direction=forward&limit=1000&start=2024-05-14T00:00:00Z&end=2024-05-15T00:00:00Z`,
      );
      const { data } = (await response.json()) as { data: { result: { values: string[][] }[] } };
      assert.deepEqual(
        data.result.flatMap(({ values }) => values),
        lines.map(([time, line]) => [String(time), line]),
      );
    } finally {
      await server.stop("SIGKILL");
    }
  }));
