/**
 * Tests three lokits extensions of log queries, before and after a flush: streaming the result as
 * JSON lines, paging through it with a cursor, and including the lines around each match.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LinesRequest } from "../../ports/query-service.ts";
import { settle } from "../../sim/clock.ts";

interface NdjsonRecord {
  readonly labels?: Record<string, string>;
  readonly line?: string;
  readonly timestamp?: string;
  readonly group?: number;
  readonly match?: boolean;
  readonly error?: string;
  readonly cursor?: string;
}

const LINES_PER_STREAM = 400;

/** Pushes two streams with one line per second, at equal timestamps. */
async function setup({ flushed }: { flushed: boolean }): Promise<InMemoryServer> {
  const server = await new InMemoryServer().start();
  for (const app of ["a", "b"]) {
    const lines = Array.from(
      { length: LINES_PER_STREAM },
      (_, second): TestLine => [second, `${app} n=${String(second).padStart(3, "0")}`],
    );
    await server.push({ app }, lines);
  }
  if (flushed) await server.flush();
  return server;
}

async function readNdjson(response: Response): Promise<NdjsonRecord[]> {
  const text = await response.text();
  assert.equal(response.status, 200, text);
  assert.equal(response.headers.get("content-type"), "application/x-ndjson");
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as NdjsonRecord);
}

const STORAGE_LOCATIONS = [
  ["memory", false],
  ["the bucket", true],
] as const;

