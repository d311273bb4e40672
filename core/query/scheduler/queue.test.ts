/** Queries on their way from a frontend to a querier and back, through a scheduler and without one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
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

function given(
  kind: "scheduler" | "frontend",
  { waitingMax = 100, concurrency = 2, queriersMax = 0 } = {},
) {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  const pool = (from: string) =>
    new PeerPool({ dialer: net.dialer(from), clock, checkMs: 0, checkTimeoutMs: 0 });
  const common = { clock, random: new Random(1), journal: NOOP_LOGGER, lookupMs: 3000 };
  const limits = { waitingMax, queriersOf: () => queriersMax };
  const scheduler = new Scheduler({ ...common, limits, frontends: pool("scheduler") });
  const ending = new AbortController();
  let queriers: Queriers;
  if (kind === "frontend") {
    const queued = new LocalQueue(limits);
    net.listen("frontend", queued.handlers());
    queriers = queued;
  } else {
    net.listen("scheduler", scheduler.handlers());
    const scheduled = new SchedulerClient({
      ...common,
      addresses: async () => ["scheduler"],
      concurrency: 5,
      ownAddress: "frontend",
      schedulers: pool("frontend"),
    });
    net.listen("frontend", scheduled.handlers());
    void scheduled.run(ending.signal);
    queriers = scheduled;
  }
  /** A querier at work; gives what stops it. */
  const work = (id: string, fetch: Fetch) => {
    const leaving = new AbortController();
    const dying = new AbortController();
    const queues = pool(id);
    void queues.run(dying.signal);
    const done = runWorker(
      {
        ...common,
        queue: kind,
        addresses: async () => [kind],
        id,
        fetch,
        concurrency,
        queues,
        frontends: pool(id),
        sendBytesMax: 1000,
      },
      leaving.signal,
    );
    return { stop: () => leaving.abort(), die: () => dying.abort(), done };
  };
  const ask = (url: string, tenant = "fake", when = signal) =>
    queriers.ask(
      tenant,
      { method: "GET", url, headers: [{ key: "X-Scope-Orgid", values: [tenant] }] },
      when,
    );
  return { clock, net, scheduler, queriers, work, ask };
}

const textOf = ({ code, body }: HttpResponseMessage) => `${code} ${fromUtf8(body)}`;

const echo: Fetch = (request) => {
  const { pathname, search } = new URL(request.url);
  return new Response(`${request.headers.get("x-scope-orgid")} ${pathname}${search}`);
};

