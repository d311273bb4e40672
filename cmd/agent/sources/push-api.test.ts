/**
 * Tests the agent's `loki_push_api` source, with which it acts as a relay: it accepts logs over
 * HTTP, queues them and forwards them to a server.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { getListenAddress, withHarness } from "../testing/harness.ts";

const source = `loki_push_api:
    server: {http_listen_address: 127.0.0.1, http_listen_port: 0}
    labels: {via: relay}
    use_incoming_timestamp: true`;

async function post(url: string, body: unknown, headers = {}): Promise<number> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const request = {
    method: "POST",
    body: text,
    headers: { "Content-Type": "application/json", ...headers },
  };
  return (await fetch(url, request)).status;
}

const PUSH = { streams: [{ stream: { app: "a" }, values: [["5", "pushed", { trace: "t1" }]] }] };

test("pushes, raw lines and OTLP are accepted while the server is down, and survive a restart", () =>
  withHarness(async ({ withAgent, expectLines, server }) => {
    const resource = { attributes: [{ key: "service.name", value: { stringValue: "shop" } }] };
    const logRecords = [{ timeUnixNano: "7", body: { stringValue: "exported" } }];
    server.respond = () => new Response(null, { status: 503 });
    await withAgent(
      async (running) => {
        const url = getListenAddress(running);
        assert.equal(await post(`${url}/loki/api/v1/push`, PUSH), 204);
        assert.equal(
          await post(`${url}/otlp/v1/logs`, {
            resourceLogs: [{ resource, scopeLogs: [{ logRecords }] }],
          }),
          204,
        );
        assert.equal(await post(`${url}/promtail/api/v1/raw`, "r1\r\n\nr2"), 204);
        assert.equal(await post(`${url}/loki/api/v1/push`, '{"streams":['), 400);
      },
      { source },
    );
    server.respond = () => new Response(null, { status: 204 });
    await withAgent(() => expectLines("pushed", "exported", "r1", "r2"), { source });
    assert.deepEqual(
      server.lines.slice(0, 2).map(({ labels, time, metadata }) => [labels, time, metadata]),
      [
        ['{app="a", via="relay"}', 5n, ["trace", "t1"]],
        ['{service_name="shop", via="relay"}', 7n, []],
      ],
    );
  }));

test("a duplicate batch is forwarded once", () =>
  withHarness(async ({ withAgent, expectLines }) => {
    await withAgent(
      async (running) => {
        const send = () =>
          post(`${getListenAddress(running)}/loki/api/v1/push`, PUSH, { "Idempotency-Key": "b1" });
        // Send two copies concurrently, and a third afterwards.
        assert.deepEqual([...(await Promise.all([send(), send()])), await send()], [204, 204, 204]);
        // Any duplicate would arrive before this line.
        await post(`${getListenAddress(running)}/promtail/api/v1/raw`, "last");
        await expectLines("pushed", "last");
      },
      { source },
    );
  }));

test("repeats within a push get distinct times, and the same push gets the same times again", () =>
  withHarness(async ({ withAgent, expectLines, server }) => {
    const push = { streams: [PUSH.streams[0], PUSH.streams[0]] };
    await withAgent(
      async (running) => {
        for (const _ of [1, 2]) await post(`${getListenAddress(running)}/loki/api/v1/push`, push);
        await expectLines("pushed", "pushed", "pushed", "pushed");
      },
      { source },
    );
    assert.deepEqual(
      server.lines.map(({ time }) => time),
      [5n, 6n, 5n, 6n],
    );
  }));
