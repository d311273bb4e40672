/**
 * Tests queries over damaged objects: they fail, or with `strict=false` return the intact data and
 * name the damaged objects.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  InMemoryServer,
  type InMemoryServerOptions,
  START,
} from "../../../fixtures/http/in-memory-server.ts";
import { Corrupt, StoreUnreachable } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { findAffectedRange, throwIfIncomplete, withAffectedRange } from "../../model/warnings.ts";
import { WARNINGS_HEADER, warningHeaders } from "./warnings.ts";

const LINES_PER_STREAM = 12;

/**
 * Flushes streams `a` and `b`, then damages one chunk or index file. If `corrupt` returns undefined,
 * the object is deleted.
 */
async function setup(
  corrupt: (bytes: Uint8Array) => Uint8Array | undefined,
  target: "chunk" | "index",
  options: InMemoryServerOptions = {},
): Promise<{ server: InMemoryServer; damagedKey: string }> {
  const server = await new InMemoryServer({
    indexSegments: false,
    limits: { volumeEnabled: true },
    ...options,
  }).start();
  for (const app of ["a", "b"]) {
    const createLine = (second: number) => [second, `${app} ${second}`] as const;
    await server.push(
      { app },
      Array.from({ length: LINES_PER_STREAM }, (_, second) => createLine(second)),
    );
    await server.flush();
  }
  const objects = await Array.fromAsync(server.objects.list(""));
  const keys = objects.map(({ key }) => key).filter((key) => isIndex(key) === (target === "index"));
  const damagedKey = keys[0]!;
  const bytes = corrupt((await server.objects.get(damagedKey))!);
  if (bytes === undefined) await server.objects.delete(damagedKey);
  else await server.objects.put(damagedKey, bytes);
  return { server, damagedKey };
}

const isIndex = (key: string) => key.startsWith("index/");

const CORRUPTIONS: readonly (readonly [string, (bytes: Uint8Array) => Uint8Array | undefined])[] = [
  ["empty", () => new Uint8Array(0)],
  ["cut in half", (bytes) => bytes.slice(0, bytes.length >> 1)],
  ["without its last byte", (bytes) => bytes.slice(0, -1)],
  ["with a flipped bit", (bytes) => flipBit(bytes, bytes.length >> 1)],
  ["overwritten", (bytes) => new Uint8Array(bytes.length).fill(0x61)],
  ["missing", () => undefined],
];

function flipBit(bytes: Uint8Array, offset: number): Uint8Array {
  const copy = bytes.slice();
  copy[offset]! ^= 4;
  return copy;
}

const LOG_PARAMS = { query: '{app=~".+"}', limit: "1000" };
const COUNT_QUERY = 'sum by (app) (count_over_time({app=~".+"}[1h]))';
const INSTANT_PARAMS = { query: COUNT_QUERY, time: String(START + 3_600_000_000_000n) };

interface Body {
  readonly warnings?: string[];
  readonly data: {
    readonly result: { values: unknown[] }[];
    readonly stats: { readonly warnings?: string[] };
  };
}

