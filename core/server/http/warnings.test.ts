/**
 * Tests queries over damaged objects: intact data is returned, the damaged objects are named, and
 * `strict=true` fails.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { Corrupt } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import { throwOnWarnings, WARNINGS_HEADER, warningHeaders } from "./warnings.ts";

const LINES_PER_STREAM = 12;

/**
 * Flushes streams `a` and `b`, then damages one chunk or index file. If `corrupt` returns undefined,
 * the object is deleted.
 */
async function setup(
  corrupt: (bytes: Uint8Array) => Uint8Array | undefined,
  target: "chunk" | "index",
): Promise<{ server: InMemoryServer; damagedKey: string }> {
  const server = await new InMemoryServer({
    indexSegments: false,
    limits: { volumeEnabled: true },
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
      const response = await server.get(path, params);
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

  test(`strict=true fails on a damaged chunk (${name})`, async () => {
    const { server, damagedKey } = await setup(corrupt, "chunk");
    for (const [path, params] of [
      ["query_range", LOG_PARAMS],
      ["query", INSTANT_PARAMS],
      ["query_range", { ...LOG_PARAMS, limit: "0", stream: "true" }],
    ] as const) {
      const response = await server.get(path, { ...params, strict: "true" });
      const text = await response.text();
      // A streamed response may already have sent its status, and then its last line has the error.
      if (response.status === 200) {
        const last = text.trimEnd().split("\n").at(-1)!;
        assert.ok((JSON.parse(last) as { error: string }).error.includes(damagedKey), text);
      } else {
        assert.equal(response.status, 500, text);
        assert.ok(text.includes(damagedKey), text);
      }
    }
  });

  test(`a streamed response ends with a warning about a damaged chunk (${name})`, async () => {
    const { server, damagedKey } = await setup(corrupt, "chunk");
    const response = await server.get("query_range", { ...LOG_PARAMS, limit: "0", stream: "true" });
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
      const response = await server.get(path, params);
      assert.equal(response.status, 200, path);
      const header = response.headers.get(WARNINGS_HEADER) ?? "";
      assert.ok(header.startsWith(`1; index ${damagedKey}: `), `${path}: ${header}`);
      const text = await response.text();
      // The index/stats body has no warnings member.
      if (path !== "index/stats")
        assert.ok(text.includes(`"warnings":["index ${damagedKey}`), text);
      const strict = await server.get(path, { ...params, strict: "true" });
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

test("the header is printable ASCII and stays under 4 KB however many objects are bad", () => {
  const headerValue = (...texts: string[]) => warningHeaders(texts)[WARNINGS_HEADER];
  assert.equal(headerValue(), undefined);
  assert.equal(headerValue("chunk a: gone"), "1; chunk a: gone");
  assert.equal(headerValue("a;b%\r\nü", "c"), "2; a%3Bb%25%0D%0A%C3%BC; c");
  const many = headerValue(
    ...Array.from({ length: 900 }, (_, index) => `chunk ${index}: ${"x".repeat(90)}`),
  );
  assert.match(many!, /^900; chunk 0: .*; \.\.\.$/);
  assert.ok(many!.length <= 4096);
  const long = headerValue("ü".repeat(10_000))!;
  assert.ok(long.length <= 4096);
  assert.match(long, /^1; (%C3%BC)+(%C3)?\.\.\.$/);
});

test("warnings are deduplicated and capped, and the strict error lists the first 20", () => {
  const collected = { warnings: [] as string[] };
  // This adds 1500 warnings twice each. The first 1000 are kept, followed by a notice of the rest.
  for (let index = 0; index < 3000; index++) addWarning(collected, `chunk ${index >> 1}`);
  assert.equal(collected.warnings.length, 1001);
  assert.equal(collected.warnings.at(-1), "more objects could not be read");
  assert.throws(
    () => throwOnWarnings(collected.warnings),
    (error) =>
      error instanceof Corrupt && /^strict: 1001 .*chunk 19; and 981 more$/.test(error.message),
  );
  throwOnWarnings([]);
});
