/** Queries that are being answered are listed and can be ended; slow ones are told of. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { answer, testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import type { Journal } from "../../ports/logger.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { makeApp } from "../routes/app.ts";
import { DEFAULT_HTTP_SETTINGS } from "./services.ts";

const LIST = "/lokits/api/v1/queries";
const QUERY = "/loki/api/v1/query_range?query=%7Ba%3D%22b%22%7D";

interface Listed {
  readonly data: readonly { readonly id: string; readonly [name: string]: unknown }[];
}

function given(query: Partial<QueryService>, journal?: Journal) {
  const clock = new SimClock(1_700_000_000_000_000_000n);
  const services = testServices({
    clock,
    query: testQuery(query),
    ...(journal !== undefined && { journal }),
  });
  const settings = { ...DEFAULT_HTTP_SETTINGS, authEnabled: true, slowQueryMs: 1000 };
  const app = makeApp(services, settings);
  const asked = async (tenant: string, path: string, method = "GET") =>
    await app.request(
      new Request(`http://x${path}`, {
        method,
        headers: { "X-Scope-OrgID": tenant, "X-Query-Tags": "Source=test" },
      }),
    );
  const listed = async (tenant: string) =>
    ((await (await asked(tenant, LIST)).json()) as Listed).data;
  return { clock, asked, listed };
}

/** Answers only when it is told to stop. */
const ENDLESS: Partial<QueryService> = {
  prepare: () => ({
    kind: "limited",
    run: (signal) =>
      new Promise((_, reject) => {
        signal?.addEventListener("abort", () => reject(signal.reason));
      }),
  }),
};

test("a running query is listed for its tenant alone, and ends when it is cancelled", async () => {
  const { clock, asked, listed } = given(ENDLESS);
  const running = asked("one", QUERY);
  while ((await listed("one")).length === 0);
  await clock.advance(250);
  const [found, ...more] = await listed("one");
  assert.deepEqual(more, []);
  assert.deepEqual(
    { ...found, id: "" },
    {
      id: "",
      tenant: "one",
      query: '{a="b"}',
      type: "limited",
      range: "range",
      started: "2023-11-14T22:13:20.000Z",
      running_ms: 250,
      tags: "Source=test",
    },
  );
  assert.deepEqual(await listed("two"), []);
  assert.equal((await asked("two", `${LIST}/${found!.id}`, "DELETE")).status, 404);

  assert.equal((await asked("one", `${LIST}/${found!.id}`, "DELETE")).status, 204);
  const ended = await running;
  assert.equal(ended.status, 499);
  assert.match(await ended.text(), /the query was cancelled/);
  assert.deepEqual(await listed("one"), []);
});

test("a query that took longer than the setting has a line with its plan", async () => {
  const logged: Record<string, unknown>[] = [];
  const journal: Journal = {
    log: (_, message, fields) => {
      if (message === "slow query detected") logged.push({ ...fields });
    },
  };
  let tookMs = 1000;
  const { clock, asked } = given(
    {
      prepare: () => ({
        kind: "limited",
        run: async () => {
          await clock.advance(tookMs);
          return answer({ kind: "streams", streams: [] });
        },
      }),
      explain: async () => ({ text: "reads 3 blocks", json: {} }),
    },
    journal,
  );
  await asked("one", QUERY);
  assert.deepEqual(logged, []);
  tookMs = 1001;
  await asked("one", QUERY);
  await new Promise(setImmediate);
  assert.deepEqual(logged, [
    {
      method: "GET",
      host: "x",
      path: "/loki/api/v1/query_range",
      time_taken: "1.001s",
      org_id: "one",
      param_query: '{a="b"}',
      plan: "reads 3 blocks",
    },
  ]);
});
