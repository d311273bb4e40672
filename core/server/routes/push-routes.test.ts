/**
 * Replays 59 pushes recorded from Loki 2.9.1 (fixtures/push). The two that the ingester rejects are
 * covered by its own tests.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import { PUSH_LIMITS, pushCases } from "../../../fixtures/push/cases.ts";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { SimClock } from "../../sim/clock.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { createHttpApp } from "./app.ts";

interface Recorded {
  readonly name: string;
  readonly status: number;
  readonly type: string | null;
  readonly text: string;
}

const RECORDED: readonly Recorded[] = JSON.parse(
  readFileSync(new URL("../../../fixtures/push/push-cases.json", import.meta.url), "utf8"),
);

const REJECTED_BY_INGESTER = ["per stream rate", "too many streams"];

/**
 * Loki's messages for these cases come from Go's libraries. The status must match, but the message
 * is our own.
 */
const DIFFERENT_MESSAGES: Readonly<Record<string, RegExp>> = {
  "empty body": /expected \{ of a push, the body ends there/,
  "deflate with a zlib header": /^deflate body: /,
  "not json": /expected \{ of a push, found "hello"/,
  "cut json": /byte 47: expected the closing "/,
  "wrong types": /expected \[ of the streams/,
  "ts as number": /expected a string for the timestamp, found "1,/,
  "ts not a number": /expected decimal nanoseconds, found "abc/,
  "line as number": /expected a string for the line, found "5/,
};

/** Masks timestamps and the run id, as the recording does. */
function maskVariableText(text: string): string {
  return text
    .replace(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| \+0000 UTC)/g, "{{time}}")
    .replaceAll("run", "{{run}}");
}

test("push responses match those of Loki 2.9.1", async () => {
  const clock = new SimClock();
  const stored: PushStream[] = [];
  const pusher = {
    push: async (_: unknown, streams: readonly PushStream[]) => void stored.push(...streams),
  };
  const limits = { forTenant: () => PUSH_LIMITS };
  const app = createHttpApp(testServices({ clock, pusher, limits, query: testQuery() }));
  for (const testCase of pushCases(clock.now(), "run")) {
    const recorded = RECORDED.find(({ name }) => name === testCase.name)!;
    if (REJECTED_BY_INGESTER.includes(testCase.name)) continue;
    const { method, headers, body } = testCase;
    // Unlike in Loki, a full token bucket admits a push above its burst.
    if (testCase.name === "ingestion rate") {
      const values = [[String(clock.now()), "first"]];
      await push(app, JSON.stringify({ streams: [{ stream: { a: "b" }, values }] }), headers);
    }
    const request = new Request(`http://loki${testCase.path}`, {
      method,
      headers,
      ...(body && { body }),
    });
    // A string body would set a default content type.
    if (headers["Content-Type"] === undefined) request.headers.delete("Content-Type");
    const response = await app.fetch(request);
    const text = await response.text();
    assert.equal(response.status, recorded.status, `${testCase.name}: ${text}`);
    const pattern = DIFFERENT_MESSAGES[testCase.name];
    // lokits appends the name of the setting to Loki's messages.
    const lokiText = maskVariableText(text).replace(/; see .*limits_config.*/, "");
    if (pattern === undefined) assert.equal(lokiText, recorded.text, testCase.name);
    else assert.match(text, pattern, testCase.name);
    assert.equal(response.headers.get("content-type"), recorded.type, testCase.name);
  }
  const lines = stored.flatMap(toRowTuples).map(([, line]) => line);
  // Two cases send the line "good" along with invalid data, and five accepted cases send "hello".
  assert.equal(lines.filter((line) => line === "good").length, 2);
  assert.equal(lines.filter((line) => line === "hello").length, 5);
});

async function push(
  app: ReturnType<typeof createHttpApp>,
  body: string,
  headers: Record<string, string> = {},
) {
  const all = { "Content-Type": "application/json", "X-Scope-OrgID": "t", ...headers };
  const response = await app.request("/loki/api/v1/push", { method: "POST", headers: all, body });
  return { status: response.status, text: await response.text() };
}

test("an ingester error determines the status and precedes validation errors", async () => {
  const clock = new SimClock();
  const body = JSON.stringify({
    streams: [
      {
        stream: { app: "x" },
        values: [
          ["1", "old"],
          [String(clock.now()), "new"],
        ],
      },
    ],
  });
  const app = (error: Error) =>
    createHttpApp(testServices({ clock, pusher: { push: () => Promise.reject(error) } }));
  const limit = new LimitExceeded("max_global_streams_per_user", "too many", { status: 429 });
  const rejected = await push(app(limit), body);
  assert.equal(rejected.status, 429);
  assert.match(
    rejected.text,
    /^too many; see limits_config.max_global_streams_per_user\nentry for stream '\{app="x"\}' has timestamp too old: .*\n$/,
  );
  assert.deepEqual(await push(app(new Unavailable("disk is gone")), body), {
    status: 503,
    text: "disk is gone\n",
  });
  assert.deepEqual(await push(app(new Error("password=hunter2")), body), {
    status: 500,
    text: "internal error, see the log of this server\n",
  });
});

test("a push that is too large is rejected before it is read, or as soon as it is too long", async () => {
  const settings = { ...DEFAULT_HTTP_SETTINGS, maxPushBytes: 10 };
  const app = createHttpApp(testServices({ pusher: { push: async () => {} } }), settings);
  const text = "request body too large: 14 bytes, limit 10 (distributor.max_recv_msg_size)\n";
  assert.deepEqual(await push(app, '{"streams":[]}', { "Content-Length": "14" }), {
    status: 413,
    text,
  });
  // This endless body passes the limit with its second piece, also at 14 bytes.
  const stream = new ReadableStream<Uint8Array>({
    pull: (controller) => controller.enqueue(new Uint8Array(7)),
  });
  const headers = { "Content-Type": "application/json", "X-Scope-OrgID": "t" };
  const endless = new Request("http://loki/loki/api/v1/push", {
    method: "POST",
    headers,
    body: stream,
    duplex: "half",
  } as RequestInit);
  const response = await app.fetch(endless);
  assert.deepEqual([response.status, await response.text()], [413, text]);
});

test("a tenant's rate limit allows a burst and then refills over time", async () => {
  const clock = new SimClock();
  const limits = {
    forTenant: () => ({ ...PUSH_LIMITS, ingestionRateBytes: 100, ingestionBurstBytes: 150 }),
  };
  const app = createHttpApp(testServices({ clock, limits, pusher: { push: async () => {} } }));
  const push100Bytes = (tenant: string) => {
    const values = [[String(clock.now()), "x".repeat(100)]];
    const body = JSON.stringify({ streams: [{ stream: { a: "b" }, values }] });
    return push(app, body, { "X-Scope-OrgID": tenant });
  };
  assert.equal((await push100Bytes("a")).status, 204);
  assert.match(
    (await push100Bytes("a")).text,
    /^Ingestion rate limit exceeded for user a \(limit: 100 bytes\/sec\) .* '1' lines totaling '100' bytes/,
  );
  assert.equal((await push100Bytes("b")).status, 204);
  // The 50 bytes left of the burst grow by 60, which is enough for another push.
  await clock.advance(600);
  assert.equal((await push100Bytes("a")).status, 204);
});

test("lines with non-string or non-UTF-8 label values are stored", async () => {
  const clock = new SimClock();
  const stored: PushStream[] = [];
  const pusher = {
    push: async (_: unknown, streams: readonly PushStream[]) => void stored.push(...streams),
  };
  const app = createHttpApp(testServices({ clock, pusher }));
  const body = `{"streams":[
    {"stream":{"app":"a","pid":12,"up":true},"values":[["${clock.now()}","x"]]},
    {"stream":{"file":"caf\u00e9.log"},"values":[["${clock.now()}","y"]]}]}`;
  // Encode as Latin-1, so that "é" becomes a byte that is invalid UTF-8.
  const bytes = Uint8Array.from(body, (char) => char.charCodeAt(0));
  const headers = { "Content-Type": "application/json", "X-Scope-OrgID": "t" };
  const response = await app.request("/loki/api/v1/push", { method: "POST", headers, body: bytes });
  assert.equal(response.status, 204, await response.text());
  assert.deepEqual(
    stored.map(({ labels }) => labels.map((label) => label.join("="))),
    [["app=a", "pid=12", "up=true"], ["file=caf\ufffd.log"]],
  );
});