for (const [location, flushed] of STORAGE_LOCATIONS) {
  test(`stream=true gives every line in order from ${location}`, async () => {
    const server = await setup({ flushed });
    for (const direction of ["forward", "backward"]) {
      const params = { query: '{app=~".+"}', limit: "0", stream: "true", direction };
      const lines = await readNdjson(await server.get("query_range", params));
      assert.equal(lines.length, 2 * LINES_PER_STREAM);
      const times = lines.map(({ timestamp }) => Date.parse(timestamp!));
      const sorted = times.toSorted((a, b) => (direction === "forward" ? a - b : b - a));
      assert.deepEqual(times, sorted);
      assert.equal(new Set(lines.map(({ line }) => line)).size, 2 * LINES_PER_STREAM);
    }
    const smallLimitParams = {
      query: '{app="a"}',
      limit: "2",
      stream: "true",
      direction: "forward",
    };
    assert.deepEqual(await readNdjson(await server.get("query_range", smallLimitParams)), [
      { labels: { app: "a" }, line: "a n=000", timestamp: "2023-11-14T22:13:20Z" },
      { labels: { app: "a" }, line: "a n=001", timestamp: "2023-11-14T22:13:21Z" },
    ]);
  });

  test(`cursor pages add up to the unpaged result, from ${location}`, async () => {
    const server = await setup({ flushed });
    for (const direction of ["forward", "backward"]) {
      const query = { query: '{app=~".+"} |~ "[02468]$"', direction };
      const whole = { ...query, limit: "1000", stream: "true" };
      const expected = (await readNdjson(await server.get("query_range", whole))).map(
        ({ line }) => line,
      );
      // A limit of 7 ends pages between two lines with the same timestamp.
      for (const limit of ["7", "100"]) {
        const seen: string[] = [];
        let cursor: string | undefined = "true";
        while (cursor !== undefined) {
          const params = { ...query, limit, cursor };
          const response = await server.get("query_range", params);
          const body = (await response.json()) as PageBody;
          const page = body.data.result.flatMap(({ stream, values }) =>
            values.map(([time, line]) => ({ time: BigInt(time), app: stream["app"]!, line })),
          );
          assert.ok(page.length <= Number(limit));
          seen.push(...page.map(({ line }) => line));
          cursor = body.data.cursor;
        }
        assert.deepEqual(seen.toSorted(), expected.toSorted(), `${direction}, ${limit} a page`);
      }
    }
  });

  test(`streamed responses support cursors, from ${location}`, async () => {
    const server = await setup({ flushed });
    const query = { query: '{app=~".+"}', stream: "true", direction: "backward" };
    const seen: string[] = [];
    let cursor: string | undefined = "true";
    while (cursor !== undefined) {
      const lines = await readNdjson(
        await server.get("query_range", { ...query, limit: "97", cursor }),
      );
      seen.push(...lines.flatMap(({ line }) => line ?? []));
      cursor = lines.at(-1)?.cursor;
    }
    const all = await readNdjson(await server.get("query_range", { ...query, limit: "0" }));
    assert.deepEqual(
      seen,
      all.map(({ line }) => line),
    );
  });

  test(`the context route returns a line's neighbours in the same stream, from ${location}`, async () => {
    const server = await setup({ flushed });
    const send = async (params: Record<string, string>) => {
      const response = await server.get("context", params);
      if (response.status !== 200) return [response.status, await response.text()];
      const { data } = (await response.json()) as PageBody;
      return data.result.map(({ values }) => values.map(([, line]) => line));
    };
    const timestampAt = (second: number) => String(START + BigInt(second) * 10n ** 9n);
    const query = '{app=~".+"}';
    const singleLineParams = {
      query,
      time: timestampAt(100),
      line: "b n=100",
      before: "2",
      after: "1",
    };
    assert.deepEqual(await send(singleLineParams), [["b n=098", "b n=099", "b n=100", "b n=101"]]);
    const hash = fnv1(new TextEncoder().encode(singleLineParams.line)).toString(16);
    const byHash = { ...singleLineParams, line: "", line_hash: hash };
    assert.deepEqual(await send(byHash), await send(singleLineParams));
    assert.deepEqual(await send({ ...byHash, line_hash: "1" }), [
      404,
      `no such line at ${timestampAt(100)}\n`,
    ]);
    assert.deepEqual(await send({ ...byHash, line_hash: "0x1" }), [
      400,
      'line_hash "0x1" is not a hexadecimal number of 32 bits',
    ]);
    const bothStreamsParams = { query, time: timestampAt(0), before: "2", after: "1" };
    assert.deepEqual(await send(bothStreamsParams), [
      ["a n=000", "a n=001"],
      ["b n=000", "b n=001"],
    ]);
    // The time may also be in seconds, with or without a fraction.
    for (const time of [timestampAt(100).slice(0, -9), `${timestampAt(100).slice(0, -9)}.000`])
      assert.deepEqual(
        await send({ ...singleLineParams, time }),
        await send(singleLineParams),
        `time=${time}`,
      );
    const last = { query: '{app="a"}', time: timestampAt(LINES_PER_STREAM - 1) };
    const [lines] = (await send(last)) as string[][];
    // The default context is ten lines on each side, and nothing follows the last line.
    assert.deepEqual([lines!.length, lines![0], lines!.at(-1)], [11, "a n=389", "a n=399"]);
    assert.deepEqual(await send({ query, time: timestampAt(1000) }), [
      404,
      `no such line at ${timestampAt(1000)}\n`,
    ]);
    assert.deepEqual(await send({ ...singleLineParams, before: "1001" }), [
      400,
      "too many lines of context (before: 1001, limit: 1000)\n",
    ]);
    assert.deepEqual(await send({ query }), [
      400,
      "time is missing, want the nanoseconds of a line",
    ]);
  });

  test(`the before and after parameters group context lines as grep does, from ${location}`, async () => {
    const server = await setup({ flushed });
    // Formats each group as grep does: ":a005" is matching line 5 of stream a, and "-a004" is a
    // context line.
    const queryGroups = async (params: Record<string, string>) => {
      const records = await readNdjson(
        await server.get("query_range", { stream: "true", limit: "0", ...params }),
      );
      const byGroup = new Map<number, string[]>();
      for (const { group, match, line } of records) {
        const text = `${match ? ":" : "-"}${line!.replace(" n=", "")}`;
        byGroup.set(group!, [...(byGroup.get(group!) ?? []), text]);
      }
      return [...byGroup.values()].map((lines) => lines.join(" ")).sort();
    };
    // This matches lines 0, 5, 99, 100 and 104.
    const query = '{app="a"} |~ "00[05]|099|100|104$"';
    const forward = { query, direction: "forward" };
    assert.deepEqual(await queryGroups({ ...forward, before: "1", after: "1" }), [
      "-a004 :a005 -a006",
      "-a098 :a099 :a100 -a101",
      "-a103 :a104 -a105",
      ":a000 -a001",
    ]);
    // Adjacent groups are merged.
    assert.deepEqual(await queryGroups({ ...forward, before: "1", after: "2" }), [
      "-a004 :a005 -a006 -a007",
      "-a098 :a099 :a100 -a101 -a102 -a103 :a104 -a105 -a106",
      ":a000 -a001 -a002",
    ]);
    // `before` means earlier in time, in either direction.
    assert.deepEqual(await queryGroups({ query, direction: "backward", before: "2" }), [
      ":a000",
      ":a005 -a004 -a003",
      ":a100 :a099 -a098 -a097",
      ":a104 -a103 -a102",
    ]);
    // The limit counts only matching lines, not context lines.
    const limitedParams = {
      query: '{app=~".+"} |= "n=1"',
      direction: "forward",
      limit: "2",
      after: "1",
    };
    assert.deepEqual(await queryGroups(limitedParams), [":a100 -a101", ":b100 -b101"]);
  });
}

interface PageBody {
  readonly data: {
    readonly result: {
      readonly stream: Record<string, string>;
      readonly values: readonly (readonly [string, string])[];
    }[];
    readonly cursor?: string;
  };
}

