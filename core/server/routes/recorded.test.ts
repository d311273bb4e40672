/**
 * Sends read requests to a server that holds no logs, and checks that each status, content type and
 * body equals the one recorded from Loki 2.9.1 (fixtures/http). Query statistics are ignored.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fakeQueryResponse, testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { createHttpApp } from "./app.ts";

interface Recorded {
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly status: number;
  readonly type: string;
  readonly body: unknown;
}

const RECORDED: readonly Recorded[] = JSON.parse(
  readFileSync(new URL("../../../fixtures/http/answers.json", import.meta.url), "utf8"),
);

test("responses match the recordings", async () => {
  const query = testQuery({
    prepare(_, request) {
      // Parsing makes the stub reject invalid queries, as the real querier does.
      parseQuery(request.query);
      return {
        kind: "limited",
        run: async () => fakeQueryResponse({ kind: "streams", streams: [] }),
      };
    },
  });
  const app = createHttpApp(testServices({ query }), {
    ...DEFAULT_HTTP_SETTINGS,
    authEnabled: false,
  });
  for (const { path, params, status, type, body } of RECORDED) {
    const response = await app.request(`${path}?${new URLSearchParams(params)}`);
    const text = await response.text();
    const description = `${path} ${JSON.stringify(params)}`;
    assert.equal(response.status, status, description);
    assert.equal(response.headers.get("content-type"), type, description);
    if (typeof body === "string") {
      assert.equal(text, body, description);
    } else {
      const actual = JSON.parse(text);
      delete actual.data?.stats;
      assert.deepEqual(actual, body, description);
    }
  }
});
