/** The library as a program uses it, on buckets, files and a server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BUCKETS, corpusEntries, corpusOf, entryText } from "../testing/corpus.ts";
import { fakeLoki, streamsJson } from "../testing/fake-loki.ts";
import { inFolder } from "../testing/process.ts";
import * as library from "./library.ts";
import type * as Offered from "./types.d.ts";

test("it offers what its types say", () => {
  const offered: typeof Offered = library;
  assert.deepEqual(Object.keys(offered).sort(), ["openBucket", "openFiles", "openServer"]);
});

const BUCKET = "multi-tenant";

test("openBucket() gives every line of a recorded bucket, and its numbers", async () => {
  const address = join(BUCKETS, BUCKET);
  await assert.rejects(library.openBucket(address), /2 tenants \(team-a, team-b/);
  const logs = await library.openBucket(address, { tenant: "team-a" });
  const entries: string[] = [];
  let last = new Date(0);
  for await (const { labels, timeNs, time, line } of logs.lines('{app=~".+"}')) {
    assert.equal(time.getTime(), Number(timeNs / 1_000_000n));
    entries.push(entryText(labels, String(timeNs), line));
    last = time;
  }
  assert.deepEqual(entries.sort(), corpusEntries(corpusOf(BUCKET)));
  const at = new Date(last.getTime() + 1000);
  const [all] = await logs.series('sum(count_over_time({app=~".+"}[30d]))', { at });
  assert.deepEqual(all, { labels: {}, points: [{ time: at, value: entries.length }] });
});

test("openFiles() takes words as well as queries, and looks at files as they are now", async () => {
  await inFolder(async (folder) => {
    const path = join(folder, "app.log");
    const linesOf = async (logs: Offered.Logs, query: string, options?: Offered.LinesOptions) =>
      (await Array.fromAsync(logs.lines(query, options))).map(({ line }) => line);
    const logs = library.openFiles(path, { labels: { env: "test" } });
    await assert.rejects(linesOf(logs, "error"), /app\.log/);
    const [first, second] = ["2026-12-18T10:00:00Z error one", "2026-12-18T11:00:00Z error two"];
    writeFileSync(path, `${first}\n2026-12-18T10:30:00Z fine\n`);
    assert.deepEqual(await linesOf(logs, "error"), [first]);
    writeFileSync(path, `${first}\n${second}\n`);
    assert.deepEqual(await linesOf(logs, '{env="test"} |= "error"'), [first, second]);
    assert.deepEqual(await linesOf(logs, "error", { from: "2026-12-18T10:30:00Z" }), [second]);
    assert.deepEqual(await linesOf(logs, "error", { limit: 1, direction: "backward" }), [second]);
    const [count] = await logs.series('sum(count_over_time({env="test"}[2h]))', {
      at: "2026-12-18T11:00:00Z",
    });
    assert.deepEqual(count, {
      labels: {},
      points: [{ time: new Date("2026-12-18T11:00:00Z"), value: 2 }],
    });
  });
});

test("openServer() sends what it is told, and nothing of the command line's variables", async () => {
  process.env["LOKI_BEARER_TOKEN"] = "of somebody else";
  try {
    await fakeLoki(
      () => streamsJson([{ app: "shop" }, [1_797_588_000_123_456_789n, "hello"]]),
      async ([, url = ""], asked) => {
        const logs = library.openServer(url, { tenant: "team", headers: { "X-Own": "yes" } });
        const lines = await Array.fromAsync(logs.lines('{app="shop"}', { limit: 5 }));
        assert.deepEqual(lines, [
          {
            time: new Date(1_797_588_000_123),
            timeNs: 1_797_588_000_123_456_789n,
            labels: { app: "shop" },
            line: "hello",
          },
        ]);
        const { headers } = asked[0]!;
        assert.deepEqual(
          ["x-scope-orgid", "x-own", "authorization"].map((name) => headers.get(name)),
          ["team", "yes", null],
        );
      },
    );
  } finally {
    delete process.env["LOKI_BEARER_TOKEN"];
  }
});

test("a query of the wrong kind, or one that is none, is refused in words", async () => {
  const logs = library.openFiles(import.meta.filename);
  await assert.rejects(logs.series("{} |= `x`"), /gives lines: lines\(\) has them/);
  const lines = logs.lines("sum(count_over_time({}[1h]))");
  await assert.rejects(lines.next(), /gives numbers: series\(\) has them/);
  await assert.rejects(logs.lines("{} |=").next(), /syntax error/);
  await assert.rejects(logs.lines("x", { from: "soon" }).next(), /--from is "soon"/);
  assert.throws(() => library.openFiles([]), /at least one file/);
});