for (const [name, corrupt] of CORRUPTIONS) {
  test(`a damaged chunk (${name}) is skipped and reported in the header, body and stats`, async () => {
    const { server, damagedKey } = await setup(corrupt, "chunk");
    for (const [path, params] of [
      ["query_range", LOG_PARAMS],
      ["query", INSTANT_PARAMS],
      ["query_range", { query: COUNT_QUERY, step: "3600" }],
    ] as const) {
      const response = await server.get(path, { ...params, strict: "false" });
      assert.equal(response.status, 200);
      const header = response.headers.get(WARNINGS_HEADER) ?? "";
      assert.match(header, /^\d+; /);
      assert.ok(header.includes(damagedKey), header);
      const { warnings = [], data } = (await response.json()) as Body;
      assert.ok(warnings[0]?.includes(damagedKey), String(warnings));
      assert.deepEqual(data.stats.warnings, warnings);
      assert.equal(Object.keys(data.stats).at(-1), "warnings");
      assert.ok(data.result.length > 0, `${path} gives the rest`);
    }
  });

  test(`a query fails on a damaged chunk (${name})`, async () => {
    const { server, damagedKey } = await setup(corrupt, "chunk");
    for (const [path, params] of [
      ["query_range", LOG_PARAMS],
      ["query", INSTANT_PARAMS],
      ["query_range", { ...LOG_PARAMS, limit: "0", stream: "true" }],
    ] as const) {
      const response = await server.get(path, params);
      const text = await response.text();
      // A streamed response may already have sent its status, and then its last line has the error.
      if (response.status === 200) {
        const last = text.trimEnd().split("\n").at(-1)!;
        assert.ok((JSON.parse(last) as { error: string }).error.includes(damagedKey), text);
      } else {
        assert.equal(response.status, 500, text);
        assert.ok(text.includes(damagedKey), text);
        assert.match(text, /The time range after \S+Z still works.*accept-loss.*strict=false/);
      }
    }
  });

  test(`a streamed response ends with a warning about a damaged chunk (${name})`, async () => {
    const { server, damagedKey } = await setup(corrupt, "chunk");
    const response = await server.get("query_range", {
      ...LOG_PARAMS,
      limit: "0",
      stream: "true",
      strict: "false",
    });
    const lines = (await response.text()).trimEnd().split("\n");
    const last = JSON.parse(lines.at(-1)!) as { warnings: string[] };
    assert.ok(last.warnings[0]?.includes(damagedKey));
    assert.ok(lines.length > LINES_PER_STREAM, "the other stream is whole");
  });
}

// A deleted index file is simply not listed, so there is nothing to report.
for (const [name, corrupt] of CORRUPTIONS.filter(([name]) => name !== "missing")) {
  test(`a damaged index file (${name}) is reported by every endpoint that reads it`, async () => {
    const { server, damagedKey } = await setup(corrupt, "index");
    for (const [path, params] of [
      ["query_range", LOG_PARAMS],
      ["query", INSTANT_PARAMS],
      ["labels", {}],
      ["label/app/values", {}],
      ["series", { match: LOG_PARAMS.query }],
      ["index/stats", LOG_PARAMS],
      ["index/volume", LOG_PARAMS],
    ] as const) {
      const response = await server.get(path, { ...params, strict: "false" });
      assert.equal(response.status, 200, path);
      const header = response.headers.get(WARNINGS_HEADER) ?? "";
      assert.ok(header.startsWith(`1; index ${damagedKey}: `), `${path}: ${header}`);
      const text = await response.text();
      assert.ok(text.includes(`"warnings":["index ${damagedKey}`), text);
      const strict = await server.get(path, params);
      assert.equal(strict.status, 500, path);
      assert.ok((await strict.text()).includes(damagedKey), path);
    }
  });
}

test("a complete response has no warnings, strict or not", async () => {
  const { server } = await setup((bytes) => bytes, "chunk");
  for (const strict of ["", "true"]) {
    const response = await server.get("query_range", { ...LOG_PARAMS, strict });
    assert.equal(response.headers.get(WARNINGS_HEADER), null);
    const text = await response.text();
    assert.ok(!text.includes("warnings"), text);
    const { data } = JSON.parse(text) as Body;
    const count = data.result.reduce((sum, { values }) => sum + values.length, 0);
    assert.equal(count, 2 * LINES_PER_STREAM);
  }
});

test("the header is printable ASCII and stays under 600 bytes however many objects are bad", () => {
  const headerValue = (...texts: string[]) => warningHeaders(texts)[WARNINGS_HEADER];
  assert.equal(headerValue(), undefined);
  assert.equal(headerValue("chunk a: gone"), "1; chunk a: gone");
  assert.equal(headerValue("a;b%\r\nü", "c"), "2; a%3Bb%25%0D%0A%C3%BC; c");
  const many = headerValue(
    ...Array.from({ length: 900 }, (_, index) => `chunk ${index}: ${"x".repeat(90)}`),
  );
  assert.match(many!, /^900; chunk 0: .*; \.\.\.$/);
  assert.ok(many!.length < 600);
  const long = headerValue("ü".repeat(10_000))!;
  assert.ok(long.length < 600);
  assert.match(long, /^1; (%C3%BC)+(%C3)?\.\.\.$/);
});