test("a slow client pauses the scan and a disconnect aborts it", async () => {
  const server = await new InMemoryServer().start();
  const lines = Array.from(
    { length: 600 },
    (_, second): TestLine => [second, `${second} ${"x".repeat(4096)}`],
  );
  await server.push({ app: "a" }, lines);
  await server.flush();
  const request: LinesRequest = {
    kind: "range",
    query: '{app="a"}',
    start: START,
    end: START + 10n ** 13n,
    stepMs: 10_000,
    interval: 0n,
    limit: Number.POSITIVE_INFINITY,
    direction: "forward",
  };
  const controller = new AbortController();
  const { batches, scan } = server.querier.lines([SINGLE_TENANT], request, controller.signal);
  const iterator = batches[Symbol.asyncIterator]();
  // Nothing is read before the first request, and afterwards only a small part of the 600 lines.
  assert.equal(scan.decompressedLines, 0);
  const { length } = (await iterator.next()).value!;
  assert.ok(length < 150, `${length} lines at once`);
  await settle();
  assert.ok(scan.decompressedLines < 200, `${scan.decompressedLines} lines read`);
  controller.abort(new DOMException("gone", "AbortError"));
  await assert.rejects(iterator.next(), /gone/);

  // Over HTTP, a client can likewise take one batch and then disconnect.
  const params = { query: '{app="a"}', limit: "0", stream: "true" };
  const reader = (await server.get("query_range", params)).body!.getReader();
  assert.ok((await reader.read()).value!.length > 100_000);
  await reader.cancel();
});

test("invalid stream and cursor parameters are rejected", async () => {
  const server = await setup({ flushed: false });
  const rejection = async (params: Record<string, string>) => {
    const response = await server.get("query_range", { query: '{app="a"}', ...params });
    return [response.status, (await response.text()).trimEnd()];
  };
  assert.deepEqual(await rejection({ limit: "0" }), [400, "limit must be a positive value"]);
  assert.deepEqual(await rejection({ limit: "-1", stream: "true" }), [
    400,
    "limit must be a positive value",
  ]);
  assert.deepEqual(await rejection({ query: "1+1", stream: "true" }), [
    400,
    "only log queries have lines",
  ]);
  assert.deepEqual(await rejection({ cursor: "zzz" }), [400, 'cursor "zzz" is not valid']);
  assert.deepEqual(await rejection({ cursor: "x".repeat(200) }), [
    400,
    "cursor has 200 characters, want at most 128",
  ]);
  const page = await server.get("query_range", { query: '{app="a"}', limit: "5", cursor: "true" });
  const { cursor } = ((await page.json()) as PageBody).data;
  assert.deepEqual(await rejection({ cursor: cursor!, direction: "forward" }), [
    400,
    "cursor does not belong to a forward query",
  ]);
  assert.deepEqual(await rejection({ cursor: cursor!, query: '{app="b"}' }), [
    400,
    "cursor belongs to another query",
  ]);
  // The page had the five newest lines, so its cursor is at second 395.
  assert.deepEqual(await rejection({ cursor: cursor!, end: String(START + 10n) }), [
    400,
    `cursor is at ${START + 395n * 10n ** 9n}, outside the requested time range`,
  ]);
  assert.deepEqual(await rejection({ cursor: "true", interval: "5s" }), [
    400,
    "a cursor cannot be combined with an interval",
  ]);
  assert.deepEqual(await rejection({ cursor: "true", query: '{app="a"} | first 3' }), [
    400,
    "a cursor cannot be combined with | first",
  ]);
  assert.deepEqual(await rejection({ before: "1", stream: "true", query: '{app="a"} | first 3' }), [
    400,
    "context lines cannot be combined with | first",
  ]);
});

test("a response has no cursor unless one was requested", async () => {
  const server = await setup({ flushed: false });
  const response = await server.get("query_range", { query: '{app="a"}', limit: "5" });
  const { data } = (await response.json()) as PageBody;
  assert.deepEqual(Object.keys(data), ["resultType", "result", "stats"]);
});

test("before and after add neighbors to a response that is not streamed", async () => {
  const server = await new InMemoryServer().start();
  await server.push(
    { app: "x" },
    [..."abXcdefXg"].map((line, second) => [second, line]),
  );
  const get = (extraParams: Record<string, string>) =>
    server.get("query_range", {
      query: '{app="x"} |= "X"',
      before: "2",
      after: "1",
      ...extraParams,
    });
  const text = async (extraParams: Record<string, string>) => {
    const { data } = JSON.parse(await (await get(extraParams)).text());
    return data.result[0].values.map(([, line]: string[]) => line).join("");
  };
  assert.equal(await text({ direction: "forward" }), "abXcefXg");
  assert.equal(await text({ direction: "backward" }), "gXfecXba");
  assert.equal(await text({ direction: "backward", limit: "1" }), "gXfe");
  assert.equal((await get({ cursor: "true" })).status, 400);
  assert.equal((await get({ before: "1001" })).status, 400);
});
