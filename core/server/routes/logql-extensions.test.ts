/**
 * Tests LogQL features beyond Loki 2.9.1 over HTTP: lokits extensions, opt-in 3.x features and
 * label categories.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import type { Limits } from "../../model/limits.ts";

const QUERY_TIME = String(START + 60n * 10n ** 9n);

/** Returns two servers with the same lines, one unflushed and one flushed. */
async function startServers(limits: Partial<Limits> = {}): Promise<readonly InMemoryServer[]> {
  return await Promise.all(
    [false, true].map(async (flushed) => {
      const server = await new InMemoryServer({ limits }).start();
      await server.push({ app: "shop" }, [
        [1, '{"user":"ann","cents":30,"items":["pen","ink"]}'],
        [2, '{"user":"bob","cents":5,"items":["pad"]}'],
        [3, '{"user":"ann","cents":7,"items":[]}'],
        [4, '{"user":"cid","cents":110,"items":["pen","pad","ink"]}'],
      ]);
      await server.push({ app: "till" }, [[5, '{"user":"dan","cents":8,"items":[]}']]);
      if (flushed) await server.flush();
      return server;
    }),
  );
}

interface Body {
  readonly data: {
    readonly encodingFlags?: readonly string[];
    readonly result: readonly {
      readonly stream: Record<string, string>;
      readonly values: readonly (readonly [string, string, Record<string, unknown>?])[];
      readonly metric: Record<string, string>;
      readonly value: readonly [number, string];
    }[];
  };
}

async function readData(response: Response): Promise<Body["data"]> {
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return (JSON.parse(text) as Body).data;
}

/**
 * Runs a streaming query and returns each line's value of `label`, separated by spaces. A missing
 * label is shown as "-".
 */
async function streamLabelValues(
  server: InMemoryServer,
  query: string,
  label: string,
): Promise<string> {
  const params = { query, stream: "true", limit: "0", direction: "forward" };
  const response = await server.get("query_range", params);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  const lines = text.split("\n").filter((line) => line !== "");
  const values = lines.map((line) => {
    const { labels } = JSON.parse(line) as { labels: Record<string, string> };
    return labels[label] ?? "-";
  });
  return values.join(" ");
}

test("distinct, sort, first and last work in buffered and streamed responses", async () => {
  const assertLabelValues = async (query: string, label: string, expected: string) => {
    for (const server of await startServers()) {
      assert.equal(await streamLabelValues(server, query, label), expected, query);
      const params = { query, limit: "100", direction: "forward" };
      const { result } = await readData(await server.get("query_range", params));
      // A buffered response groups lines by stream, so its values are compared without their order.
      const values = result.flatMap(({ stream, values: { length } }) =>
        Array.from({ length }, () => stream[label]!),
      );
      assert.deepEqual(values.sort(), expected.split(" ").sort(), query);
    }
  };
  await assertLabelValues('{app="shop"} | json | distinct user', "user", "ann bob cid");
  await assertLabelValues('{app=~".+"} | json | distinct app', "app", "shop till");
  await assertLabelValues('{app="shop"} | json | sort by cents', "cents", "5 7 30 110");
  await assertLabelValues('{app="shop"} | json | sort by cents desc', "cents", "110 30 7 5");
  await assertLabelValues('{app=~".+"} | json | sort by user desc, cents', "cents", "8 110 5 7 30");
  await assertLabelValues('{app=~".+"} | json | first 2', "cents", "30 5");
  await assertLabelValues('{app=~".+"} | json | last 2', "cents", "110 8");
  await assertLabelValues(
    '{app=~".+"} | json | distinct user | sort by cents desc | first 2',
    "cents",
    "110 30",
  );
});

test("json --arrays descends into arrays, plain json leaves them out", async () => {
  for (const server of await startServers()) {
    const query = '{app="shop"} | json --arrays';
    assert.equal(await streamLabelValues(server, query, "items_0"), "pen pad - pen");
    assert.equal(await streamLabelValues(server, `${query} | items_2="ink"`, "user"), "cid");
    assert.equal(await streamLabelValues(server, '{app="shop"} | json', "items_0"), "- - - -");
  }
});

test("approx_count_distinct of a label counts its values", async () => {
  for (const server of await startServers()) {
    const send = (argumentsText: string) =>
      server.get("query", { query: `approx_count_distinct${argumentsText}`, time: QUERY_TIME });
    const counts = async (argumentsText: string) =>
      (await readData(await send(argumentsText))).result.map(({ metric, value }) => [
        metric,
        value[1],
      ]);
    const byApp = [
      [{ app: "shop" }, "3"],
      [{ app: "till" }, "1"],
    ];
    assert.deepEqual(await counts('(user, {app=~".+"} | json [1m]) by (app)'), byApp);
    assert.deepEqual(await counts('(user, {app=~".+"} | json | keep app, user [1m])'), byApp);
    assert.deepEqual(await counts('(app, {app=~".+"}[1m]) by ()'), [[{}, "2"]]);
    assert.deepEqual(await counts('(nobody, {app=~".+"} | json [1m]) by ()'), []);
    assert.match(
      await (await send('(user, {app="shop"} | unwrap cents [1m])')).text(),
      /no unwrap/,
    );
    assert.match(await (await send('(user, {app="shop"}[1m]) without (a)')).text(), /not without/);
  }
});

