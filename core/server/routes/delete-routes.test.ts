/**
 * Tests the delete API: creating, listing and cancelling requests, with their status codes and
 * error messages. A long request is split by time into "parts". A "receipt" reports what was
 * removed when a part was processed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import {
  JSON_CONTENT_TYPE,
  sendRequest,
  TEXT_CONTENT_TYPE,
} from "../../../fixtures/http/test-app.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { BucketDeleteRequests } from "../../storage/deletes/bucket-request-store.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { createHttpApp } from "./app.ts";
import { deleteRoutes } from "./delete-routes.ts";

const PATH = "/loki/api/v1/delete";
const NOW_SECONDS = 1_700_000_000;
const TENANT = "t" as Tenant;
const NO_DELETION_TENANT = "off";
const RECEIPT = {
  processedMs: 1_700_000_100_500,
  linesMatched: 5,
  linesRemoved: 4,
  chunksRemoved: 1,
  chunksRewritten: 2,
};

function setup(options: { maxIntervalMs?: number; logger?: Logger } = {}) {
  const clock = new SimClock(BigInt(NOW_SECONDS) * 1_000_000_000n + 815_000_000n);
  const metrics = new Metrics();
  const limits = {
    forTenant: (tenant: Tenant) => ({
      ...DEFAULT_LIMITS,
      deletionMode:
        tenant === NO_DELETION_TENANT ? ("disabled" as const) : ("filter-only" as const),
    }),
  };
  const requests = new BucketDeleteRequests({
    objects: new MemoryObjectStore(),
    clock,
    logger: NOOP_LOGGER,
  });
  let changes = 0;
  const services = testServices({ limits, clock, metrics, logger: options.logger ?? NOOP_LOGGER });
  const routes = deleteRoutes({
    requests,
    services,
    settings: DEFAULT_HTTP_SETTINGS,
    // This stub treats only the first stored part as active.
    listActive: async (tenant) => (await requests.list(tenant)).slice(0, 1),
    onChange: () => changes++,
    maxIntervalMs: options.maxIntervalMs ?? 0,
    cancelPeriodMs: 86_400_000,
  });
  const app = createHttpApp(services, DEFAULT_HTTP_SETTINGS, routes);
  const send = (
    method: string,
    params: Readonly<Record<string, string>> = {},
    tenant: string | undefined = "t",
  ) => {
    const headers = tenant === "" ? {} : { "X-Scope-OrgID": tenant };
    return sendRequest(app, `${PATH}?${new URLSearchParams(params)}`, { method, headers });
  };
  const firstRequestId = async () => (await requests.list(TENANT))[0]!.id;
  return { app, send, requests, metrics, clock, firstRequestId, changes: () => changes };
}

const DELETE_PARAMS = { query: '{app="x"} |= "<a>"', start: "1699990000" };

test("POST and PUT store a delete request and GET lists it", async () => {
  const { send, firstRequestId, changes, metrics, clock } = setup();
  assert.deepEqual(await send("GET"), { status: 200, type: JSON_CONTENT_TYPE, text: "[]\n" });
  assert.deepEqual(await send("POST", DELETE_PARAMS), { status: 204, type: null, text: "" });
  await clock.advance(1000);
  assert.deepEqual(await send("PUT", { ...DELETE_PARAMS, end: "1699999999" }), {
    status: 204,
    type: null,
    text: "",
  });
  const [first, second] = JSON.parse((await send("GET")).text);
  assert.deepEqual(first, {
    request_id: await firstRequestId(),
    start_time: 1699990000,
    end_time: 1700000000.815,
    query: DELETE_PARAMS.query,
    status: "received",
    created_at: 1700000000.815,
    cancel_until: 1700086400.815,
  });
  assert.equal(second.end_time, 1699999999);
  assert.match((await send("GET")).text, /"query":"\{app=\\"x\\"\} \|= \\"\\u003ca\\u003e\\""/);
  assert.deepEqual(await send("GET", {}, "other"), {
    status: 200,
    type: JSON_CONTENT_TYPE,
    text: "[]\n",
  });
  assert.equal(changes(), 2);
  assert.match(metrics.print(), /loki_compactor_delete_requests_received_total\{user="t"\} 2\n/);
});

test("the stored ID is logged after an ID collision", async () => {
  const loggedIds: unknown[] = [];
  const logger: Logger = {
    log(_level, message, fields) {
      if (message === "delete request received") loggedIds.push(fields?.["id"]);
    },
  };
  const { send, requests } = setup({ logger });
  // The clock does not advance, so the second request first gets the same ID.
  await send("POST", DELETE_PARAMS);
  await send("POST", DELETE_PARAMS);
  const storedIds = (await requests.list(TENANT)).map(({ id }) => id);
  assert.equal(new Set(storedIds).size, 2);
  assert.deepEqual(loggedIds.toSorted(), storedIds.toSorted());
});

test("an invalid delete request gets Loki's error message", async () => {
  const { send, requests } = setup({ maxIntervalMs: 3_600_000 });
  const check = async (params: object, text: string) =>
    assert.deepEqual(await send("POST", { ...DELETE_PARAMS, ...params }), {
      status: 400,
      type: TEXT_CONTENT_TYPE,
      text: `${text}\n`,
    });
  await check({ query: "" }, "query not set");
  await check({ query: "x" }, "invalid query expression");
  await check({ start: "" }, "start time not set");
  await check({ start: "x" }, "invalid start time: require unix seconds or RFC3339 format");
  await check({ end: "x" }, "invalid end time: require unix seconds or RFC3339 format");
  await check({ end: "1700000002" }, "deletes in the future are not allowed");
  await check({ end: "1699980000" }, "start time can't be greater than end time");
  await check({ max_interval: "1d" }, "invalid max_interval: valid time units are 's', 'm', 'h'");
  await check({ max_interval: "2h" }, "max_interval can't be greater than 1h0m0s");
  assert.deepEqual(await requests.list(), []);
  // Parameters in the body are ignored.
  const body = new URLSearchParams(DELETE_PARAMS);
  const headers = { "X-Scope-OrgID": "t" };
  const { app } = setup();
  assert.deepEqual(await sendRequest(app, PATH, { method: "POST", headers, body }), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "query not set\n",
  });
});

test("a missing tenant gets 401, and a tenant with deletion disabled 403", async () => {
  const { app, send } = setup();
  for (const method of ["GET", "POST", "PUT", "DELETE"]) {
    assert.deepEqual(await send(method, {}, ""), {
      status: 401,
      type: TEXT_CONTENT_TYPE,
      text: "no org id\n",
    });
    assert.deepEqual(await send(method, {}, NO_DELETION_TENANT), {
      status: 403,
      type: TEXT_CONTENT_TYPE,
      text: "deletion is not available for this tenant\n",
    });
  }
  assert.equal((await send("PATCH")).status, 405);
  const generation = "/loki/api/v1/cache/generation_numbers";
  assert.equal((await sendRequest(app, generation)).status, 401);
  assert.equal((await sendRequest(app, generation, { method: "POST" })).status, 405);
  const appWithoutDeletes = createHttpApp(testServices(), DEFAULT_HTTP_SETTINGS);
  assert.deepEqual(await sendRequest(appWithoutDeletes, PATH), {
    status: 404,
    type: TEXT_CONTENT_TYPE,
    text: "404 page not found\n",
  });
});

test("a split request is listed once, with its progress and receipt", async () => {
  const { send, requests, firstRequestId } = setup({ maxIntervalMs: 3_600_000 });
  await send("POST", { ...DELETE_PARAMS, end: "1700000000" });
  // The range of 10,000 seconds is split into three parts of at most an hour.
  assert.equal((await requests.list()).length, 3);
  const getFirstListed = async () => JSON.parse((await send("GET")).text)[0];
  assert.equal((await getFirstListed()).status, "received");
  assert.equal((await getFirstListed()).receipt, undefined);
  // The parts are processed in the order 1, 0, 2. The final receipt has their sums and their latest
  // time.
  await requests.process(TENANT, await firstRequestId(), 1, RECEIPT);
  assert.equal((await getFirstListed()).status, "33% Complete");
  await requests.process(TENANT, await firstRequestId(), 0, {
    ...RECEIPT,
    processedMs: 1_700_000_000_000,
  });
  assert.equal((await getFirstListed()).status, "66% Complete");
  await requests.process(TENANT, await firstRequestId(), 2, RECEIPT);
  assert.deepEqual(await getFirstListed(), {
    request_id: await firstRequestId(),
    start_time: 1699990000,
    end_time: 1700000000,
    query: DELETE_PARAMS.query,
    status: "processed",
    created_at: 1700000000.815,
    receipt: {
      processed_at: 1700000100.5,
      lines_matched: 15,
      lines_removed: 12,
      chunks_removed: 3,
      chunks_rewritten: 6,
    },
  });
});

test("DELETE cancels a pending request", async () => {
  const { send, firstRequestId, requests } = setup();
  const check = async (params: Record<string, string>, status: number, text: string) =>
    assert.deepEqual(await send("DELETE", params), {
      status,
      type: TEXT_CONTENT_TYPE,
      text: `${text}\n`,
    });
  await check({}, 400, "request_id not set");
  await check({ request_id: "0000000a" }, 404, "could not find delete request with given id");
  await send("POST", DELETE_PARAMS);
  const request_id = await firstRequestId();
  assert.equal((await send("DELETE", { request_id }, "other")).status, 404);
  assert.deepEqual(await send("DELETE", { request_id }), { status: 204, type: null, text: "" });
  assert.deepEqual(await requests.list(), []);
  await check({ request_id }, 404, "could not find delete request with given id");
});

test("DELETE rejects a processed request, and a partly processed one unless forced", async () => {
  const { send, firstRequestId, requests } = setup({ maxIntervalMs: 3_600_000 });
  await send("POST", { ...DELETE_PARAMS, end: "1700000000" });
  const request_id = await firstRequestId();
  await requests.process(TENANT, request_id, 0, RECEIPT);
  const check = async (params: Record<string, string>, expected: unknown) =>
    assert.deepEqual(await send("DELETE", params), expected);
  await check(
    { request_id },
    {
      status: 400,
      type: TEXT_CONTENT_TYPE,
      text: "Unable to cancel partially completed delete request. To force, use the ?force query parameter\n",
    },
  );
  await check({ request_id, force: "true" }, { status: 204, type: null, text: "" });
  // Only the processed part remains after the forced cancellation.
  assert.equal(JSON.parse((await send("GET")).text)[0].status, "processed");
  await check(
    { request_id, force: "true" },
    {
      status: 400,
      type: TEXT_CONTENT_TYPE,
      text: "deletion of request which is in process or already processed is not allowed\n",
    },
  );
});

test("DELETE is rejected once the chunks are rewritten, while the status is still received", async () => {
  const { send, firstRequestId, requests } = setup();
  await send("POST", DELETE_PARAMS);
  for (const part of await requests.list()) await requests.markRewritten(part, RECEIPT);
  assert.equal((await send("DELETE", { request_id: await firstRequestId() })).status, 400);
  assert.equal(JSON.parse((await send("GET")).text)[0].status, "received");
});

test("the generation is a JSON string, empty before the first request", async () => {
  const { app, send } = setup();
  const generation = () =>
    sendRequest(app, "/loki/api/v1/cache/generation_numbers", {
      headers: { "X-Scope-OrgID": "t" },
    });
  assert.deepEqual(await generation(), { status: 200, type: JSON_CONTENT_TYPE, text: '""\n' });
  await send("POST", DELETE_PARAMS);
  // The generation is the time of the change, in Unix nanoseconds.
  assert.deepEqual(await generation(), {
    status: 200,
    type: JSON_CONTENT_TYPE,
    text: '"1700000000815000000"\n',
  });
});

test("for_querytime_filtering lists active requests, and colliding ids are regenerated", async () => {
  const { send } = setup();
  // The clock stands still, so both requests would get the same ID.
  await send("POST", DELETE_PARAMS);
  await send("POST", DELETE_PARAMS);
  const listed = JSON.parse((await send("GET")).text);
  assert.equal(
    new Set(listed.map((request: { request_id: string }) => request.request_id)).size,
    2,
  );
  assert.equal(JSON.parse((await send("GET", { for_querytime_filtering: "true" })).text).length, 1);
});

test("a request is rejected when too many parts are pending", async () => {
  const { send } = setup({ maxIntervalMs: 1000 });
  // Each request is split into 1000 one-second parts.
  const params = { ...DELETE_PARAMS, end: "1699990999" };
  for (let attempt = 0; attempt < 5; attempt++)
    assert.equal((await send("POST", params)).status, 204);
  assert.deepEqual(await send("POST", params), {
    status: 429,
    type: TEXT_CONTENT_TYPE,
    text: "5000 parts of delete requests are pending, 1000 more would pass 5000\n",
  });
});
