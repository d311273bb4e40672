/**
 * Tests the public JavaScript API of the `lokits` package on a bucket, local files and a server.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BUCKETS, corpusEntries, entryText, getCorpusOptions } from "../testing/corpus.ts";
import { type RecordedRequest, streamsJson, withFakeLoki } from "../testing/fake-loki.ts";
import { inFolder } from "../testing/process.ts";
import * as library from "./library.ts";
import type * as Api from "./types.d.ts";

test("the library's exports match its type declarations", () => {
  // The compiler checks the types in this assignment.
  const api: typeof Api = library;
  assert.deepEqual(Object.keys(api).sort(), ["openBucket", "openFiles", "openServer"]);
});

const BUCKET = "multi-tenant";

test("openBucket() returns all lines of a recorded bucket and evaluates metric queries", async () => {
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
  assert.deepEqual(entries.sort(), corpusEntries(getCorpusOptions(BUCKET)));
  const at = new Date(last.getTime() + 1000);
  const [all] = await logs.series('sum(count_over_time({app=~".+"}[30d]))', { at });
  assert.deepEqual(all, { labels: {}, points: [{ time: at, value: entries.length }] });
});

test("openFiles() accepts plain text or LogQL, and rereads files for each query", async () => {
  await inFolder(async (folder) => {
    const path = join(folder, "app.log");
    const readLines = async (logs: Api.Logs, query: string, options?: Api.LinesOptions) =>
      (await Array.fromAsync(logs.lines(query, options))).map(({ line }) => line);
    const logs = library.openFiles(path, { labels: { env: "test" } });
    await assert.rejects(readLines(logs, "error"), /app\.log/);
    const first = "2026-12-18T10:00:00Z error one";
    const second = "2026-12-18T11:00:00Z error two";
    writeFileSync(path, `${first}\n2026-12-18T10:30:00Z fine\n`);
    assert.deepEqual(await readLines(logs, "error"), [first]);
    writeFileSync(path, `${first}\n${second}\n`);
    assert.deepEqual(await readLines(logs, '{env="test"} |= "error"'), [first, second]);
    assert.deepEqual(await readLines(logs, "error", { from: "2026-12-18T10:30:00Z" }), [second]);
    assert.deepEqual(await readLines(logs, "error", { limit: 1, direction: "backward" }), [second]);
    const [count] = await logs.series('sum(count_over_time({env="test"}[2h]))', {
      at: "2026-12-18T11:00:00Z",
    });
    assert.deepEqual(count, {
      labels: {},
      points: [{ time: new Date("2026-12-18T11:00:00Z"), value: 2 }],
    });
  });
});

test("openFiles() looks through colour codes and container prefixes, as the CLI does", async () => {
  await inFolder(async (folder) => {
    const count = async (line: string, query: string) => {
      writeFileSync(join(folder, "app.log"), `${line}\n`);
      return (await Array.fromAsync(library.openFiles(folder).lines(query))).length;
    };
    assert.equal(await count("\x1b[31merror\x1b[0m: disk full", "error: disk"), 1);
    const wrapped = '2026-12-18T10:00:00.000000000Z stdout F {"user":"ann"}';
    assert.equal(await count(wrapped, '| json | user="ann"'), 1);
  });
});

test("openServer() sends its options and ignores the CLI's environment variables", async () => {
  process.env["LOKI_BEARER_TOKEN"] = "of somebody else";
  try {
    await withFakeLoki(
      () => streamsJson([{ app: "shop" }, [1_797_588_000_123_456_789n, "hello"]]),
      async ([, url = ""], requests) => {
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
        const { headers } = requests[0]!;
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

test("openServer() returns each line once when the result takes several pages", async () => {
  // Three lines share each timestamp, so a page of 1,000 lines ends within a timestamp.
  const stored = Array.from({ length: 2400 }, (_, index) => {
    return [1_797_588_000_000_000_000n + BigInt(Math.floor(index / 3)), `line ${index}`] as const;
  });
  const respondLikeLoki = ({ params }: RecordedRequest) => {
    const limit = Number(params.get("limit"));
    if (limit === 0) return new Response("limit must be positive", { status: 400 });
    const start = BigInt(params.get("start")!);
    const end = BigInt(params.get("end")!);
    const entries = stored.filter(([time]) => time >= start && time < end);
    if (params.get("direction") === "BACKWARD") entries.reverse();
    return streamsJson([{ app: "shop" }, ...entries.slice(0, limit)]);
  };
  await withFakeLoki(respondLikeLoki, async ([, url = ""]) => {
    const logs = library.openServer(url);
    const readLines = (options: Api.LinesOptions) => {
      const range = { from: "2026-12-18T00:00:00Z", to: "2026-12-19T00:00:00Z" };
      const lines = logs.lines('{app="shop"}', { ...range, ...options });
      return Array.fromAsync(lines, ({ line }) => line);
    };
    const allLines = stored.map(([, line]) => line);
    assert.deepEqual(await readLines({ limit: 1500 }), allLines.slice(0, 1500));
    assert.deepEqual(await readLines({}), allLines);
    assert.deepEqual(await readLines({ direction: "backward" }), allLines.toReversed());
  });
});

test("invalid queries and queries of the wrong kind are rejected with a clear message", async () => {
  const logs = library.openFiles(import.meta.filename);
  await assert.rejects(logs.series("{} |= `x`"), /is a log query; use lines\(\)/);
  const lines = logs.lines("sum(count_over_time({}[1h]))");
  await assert.rejects(lines.next(), /is a metric query; use series\(\)/);
  await assert.rejects(logs.lines("{} |=").next(), /syntax error/);
  await assert.rejects(logs.lines("x", { from: "soon" }).next(), /--from is "soon"/);
  assert.throws(() => library.openFiles([]), /at least one file/);
});