test("count_distinct and approx_count_distinct count series", async () => {
  for (const server of await startServers()) {
    for (const op of ["count_distinct", "approx_count_distinct"]) {
      const inner = '(sum by (app, user) (count_over_time({app=~".+"} | json [1m])))';
      const { result } = await readData(
        await server.get("query", { query: `${op} by (app) ${inner}`, time: QUERY_TIME }),
      );
      assert.deepEqual(
        result.map(({ metric, value }) => [metric["app"], value[1]]),
        [
          ["shop", "3"],
          ["till", "1"],
        ],
      );
    }
  }
});

test("approx_topk is available only if shard_aggregations lists it", async () => {
  const query = 'approx_topk(1, sum by (user) (count_over_time({app="shop"} | json [1m])))';
  for (const server of await startServers({ shardAggregations: ["approx_topk"] })) {
    const { result } = await readData(await server.get("query", { query, time: QUERY_TIME }));
    assert.deepEqual(
      result.map(({ metric, value }) => [metric["user"], value[1]]),
      [["ann", "2"]],
    );
    const grouped = await server.get("query", {
      query: query.replace("approx_topk", "approx_topk by (app) "),
      time: QUERY_TIME,
    });
    assert.equal(grouped.status, 400);
  }
  for (const server of await startServers()) {
    const response = await server.get("query", { query, time: QUERY_TIME });
    assert.deepEqual(
      [response.status, await response.text()],
      [400, "parse error at line 1, col 1: syntax error: unexpected IDENTIFIER"],
    );
  }
});

test("variants run only with enable_multi_variant_queries", async () => {
  const range = '({app="shop"} | json [1m])';
  const query = `variants(count_over_time${range}, sum(bytes_over_time${range})) of ${range}`;

  for (const server of await startServers({ enableMultiVariantQueries: true })) {
    const { result } = await readData(await server.get("query", { query, time: QUERY_TIME }));
    const names = new Set(result.map(({ metric }) => metric["__variant__"]));
    assert.deepEqual([...names].sort(), ["0", "1"]);
  }
  for (const server of await startServers()) {
    const response = await server.get("query", { query, time: QUERY_TIME });
    assert.deepEqual(
      [response.status, (await response.text()).trimEnd()],
      [400, "multi variant queries are disabled for this instance"],
    );
  }
});

test("categorize-labels separates structured metadata and parsed labels from stream labels", async () => {
  for (const flushed of [false, true]) {
    const server = await new InMemoryServer().start();
    await server.push({ app: "shop" }, [
      [1, "user=ann", { trace: "t1" }],
      [2, "user=bob"],
      [3, "user=cid app=x", { trace: "t3", pod: "p" }],
    ]);
    if (flushed) await server.flush();
    const query = '{app="shop"} | logfmt';
    const params = { query, direction: "forward" };
    const flags = { "X-Loki-Response-Encoding-Flags": "categorize-labels" };
    const data = await readData(await server.get("query_range", params, flags));
    assert.deepEqual(data.encodingFlags, ["categorize-labels"]);
    assert.equal(data.result.length, 1);
    assert.deepEqual(data.result[0]!.stream, { app: "shop" });
    assert.deepEqual(
      data.result[0]!.values.map(([, line, categories]) => [line, categories]),
      [
        ["user=ann", { structuredMetadata: { trace: "t1" }, parsed: { user: "ann" } }],
        ["user=bob", { parsed: { user: "bob" } }],
        [
          "user=cid app=x",
          {
            structuredMetadata: { pod: "p", trace: "t3" },
            parsed: { app_extracted: "x", user: "cid" },
          },
        ],
      ],
    );
    const plain = await readData(await server.get("query_range", params));
    assert.equal(plain.encodingFlags, undefined);
    // Without the flag, each entry has only two elements: its time and its line.
    assert.deepEqual(
      plain.result
        .flatMap(({ stream, values }) => values.map(({ length }) => `${stream["user"]} ${length}`))
        .sort(),
      ["ann 2", "bob 2", "cid 2"],
    );
    const stream = await server.get(
      "query_range",
      { ...params, stream: "true", limit: "1" },
      flags,
    );
    assert.deepEqual(JSON.parse(await stream.text()), {
      labels: { app: "shop", trace: "t1", user: "ann" },
      structuredMetadata: { trace: "t1" },
      parsed: { user: "ann" },
      line: "user=ann",
      timestamp: "2023-11-14T22:13:21Z",
    });
  }
});