for (const kind of ["scheduler", "frontend"] as const) {
  test(`${kind}: queries reach a querier with their headers, and answers come back`, async () => {
    const { clock, work, ask } = given(kind);
    work("querier", echo);
    await clock.advance(1000);
    const answers = ["/a?b=1", "/b", "/c"].map((url) => ask(url, "team"));
    await clock.advance(1000);
    assert.deepEqual((await Promise.all(answers)).map(textOf), [
      "200 team /a?b=1",
      "200 team /b",
      "200 team /c",
    ]);
  });

  test(`${kind}: who gives up stops the querier, and it goes on with others`, async () => {
    const { clock, work, ask } = given(kind, { concurrency: 1 });
    let stopped = 0;
    work("querier", (request) => {
      if (!request.url.endsWith("/slow")) return echo(request);
      return new Promise((_, reject) => {
        request.signal.addEventListener("abort", () => {
          stopped++;
          reject(request.signal.reason);
        });
      });
    });
    await clock.advance(1000);
    const leaving = new AbortController();
    const slow = assert.rejects(ask("/slow", "fake", leaving.signal), /had enough/);
    await clock.advance(1000);
    leaving.abort(new Error("had enough"));
    await slow;
    await clock.advance(10);
    assert.equal(stopped, 1);
    const next = ask("/next");
    await clock.advance(6000);
    assert.equal(textOf(await next), "200 fake /next");
  });

  test(`${kind}: a tenant that has too many waiting is told so, others are not`, async () => {
    const { clock, ask, work } = given(kind, { waitingMax: 2 });
    await clock.advance(1000);
    const waiting = [ask("/1", "a"), ask("/2", "a")];
    await clock.advance(10);
    const refused = assert.rejects(ask("/3", "a"), {
      status: 429,
      retryAfter: 1,
      message: "too many outstanding requests",
    });
    await clock.advance(10);
    await refused;
    const other = ask("/4", "b");
    work("querier", echo);
    await clock.advance(6000);
    const answers = await Promise.all([...waiting, other]);
    assert.deepEqual(answers.map(textOf), ["200 a /1", "200 a /2", "200 b /4"]);
  });

  test(`${kind}: the query of a querier that dies goes to another`, async () => {
    const { clock, queriers, work } = given(kind);
    const { die, stop } = work("first", () => new Promise(() => {}));
    await clock.advance(1000);
    const answer = new QuerierApi({ queriers, triesMax: 2 }).get(
      "/a",
      {},
      { tenants: [SINGLE_TENANT], signal },
    );
    await clock.advance(100);
    stop();
    die();
    work("second", () => new Response("2"));
    await clock.advance(6000);
    assert.equal(await answer, 2);
  });

  test(`${kind}: a tenant stays on its querier, and moves to an idle one when that leaves`, async () => {
    const { clock, ask, work } = given(kind, { concurrency: 1, queriersMax: 1 });
    const used: number[] = [];
    const workers = [0, 1].map((index) =>
      work(`querier-${index}`, (request) => {
        used.push(index);
        return clock.sleep(3000).then(() => echo(request));
      }),
    );
    await clock.advance(1000);
    const answers = [ask("/1"), ask("/2")];
    await clock.advance(1000);
    assert.equal(used.length, 1);
    workers[used[0]!]!.stop();
    for (let round = 0; round < 10; round++) await clock.advance(1000).then(() => setImmediate());
    assert.deepEqual(used.sort(), [0, 1]);
    assert.deepEqual((await Promise.all(answers)).map(textOf), ["200 fake /1", "200 fake /2"]);
  });

  test(`${kind}: users of one tenant take turns`, async () => {
    const { clock, queriers, work } = given(kind, { concurrency: 1 });
    const api = new QuerierApi({ queriers, triesMax: 1 });
    const order: string[] = [];
    for (const actor of ["a", "a", "a", "b"]) {
      void api
        .get("/", {}, { tenants: [SINGLE_TENANT], signal, actor })
        .then(() => order.push(actor));
      await clock.advance(1000);
    }
    work("querier", () => new Response("1"));
    while (order.length < 4) await clock.advance(100).then(() => setImmediate());
    assert.deepEqual(order, ["a", "b", "a", "a"]);
  });

  test(`${kind}: an answer that is too large for a message is said to be`, async () => {
    const { clock, ask, work } = given(kind);
    work("querier", () => new Response("x".repeat(1001)));
    await clock.advance(1000);
    const answer = ask("/large");
    await clock.advance(1000);
    assert.equal((await answer).code, 413);
  });

  test(`${kind}: a querier that leaves finishes what it has and takes nothing more`, async () => {
    const { clock, ask, work } = given(kind, { concurrency: 1 });
    const { stop, done } = work("first", async (request) => {
      await clock.sleep(3000);
      return echo(request);
    });
    await clock.advance(1000);
    const running = ask("/running");
    await clock.advance(100);
    const waiting = ask("/waiting");
    stop();
    await clock.advance(5000);
    await done;
    assert.equal(textOf(await running), "200 fake /running");
    work("second", echo);
    await clock.advance(6000);
    assert.equal(textOf(await waiting), "200 fake /waiting");
  });
}

test("a scheduler tells the frontend of a querier that died with its query", async () => {
  const { clock, ask, work } = given("scheduler");
  const { die } = work("querier", () => new Promise(() => {}));
  await clock.advance(1000);
  const answer = ask("/lost");
  await clock.advance(100);
  die();
  await clock.advance(100);
  assert.equal(textOf(await answer), "500 rpc error: code = Canceled desc = context canceled");
});

test("a scheduler that leaves says so to whoever asks next", async () => {
  const { clock, ask, scheduler } = given("scheduler");
  await clock.advance(1000);
  scheduler.stop();
  const refused = assert.rejects(ask("/late"), /the scheduler is shutting down/);
  await clock.advance(30_000);
  await refused;
});

test("nobody waits for a scheduler that died, nor for the queries that it had", async () => {
  const { clock, ask, net } = given("scheduler");
  await clock.advance(1000);
  const lost = assert.rejects(
    ask("/queued"),
    /^Unavailable: the connection to the scheduler is lost/,
  );
  await clock.advance(100);
  net.crash("scheduler");
  await lost;
  const refused = assert.rejects(ask("/later"), /^Unavailable: no query scheduler can be reached/);
  await clock.advance(6000);
  await refused;
});
