/**
 * Tests how the agent retries or drops batches when a server rejects them. Most cases replay server
 * responses recorded with promtail 2.9.1, and expect the same attempts and metrics.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { snappyDecodeBlock } from "../lib/compress/snappy.ts";
import { NOOP_LOGGER } from "../ports/logger.ts";
import { Metrics } from "../server/telemetry/metrics.ts";
import { SimClock } from "../sim/clock.ts";
import { SimDisk } from "../sim/disk.ts";
import { Random } from "../sim/random.ts";
import { Batcher } from "./batcher.ts";
import { readAgentConfig } from "./config/config.ts";
import { DeferredBatches } from "./deferred-batches.ts";
import { Entry } from "./entry.ts";
import { LabelSet } from "./label-set.ts";
import { Queue } from "./queue.ts";
import { Sender } from "./sender.ts";

interface RecordedRun {
  readonly name: string;
  readonly steps: string;
  /** Each push attempt as `status:lines`, for example `429:l1,l2`. */
  readonly tries?: readonly string[];
  readonly metrics?: readonly string[];
}

const FILE = join(import.meta.dirname, "../../fixtures/promtail/behaviour.json");
const RECORDED_RUNS = JSON.parse(readFileSync(FILE, "utf8")) as RecordedRun[];

/** Promtail drops lines in these cases. lokits retries until the URL or credentials are fixed. */
const RETRIED_BY_LOKITS = ["the server answers 401 always", "the server answers 404 always"];

for (const { name, tries, metrics, steps } of RECORDED_RUNS) {
  // Only recordings of push attempts without a shutdown are replayed here.
  if (!Array.isArray(tries) || steps.includes("SIGTERM")) continue;
  test(name, async () => {
    const statuses = tries.map((attempt) => Number(attempt.split(":")[0]));
    const dropsRateLimited = name.includes("drop_rate_limited");
    const { requests, metricsText } = await runSender(statuses, dropsRateLimited);
    if (statuses[0] === 413) {
      // Promtail drops the batch, whereas lokits splits it and sends each half.
      assert.deepEqual(requests, ["l1,l2", "l1", "l2", "l3"]);
      return;
    }
    if (RETRIED_BY_LOKITS.includes(name)) {
      assert.deepEqual(requests.slice(0, 3), ["l1,l2", "l1,l2", "l1,l2"]);
      return;
    }
    assert.deepEqual(
      requests.map((lines, index) => `${statuses[index]}:${lines}`),
      tries,
    );
    // The recording used other labels, so byte counts differ.
    for (const line of metrics ?? []) {
      if (line.includes("bytes")) continue;
      assert.ok(
        metricsText.includes(line.replace("{{host}}", "server")),
        `${line}\n${metricsText}`,
      );
    }
  });
}

for (const status of [401, 403, 404, 500]) {
  test(`a tenant that gets ${status} does not block others, and keeps its lines`, async () => {
    const clock = new SimClock();
    const options = { clock, logger: NOOP_LOGGER, maxBytes: 1 << 20 };
    const queue = await Queue.open({ ...options, disk: new SimDisk() }, () => {});
    for (const [index, tenant] of ["good", "bad", "good", "bad", "good"].entries())
      await queue.put(createBatches(`l${index}`, tenant), new Map());
    const accepted: string[] = [];
    let isFixed = false;
    const sender = new Sender({
      ...options,
      random: new Random(1),
      meter: new Metrics(),
      config: readAgentConfig("clients: [{url: 'http://server/push'}]").clients[0]!,
      deferred: await DeferredBatches.open({ ...options, disk: new SimDisk() }),
      post: async (body, { tenant }) => {
        if (tenant === "bad" && !isFixed) return { status, text: "no" };
        accepted.push(readLines(body));
        return { status: 204, text: "" };
      },
    });
    const controller = new AbortController();
    const { signal } = controller;
    const running = Promise.all([
      sender.run(queue, { lastSentSeq: 0, onSent: () => {}, signal }),
      sender.retryDeferred(signal),
    ]);
    await clock.advance(3_600_000);
    assert.deepEqual(accepted, ["l0", "l2", "l4"]);
    isFixed = true;
    await clock.advance(600_000);
    controller.abort();
    await running;
    assert.deepEqual(accepted, ["l0", "l2", "l4", "l1", "l3"]);
  });

  test(`standard input fails if ${status} is the first response, and waits if it comes later`, async () => {
    const clock = new SimClock();
    let failsUntilMs = Infinity;
    const sender = new Sender({
      clock,
      logger: NOOP_LOGGER,
      random: new Random(1),
      meter: new Metrics(),
      config: readAgentConfig("clients: [{url: 'http://server/push'}]").clients[0]!,
      isInteractive: true,
      post: async () => ({ status: clock.ticksMs() < failsUntilMs ? status : 204, text: "" }),
    });
    for (const outageMs of [Infinity, 0, 3_600_000]) {
      failsUntilMs = clock.ticksMs() + outageMs;
      const sending = sender.send(createBatches("l1", "shop")[0]!, new AbortController().signal);
      await clock.advance(7_200_000);
      assert.deepEqual([await sending, sender.dropped], [true, 1]);
    }
  });
}

function createBatches(line: string, tenant: string) {
  const batcher = new Batcher();
  batcher.add(new Entry(LabelSet.from([["__tenant_id__", tenant]]), 1n, line));
  return batcher.take();
}

function readLines(body: Uint8Array): string {
  const text = new TextDecoder("latin1").decode(snappyDecodeBlock(body, 1000));
  return [...text.matchAll(/l\d/g)].join(",");
}

/**
 * Queues the batches "l1,l2" and "l3", and responds to successive pushes with `statuses`. Returns
 * the lines of each push and the printed metrics.
 */
async function runSender(statuses: readonly number[], dropsRateLimited: boolean) {
  const clock = new SimClock();
  const config = readAgentConfig(`clients:
- url: http://server/push
  drop_rate_limited_batches: ${dropsRateLimited}
  backoff_config: {min_period: 100ms, max_period: 1s, max_retries: 6}`);
  const queue = await Queue.open(
    { disk: new SimDisk(), clock, logger: NOOP_LOGGER, maxBytes: 1 << 20 },
    () => {},
  );
  const labels = LabelSet.from([["job", "t"]]);
  const put = (...lines: string[]) => {
    const batcher = new Batcher();
    for (const line of lines) batcher.add(new Entry(labels, clock.now(), line));
    return queue.put(batcher.take(), new Map());
  };
  const requests = [] as string[];
  const meter = new Metrics();
  const sender = new Sender({
    config: config.clients[0]!,
    clock,
    random: new Random(1),
    logger: NOOP_LOGGER,
    meter,
    post: async (body) => {
      requests.push(readLines(body));
      return { status: statuses[requests.length - 1] ?? 204, text: "no" };
    },
  });
  const controller = new AbortController();
  const running = sender.run(queue, {
    lastSentSeq: 0,
    onSent: () => {},
    signal: controller.signal,
  });
  await put("l1", "l2");
  await clock.advance(50);
  await put("l3");
  await clock.advance(60_000);
  controller.abort();
  await running;
  return { requests, metricsText: meter.print() };
}
