/** Tests the operational routes: status, ingester control, rings and metrics. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_ADMIN } from "../../../fixtures/http/fakes.ts";
import { createTestApp, sendRequest, TEXT_CONTENT_TYPE } from "../../../fixtures/http/test-app.ts";
import type { IngesterAdmin } from "../http/services.ts";

test("the admin routes report readiness, services, configuration, build and log level", async () => {
  let level = "info";
  const admin = {
    ...TEST_ADMIN,
    logLevel: () => level as "info",
    setLogLevel: (to: string) => void (level = to),
  };
  const app = createTestApp({ admin });
  assert.deepEqual(await sendRequest(app, "/ready"), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text: "ready\n",
  });
  assert.deepEqual(await sendRequest(app, "/services"), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text: "querier => Running\n",
  });
  assert.deepEqual(await sendRequest(app, "/config?mode=diff"), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text: "mode: diff\n",
  });
  assert.equal(
    (await sendRequest(app, "/loki/api/v1/status/buildinfo")).text,
    '{"version":"2.9.1","revision":"r","branch":"b","buildUser":"u","buildDate":"d","goVersion":"g"}',
  );
  assert.equal(
    (await sendRequest(app, "/log_level")).text,
    '{"message":"Current log level is info"}\n',
  );
  const set = (name: string) =>
    sendRequest(app, `/log_level?log_level=${name}`, { method: "POST" });
  assert.deepEqual(await set("x"), {
    status: 400,
    type: "application/json",
    text: '{"status":"failed","message":"unrecognized log level \\"x\\""}\n',
  });
  assert.equal(
    (await set("debug")).text,
    '{"status":"success","message":"Log level set to debug"}\n',
  );
  assert.equal(level, "debug");
  assert.equal(
    (await sendRequest(app, "/memberlist")).text,
    "This instance doesn't use memberlist.",
  );
  const stopping = { ...TEST_ADMIN, ready: () => ({ ok: false, text: "Application is stopping" }) };
  assert.deepEqual(await sendRequest(createTestApp({ admin: stopping }), "/ready"), {
    status: 503,
    type: TEXT_CONTENT_TYPE,
    text: "Application is stopping\n",
  });
});

test("the ingester routes flush, shut down and set the shutdown marker", async () => {
  const calls: unknown[] = [];
  let stopped = false;
  let flushed: Awaited<ReturnType<IngesterAdmin["flush"]>> = "done";
  const ingester = {
    flush: async () => {
      calls.push("flush");
      return flushed;
    },
    shutdown: async (options: object) => {
      calls.push(options);
      // Only the first shutdown succeeds.
      if (stopped) return false;
      stopped = true;
      return true;
    },
  };
  const app = createTestApp({ ingester });
  assert.equal((await sendRequest(app, "/flush", { method: "POST" })).status, 204);
  flushed = { stored: 4000, due: 50_000 };
  assert.deepEqual(await sendRequest(app, "/flush", { method: "POST" }), {
    status: 202,
    type: TEXT_CONTENT_TYPE,
    text: "flushing: 4000 of 50000 streams are stored\n",
  });
  assert.equal(
    (await sendRequest(app, "/ingester/shutdown?terminate=false", { method: "POST" })).status,
    204,
  );
  assert.deepEqual(calls, [
    "flush",
    "flush",
    { flush: true, deleteRingTokens: false, terminate: false },
  ]);
  const again = await sendRequest(app, "/ingester/shutdown", { method: "POST" });
  assert.deepEqual(again, {
    status: 503,
    type: TEXT_CONTENT_TYPE,
    text: "Ingester is stopping or already stopped.\n",
  });
  // This ingester has no shutdown marker configured, so the route fails.
  assert.deepEqual(await sendRequest(app, "/ingester/prepare_shutdown"), {
    status: 500,
    type: null,
    text: "",
  });
  let set = false;
  const shutdownMarker = {
    isSet: async () => set,
    set: async () => void (set = true),
    clear: async () => void (set = false),
  };
  const appWithMarker = createTestApp({ ingester: { ...ingester, shutdownMarker } });
  const path = "/ingester/prepare_shutdown";
  assert.equal((await sendRequest(appWithMarker, path)).text, "unset");
  assert.equal((await sendRequest(appWithMarker, path, { method: "POST" })).status, 204);
  assert.equal((await sendRequest(appWithMarker, path)).text, "set");
  assert.equal((await sendRequest(appWithMarker, path, { method: "DELETE" })).status, 204);
});

test("a ring page lists the members and can forget one", async () => {
  const forgotten: string[] = [];
  const member = {
    id: "a<",
    state: "ACTIVE",
    address: "127.0.0.1:9095",
    zone: "",
    registeredMs: 0,
    heartbeatMs: 1000,
    tokens: [2 ** 31, 0],
  };
  const ring = { members: () => [member], forget: async (id: string) => void forgotten.push(id) };
  const app = createTestApp({ rings: { "/ring": ring } });
  const headers = { Accept: "application/json" };
  const { text } = await sendRequest(app, "/ring", { headers });
  assert.deepEqual(JSON.parse(text).shards, [
    {
      id: "a<",
      state: "ACTIVE",
      address: "127.0.0.1:9095",
      timestamp: "1970-01-01T00:00:01Z",
      registered_timestamp: "1970-01-01T00:00:00Z",
      zone: "",
      tokens: [2 ** 31, 0],
    },
  ]);
  const page = (await sendRequest(app, "/ring")).text;
  // The only member owns 100% of the ring.
  assert.match(page, /<title>Ring Status<\/title>.*<td>a&lt;<\/td>.*<td>100\.0%<\/td>.*Forget/);
  const form = { "Content-Type": "application/x-www-form-urlencoded" };
  assert.equal(
    (await sendRequest(app, "/ring", { method: "POST", headers: form, body: "forget=a%3C" }))
      .status,
    302,
  );
  assert.deepEqual(forgotten, ["a<"]);
});

test("an unused ring's page gives the reason and ignores forget requests", async () => {
  const app = createTestApp({ rings: { "/distributor/ring": "Not <used>." } });
  assert.match((await sendRequest(app, "/distributor/ring")).text, /<p>Not &lt;used&gt;\.<\/p>/);
  const post = { method: "POST", body: "forget=a" };
  assert.equal((await sendRequest(app, "/distributor/ring", post)).status, 200);
});

test("requests are measured by route", async () => {
  const app = createTestApp();
  await sendRequest(app, "/loki/api/v1/label/app/values");
  await sendRequest(app, "/nowhere");
  const text = (await sendRequest(app, "/metrics")).text;
  const count = (labels: string) => `loki_request_duration_seconds_count{${labels}} 1\n`;
  assert.ok(
    text.includes(
      count('method="GET",route="loki_api_v1_label_name_values",status_code="200",ws="false"'),
    ),
  );
  assert.ok(text.includes(count('method="GET",route="other",status_code="404",ws="false"')));
  // The request in flight is the scrape itself.
  assert.ok(text.includes('loki_inflight_requests{method="GET",route="metrics"} 1\n'));
});
