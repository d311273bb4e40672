/**
 * Tests that a query frontend passes on a mock querier's report of dropped entries. A querier drops
 * entries when a live tail cannot keep up.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { encodeTailFrame } from "../../../core/server/routes/tail-routes.ts";
import { createTailProxy } from "./tail-proxy.ts";

test("the tail proxy passes on the entries that a querier dropped", async () => {
  const dropped = [{ labels: [["app", "a"] as const], time: 1_700_000_000_123_456_789n }];
  const frame = { entries: [], dropped, unlistedDropCount: 7 };
  const querier = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request, server) => void server.upgrade(request),
    websocket: { open: (socket) => void socket.send(encodeTailFrame(frame)), message() {} },
  });
  const stop = new AbortController();
  try {
    const noAuthHeaders = () => ({});
    const tail = createTailProxy(querier.url.href, noAuthHeaders);
    const request = { query: '{app="a"}', start: 0n, limit: 10, delayMs: 0 };
    const batches = tail(SINGLE_TENANT, request, stop.signal)[Symbol.asyncIterator]();
    const first = await batches.next();
    assert.deepEqual(first.value, frame);
  } finally {
    stop.abort();
    void querier.stop(true);
  }
});
