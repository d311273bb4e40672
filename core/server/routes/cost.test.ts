/** Tests the warning of the `cost` route about stages that would drop errors. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import type { CostReport } from "../../ports/analysis.ts";

test("dropped errors are counted whether or not their level was stored", async () => {
  const error = '{"level":"error","msg":"order failed"}';
  const info = '{"level":"info","msg":"no error"}';
  for (const discoverLogLevels of [true, false]) {
    const server = await new InMemoryServer({ limits: { discoverLogLevels } }).start();
    await server.push(
      { app: "a" },
      Array.from({ length: 40 }, (_, n) => [n, n % 4 ? info : error]),
    );
    await server.push({ app: "b", level: "error" }, [[0, "oops"]]);
    for (const isStored of [false, true]) {
      if (isStored) await server.flush();
      const response = await server.get("cost", { query: '{app=~".+"}' });
      const { data }: { data: CostReport } = await response.json();
      assert.deepEqual(
        [data.streams, data.patterns].map((rows) => rows.map(({ drop }) => drop.errorBytes)),
        [
          [10 * error.length, 4],
          [0, 10 * error.length, 4],
        ],
        `discoverLogLevels: ${discoverLogLevels}`,
      );
    }
  }
});

test("the pattern of a long line ends with one wildcard", async () => {
  const server = await new InMemoryServer().start();
  const toLine = (n: number) => `dump of query body=${`${1000 + n} `.repeat(500)}`;
  await server.push(
    { app: "a" },
    Array.from({ length: 20 }, (_, n) => [n, toLine(n)]),
  );
  const { data }: { data: CostReport } = await (
    await server.get("cost", { query: '{app="a"}' })
  ).json();
  assert.deepEqual(
    data.patterns.map(({ pattern, drop }) => [pattern, drop.bytes]),
    [["dump of query body=<_>", data.bytes]],
  );
});