test("warnings are deduplicated and capped, and the error lists the first ones", () => {
  const collected = { warnings: [] as string[] };
  // This adds 1500 warnings twice each. The first 1000 are kept, followed by a notice of the rest.
  for (let index = 0; index < 3000; index++) addWarning(collected, `chunk ${index >> 1}`);
  assert.equal(collected.warnings.length, 1001);
  assert.equal(collected.warnings.at(-1), "more objects could not be read");
  assert.throws(
    () => throwIfIncomplete(collected.warnings),
    (error) =>
      error instanceof Corrupt &&
      error.message.length < 4096 &&
      /^the result is incomplete: chunk 0; .*; and \d+ more\. Restore/.test(error.message),
  );
  throwIfIncomplete([]);
});

const STRICT_CLIENTS = {
  "Grafana's alerting": { headers: { FromAlert: "true" }, http: { strictQueries: false } },
  "the header": { headers: { "X-Lokits-Strict": "true" }, http: { strictQueries: false } },
  "the default": { headers: {}, http: {} },
};

for (const [name, { headers, http }] of Object.entries(STRICT_CLIENTS)) {
  test(`${name} makes every read route strict, and each failure is counted`, async () => {
    const { server, damagedKey } = await setup(() => new Uint8Array(9), "index", { http });
    const requests = [
      ["query", INSTANT_PARAMS],
      ["query_range", { ...LOG_PARAMS, stream: "true" }],
      ["series", { match: LOG_PARAMS.query }],
      ...[
        "query_range",
        "labels",
        "label/app/values",
        "index/stats",
        "index/volume",
        "histogram",
        "line_counts",
        "detected_fields",
        "detected_labels",
      ].map((path) => [path, LOG_PARAMS] as const),
    ] as const;
    for (const [path, params] of requests) {
      const response = await server.get(path, params, headers);
      assert.equal(response.status, 500, path);
      assert.ok((await response.text()).includes(damagedKey), path);
    }
    assert.equal(await countIncomplete(server), requests.length);
    const lenient = await server.get("query", { ...INSTANT_PARAMS, strict: "false" }, headers);
    assert.equal(lenient.status, "FromAlert" in headers ? 500 : 200);
    assert.equal(await countIncomplete(server), requests.length + 1);
  });
}

async function countIncomplete(server: InMemoryServer): Promise<number> {
  const text = await (await server.request("/metrics")).text();
  return Number(/^lokits_incomplete_results_total\{source="api"\} (\d+)/m.exec(text)?.[1] ?? 0);
}

test("a misspelt value of the strict header is rejected", async () => {
  const { server } = await setup((bytes) => bytes, "chunk");
  const response = await server.get("labels", {}, { "X-Lokits-Strict": "yes" });
  assert.equal(response.status, 400);
  assert.match(await response.text(), /X-Lokits-Strict is "yes", want true or false/);
  assert.equal((await server.get("labels", { strict: "0" })).status, 400);
});

test("Logs Drilldown gets the partial series that it asks for through a strict data source", async () => {
  const { server } = await setup((bytes) => bytes, "chunk", { limits: { maxQuerySeries: 1 } });
  const headers = { "X-Lokits-Strict": "true", "X-Query-Tags": "Source=grafana-lokiexplore-app" };
  const response = await server.get("query", INSTANT_PARAMS, headers);
  assert.equal(response.status, 200);
  assert.match(await response.text(), /returning partial results/);
  assert.equal(await countIncomplete(server), 0);
});

