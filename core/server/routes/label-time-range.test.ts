/** Tests that the label and series routes respect the requested time range. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";

const SELECTOR_PARAMS = { query: '{app="shop"}', "match[]": '{app="shop"}' };
const PATHS = ["label/version/values", "labels", "series", "detected_labels"];

const timestampAt = (second: number) => String(START + BigInt(second) * 1_000_000_000n);

/**
 * Pushes two streams that match `{app="shop"}`: one at second 0 and one at second 10,000. The label
 * `version` tells them apart, and only the older one has the label `zone`.
 */
async function setup(): Promise<InMemoryServer> {
  const server = await new InMemoryServer().start();
  await server.push({ app: "shop", version: "old", zone: "x" }, [[0, "one"]]);
  await server.push({ app: "shop", version: "new" }, [[10_000, "two"]]);
  return server;
}

/** Time ranges in seconds, named after the streams that they cover. */
const RANGES = {
  newStream: { from: 9500, to: 10_600 },
  oldStream: { from: -60, to: 60 },
  bothStreams: { from: -60, to: 20_000 },
  noStream: { from: 100, to: 200 },
};

test("label results for a time range are the same before and after a flush", async () => {
  const server = await setup();
  const send = async (path: string, from: number, to: number, params = {}) => {
    const response = await server.get(path, {
      start: timestampAt(from),
      end: timestampAt(to),
      ...params,
    });
    const text = await response.text();
    // The order of series is unspecified.
    return path === "series" ? text.match(/\{"app[^}]*\}/g)?.sort() : text;
  };
  const queryAll = async () => {
    const results: Record<string, unknown> = {};
    for (const path of PATHS) {
      for (const [rangeName, { from, to }] of Object.entries(RANGES)) {
        results[`${path} of ${rangeName}`] = await send(path, from, to);
        results[`${path} of ${rangeName} by selector`] = await send(
          path,
          from,
          to,
          SELECTOR_PARAMS,
        );
      }
    }
    return results;
  };
  const before = await queryAll();
  assert.equal(
    before["label/version/values of newStream"],
    '{"status":"success","data":["new"]}\n',
  );
  assert.equal(before["labels of newStream"], '{"status":"success","data":["app","version"]}\n');
  await server.flush();
  assert.deepEqual(await queryAll(), before);
});

test("the selector {} matches every stream for label names, but is rejected for label values", async () => {
  const server = await setup();
  const whole = { query: "{}", end: timestampAt(20_000) };
  const names = await server.get("labels", whole);
  assert.equal(await names.text(), '{"status":"success","data":["app","version","zone"]}\n');
  assert.equal((await server.get("label/version/values", whole)).status, 400);
});

test("every route rejects an end before the start", async () => {
  const server = await setup();
  const paths = [...PATHS, "index/stats", "detected_fields", "query_range"];
  for (const path of paths) {
    const response = await server.get(path, { ...SELECTOR_PARAMS, start: "1200", end: "600" });
    assert.equal(response.status, 400, path);
    assert.match(await response.text(), /^end timestamp must not be before or equal to start time/);
  }
});

test("time ranges match at millisecond resolution, both in memory and in the index", async () => {
  const server = await new InMemoryServer().start();
  // The line is 0.4 ms after the requested time, but within the same millisecond.
  await server.push({ app: "shop", version: "job" }, [[1.0004, "crash"]]);
  for (const location of ["memory", "store"]) {
    for (const path of PATHS) {
      for (const params of [{}, SELECTOR_PARAMS]) {
        const response = await server.get(path, {
          start: timestampAt(1),
          end: timestampAt(1),
          ...params,
        });
        assert.match(await response.text(), /"version"|"job"/, `${path} in ${location}`);
      }
    }
    await server.flush();
  }
});
