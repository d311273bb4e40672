/** Tests the query queue between frontend and querier, with and without a scheduler. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { SimRpc } from "../../sim/rpc.ts";
import type { Fetch, HttpResponseMessage } from "../frontend/http-messages.ts";
import { QuerierApi } from "../frontend/querier-api.ts";
import type { Queriers } from "../frontend/queriers.ts";
import { LocalQueue } from "./local-queue.ts";
import { runWorker } from "./querier-worker.ts";
import { Scheduler } from "./scheduler.ts";
import { SchedulerClient } from "./scheduler-client.ts";

const signal = new AbortController().signal;

/**
 * Starts a queue in the component that `kind` names. `maxQueuedRequests` limits a tenant's queued
 * requests, `maxQueriers` limits its queriers (0 means all), and `concurrency` is the number of
 * streams per querier.
 */
function setup(
  kind: "scheduler" | "frontend",
  { maxQueuedRequests = 100, concurrency = 2, maxQueriers = 0 } = {},
) {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  const pool = (from: string) =>
    new PeerPool({ dialer: net.dialer(from), clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
  const baseOptions = { clock, random: new Random(1), logger: NOOP_LOGGER, lookupMs: 3000 };
  const limits = { maxQueuedRequests, getMaxQueriers: () => maxQueriers };
  const scheduler = new Scheduler({ ...baseOptions, limits, frontends: pool("scheduler") });
  const shutdown = new AbortController();
  let queriers: Queriers;
  if (kind === "frontend") {
    const localQueue = new LocalQueue(limits);
    net.listen("frontend", localQueue.handlers());
    queriers = localQueue;
  } else {
    net.listen("scheduler", scheduler.handlers());
    const schedulerClient = new SchedulerClient({
      ...baseOptions,
      addresses: async () => ["scheduler"],
      concurrency: 5,
      ownAddress: "frontend",
      schedulers: pool("frontend"),
    });
    net.listen("frontend", schedulerClient.handlers());
    void schedulerClient.run(shutdown.signal);
    queriers = schedulerClient;
  }
  /** Starts a querier and returns functions that stop or kill it. */
  const startQuerier = (id: string, fetch: Fetch) => {
    const stopController = new AbortController();
    const killController = new AbortController();
    const queues = pool(id);
    // Aborting the pool closes the querier's connections, which looks like a crash to the queue.
    void queues.run(killController.signal);
    const done = runWorker(
      {
        ...baseOptions,
        queue: kind,
        addresses: async () => [kind],
        id,
        fetch,
        concurrency,
        queues,
        frontends: pool(id),
        maxSendBytes: 1000,
      },
      stopController.signal,
    );
    return { stop: () => stopController.abort(), kill: () => killController.abort(), done };
  };
  const sendQuery = (url: string, tenant = "fake", querySignal = signal) =>
    queriers.sendRequest(
      tenant,
      { method: "GET", url, headers: [{ key: "X-Scope-Orgid", values: [tenant] }] },
      querySignal,
    );
  return { clock, net, scheduler, queriers, startQuerier, sendQuery };
}

const formatResponse = ({ code, body }: HttpResponseMessage) => `${code} ${fromUtf8(body)}`;

const echo: Fetch = (request) => {
  const { pathname, search } = new URL(request.url);
  return new Response(`${request.headers.get("x-scope-orgid")} ${pathname}${search}`);
};

for (const kind of ["scheduler", "frontend"] as const) {
  test(`${kind}: queries reach a querier with their headers, and responses return`, async () => {
    const { clock, startQuerier, sendQuery } = setup(kind);
    startQuerier("querier", echo);
    await clock.advance(1000);
    const responses = ["/a?b=1", "/b", "/c"].map((url) => sendQuery(url, "team"));
    await clock.advance(1000);
    assert.deepEqual((await Promise.all(responses)).map(formatResponse), [
      "200 team /a?b=1",
      "200 team /b",
      "200 team /c",
    ]);
  });

  test(`${kind}: cancelling a query stops it on the querier, which then serves the next`, async () => {
    const { clock, startQuerier, sendQuery } = setup(kind, { concurrency: 1 });
    let stopped = 0;
    startQuerier("querier", (request) => {
      if (!request.url.endsWith("/slow")) return echo(request);
      return new Promise((_, reject) => {
        request.signal.addEventListener("abort", () => {
          stopped++;
          reject(request.signal.reason);
        });
      });
    });
    await clock.advance(1000);
    const stopController = new AbortController();
    const slow = assert.rejects(sendQuery("/slow", "fake", stopController.signal), /had enough/);
    await clock.advance(1000);
    stopController.abort(new Error("had enough"));
    await slow;
    await clock.advance(10);
    assert.equal(stopped, 1);
    const next = sendQuery("/next");
    await clock.advance(6000);
    assert.equal(formatResponse(await next), "200 fake /next");
  });

  test(`${kind}: a tenant with a full queue gets 429 without affecting others`, async () => {
    const { clock, sendQuery, startQuerier } = setup(kind, { maxQueuedRequests: 2 });
    await clock.advance(1000);
    const waiting = [sendQuery("/1", "a"), sendQuery("/2", "a")];
    await clock.advance(10);
    const rejected = assert.rejects(sendQuery("/3", "a"), {
      status: 429,
      retryAfter: 1,
      message: "too many outstanding requests",
    });
    await clock.advance(10);
    await rejected;
    const other = sendQuery("/4", "b");
    startQuerier("querier", echo);
    await clock.advance(6000);
    const responses = await Promise.all([...waiting, other]);
    assert.deepEqual(responses.map(formatResponse), ["200 a /1", "200 a /2", "200 b /4"]);
  });

  test(`${kind}: the query of a querier that dies goes to another`, async () => {
    const { clock, queriers, startQuerier } = setup(kind);
    const { kill, stop } = startQuerier("first", () => new Promise(() => {}));
    await clock.advance(1000);
    const response = new QuerierApi({ queriers, maxAttempts: 2 }).get(
      "/a",
      {},
      { memory: unlimitedMemory(), tenants: [SINGLE_TENANT], signal },
    );
    await clock.advance(100);
    // Stop the querier as well as killing it, so that it does not reconnect.
    stop();
    kill();
    startQuerier("second", () => new Response("2"));
    await clock.advance(6000);
    assert.equal(await response, 2);
  });

  test(`${kind}: a tenant limited to one querier moves to another only when that querier stops`, async () => {
    const { clock, sendQuery, startQuerier } = setup(kind, { concurrency: 1, maxQueriers: 1 });
    const used: number[] = [];
    const workers = [0, 1].map((index) =>
      startQuerier(`querier-${index}`, (request) => {
        used.push(index);
        return clock.sleep(3000).then(() => echo(request));
      }),
    );
    await clock.advance(1000);
    const responses = [sendQuery("/1"), sendQuery("/2")];
    await clock.advance(1000);
    assert.equal(used.length, 1);
    workers[used[0]!]!.stop();
    for (let round = 0; round < 10; round++) await clock.advance(1000).then(() => setImmediate());
    assert.deepEqual(used.sort(), [0, 1]);
    assert.deepEqual((await Promise.all(responses)).map(formatResponse), [
      "200 fake /1",
      "200 fake /2",
    ]);
  });

  test(`${kind}: the actors of one tenant are served round-robin`, async () => {
    const { clock, queriers, startQuerier } = setup(kind, { concurrency: 1 });
    const api = new QuerierApi({ queriers, maxAttempts: 1 });
    const order: string[] = [];
    for (const actor of ["a", "a", "a", "b"]) {
      void api
        .get("/", {}, { memory: unlimitedMemory(), tenants: [SINGLE_TENANT], signal, actor })
        .then(() => order.push(actor));
      await clock.advance(1000);
    }
    startQuerier("querier", () => new Response("1"));
    while (order.length < 4) await clock.advance(100).then(() => setImmediate());
    assert.deepEqual(order, ["a", "b", "a", "a"]);
  });

  test(`${kind}: one stream is kept free for other tenants, once there are any`, async () => {
    const { clock, sendQuery, startQuerier } = setup(kind, { concurrency: 4 });
    const started: string[] = [];
    startQuerier("querier", (request) => {
      started.push(request.headers.get("x-scope-orgid")!);
      return clock.sleep(1000).then(() => echo(request));
    });
    await clock.advance(1000);
    /** Returns the requests that start without waiting for another. */
    const send = async (tenants: string) => {
      let pending = tenants.length;
      for (const tenant of tenants) {
        void sendQuery("/", tenant).then(() => pending--);
        await clock.advance(10);
      }
      const immediate = started.join("");
      for (let round = 0; round < 10; round++) await clock.advance(1000).then(() => setImmediate());
      assert.equal(pending, 0);
      started.length = 0;
      return immediate;
    };
    assert.equal(await send("aaaaaab"), "aaaa");
    assert.equal(await send("aaaaaab"), "aaab");
  });

  test(`${kind}: rules take turns with the other queries of their tenant`, async () => {
    const { clock, queriers, startQuerier } = setup(kind, { concurrency: 1 });
    const api = new QuerierApi({ queriers, maxAttempts: 1 });
    const order: string[] = [];
    for (const source of ["user", "user", "user", "ruler"]) {
      const context = { memory: unlimitedMemory(), tenants: [SINGLE_TENANT], signal };
      void api
        .get("/", {}, { ...context, tags: `source=${source}` })
        .then(() => order.push(source));
      await clock.advance(1000);
    }
    startQuerier("querier", () => new Response("1"));
    while (order.length < 4) await clock.advance(100).then(() => setImmediate());
    assert.deepEqual(order, ["user", "ruler", "user", "user"]);
  });

  test(`${kind}: a response over the message size limit becomes 413`, async () => {
    const { clock, sendQuery, startQuerier } = setup(kind);
    // This is one byte more than the `maxSendBytes` in `setup`.
    startQuerier("querier", () => new Response("x".repeat(1001)));
    await clock.advance(1000);
    const response = sendQuery("/large");
    await clock.advance(1000);
    assert.equal((await response).code, 413);
  });

  test(`${kind}: a stopping querier finishes its query and accepts no more`, async () => {
    const { clock, sendQuery, startQuerier } = setup(kind, { concurrency: 1 });
    const { stop, done } = startQuerier("first", async (request) => {
      await clock.sleep(3000);
      return echo(request);
    });
    await clock.advance(1000);
    const running = sendQuery("/running");
    await clock.advance(100);
    const waiting = sendQuery("/waiting");
    stop();
    await clock.advance(5000);
    await done;
    assert.equal(formatResponse(await running), "200 fake /running");
    startQuerier("second", echo);
    await clock.advance(6000);
    assert.equal(formatResponse(await waiting), "200 fake /waiting");
  });
}

test("a scheduler notifies the frontend when a querier dies during a query", async () => {
  const { clock, sendQuery, startQuerier } = setup("scheduler");
  const { kill } = startQuerier("querier", () => new Promise(() => {}));
  await clock.advance(1000);
  const response = sendQuery("/lost");
  await clock.advance(100);
  kill();
  await clock.advance(100);
  assert.equal(
    formatResponse(await response),
    "500 rpc error: code = Canceled desc = context canceled",
  );
});

test("a stopping scheduler rejects new queries", async () => {
  const { clock, sendQuery, scheduler } = setup("scheduler");
  await clock.advance(1000);
  scheduler.stop();
  const rejected = assert.rejects(sendQuery("/late"), /the scheduler is shutting down/);
  await clock.advance(30_000);
  await rejected;
});

test("queued and new queries fail when the scheduler crashes", async () => {
  const { clock, sendQuery, net } = setup("scheduler");
  await clock.advance(1000);
  const lost = assert.rejects(
    sendQuery("/queued"),
    /^Unavailable: the connection to the scheduler is lost/,
  );
  await clock.advance(100);
  net.crash("scheduler");
  await lost;
  const rejected = assert.rejects(
    sendQuery("/later"),
    /^Unavailable: no query scheduler can be reached/,
  );
  await clock.advance(6000);
  await rejected;
});