test("during a store outage, an alert's query succeeds if it needs nothing from the store", async () => {
  for (const wasListed of [true, false]) {
    const { server } = await setup((bytes) => bytes, "chunk");
    await server.clock.advance(20_000);
    await server.restart();
    if (wasListed) await server.get("labels", {});
    const fail = () => {
      throw new StoreUnreachable("the store is down");
    };
    Object.assign(server.objects, { get: fail, list: fail, folders: fail });
    await server.clock.advance(180_000);
    await server.push({ app: "c" }, [[190, "fresh"]]);
    const count = async (range: string) => {
      const params = { query: `sum(count_over_time(${range}))`, time: `${server.clock.now()}` };
      const response = await server.get("query", params, { FromAlert: "true" });
      return response.ok ? /"value":\[[\d.]+,"(\d+)"/.exec(await response.text())?.[1] : "error";
    };
    assert.equal(await count('{app=~".+"}[1m]'), "1");
    assert.equal(await count('{app="c"}[1h]'), wasListed ? "1" : "error");
    assert.equal(await count('{app=~".+"}[1h]'), "error");
  }
});

/** Stores 12 lines, makes the store unreachable, and pushes 20 newer lines. */
async function setupOutage(): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ indexSegments: false }).start();
  await server.clock.advance(300_000);
  await server.get("labels", {});
  const createLines = (first: number, count: number) =>
    Array.from({ length: count }, (_, index) => [first + index, `line ${first + index}`] as const);
  await server.push({ app: "old" }, createLines(0, 12));
  await server.flush();
  await server.restart();
  await server.get("labels", {});
  const fail = () => {
    throw new StoreUnreachable("the store is down");
  };
  Object.assign(server.objects, { get: fail, list: fail, folders: fail });
  await server.push({ app: "new" }, createLines(100, 20));
  return server;
}

test("during a store outage, the newest lines are returned if no stored line can be among them", async () => {
  const server = await setupOutage();
  for (const mode of [{}, { stream: "true" }]) {
    const query = (params: object) =>
      server.get("query_range", { ...LOG_PARAMS, ...mode, ...params });
    for (const limit of [10, 20]) {
      const text = await (await query({ limit: `${limit}` })).text();
      assert.equal(text.match(/"line 1\d\d"/g)?.length, limit, text);
      assert.doesNotMatch(text, /incomplete|warnings/);
    }
    for (const params of [
      { limit: "21" },
      { limit: "10", direction: "forward" },
      { limit: "10", query: `${LOG_PARAMS.query} | sort by app` },
      // Without a cursor, this page would pass for the last one.
      { limit: "20", cursor: "true" },
    ]) {
      const text = await (await query(params)).text();
      assert.match(
        text,
        /the store is down.*The time range after \S+ still works/,
        JSON.stringify(params),
      );
    }
  }
});

test("a tail fails if its earlier lines are incomplete, unless it accepts that", async () => {
  const server = await setupOutage();
  const countFirstBatch = async (options: object) => {
    const request = { query: LOG_PARAMS.query, start: START, limit: 30, delayMs: 0, ...options };
    for await (const batch of server.querier.tail(
      SINGLE_TENANT,
      request,
      new AbortController().signal,
    ))
      return batch.entries.length;
    return 0;
  };
  await assert.rejects(countFirstBatch({}), /earlier lines are missing.*the store is down/);
  assert.equal(await countFirstBatch({ acceptsIncomplete: true }), 20);
  assert.equal(await countFirstBatch({ limit: 20 }), 20);
});

test("warnings with the same cause become one that covers their time ranges", () => {
  const collected = { warnings: [] as string[] };
  addWarning(collected, withAffectedRange("down", { fromMs: 5000, throughMs: 6000 }));
  addWarning(collected, withAffectedRange("down", { fromMs: 1000, throughMs: 2000 }));
  assert.deepEqual(findAffectedRange(collected.warnings), { fromMs: 1000, throughMs: 6000 });
  addWarning(collected, "down");
  assert.deepEqual(collected.warnings, ["down"]);
});
