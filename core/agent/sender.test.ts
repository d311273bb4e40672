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

test("a forbidden tenant does not block others, and invalid credentials cause no lines to be dropped", async () => {
  // One batch is queued per listed tenant. The server allows only the tenant "good".
  for (const { tenants, hasValidCredentials, expectedAccepted, expectedDropped } of [
    {
      tenants: ["", "good"],
      hasValidCredentials: true,
      expectedAccepted: ["good"],
      expectedDropped: 1,
    },
    {
      tenants: ["good", "bad", "good", "bad"],
      hasValidCredentials: true,
      expectedAccepted: ["good", "good"],
      expectedDropped: 2,
    },
    {
      tenants: ["good", "bad", "good"],
      hasValidCredentials: false,
      expectedAccepted: [],
      expectedDropped: 0,
    },
  ]) {
    const clock = new SimClock();
    const logger = NOOP_LOGGER;
    const accepted = [] as string[];
    const queue = await Queue.open(
      { disk: new SimDisk(), clock, logger, maxBytes: 1 << 20 },
      () => {},
    );
    // This is a snappy block that holds one zero byte.
    const body = Uint8Array.of(1, 0, 0);
    for (const tenant of tenants)
      await queue.put([{ tenant, body, entries: 1, lineBytes: 1 }], new Map());
    const sender = new Sender({
      clock,
      logger,
      random: new Random(1),
      meter: new Metrics(),
      config: readAgentConfig("clients: [{url: 'http://server/push'}]").clients[0]!,
      post: async (sent, { tenant }) => {
        if (!hasValidCredentials || tenant !== "good")
          return { status: tenant ? 403 : 401, text: "no" };
        // Empty pushes are the sender's probes for authorised tenants, and do not count.
        if (snappyDecodeBlock(sent, 10).length > 0) accepted.push(tenant);
        return { status: 204, text: "" };
      },
    });
    const controller = new AbortController();
    const running = sender.run(queue, {
      lastSentSeq: 0,
      onSent: () => {},
      signal: controller.signal,
    });
    await clock.advance(60_000);
    controller.abort();
    await running;
    assert.deepEqual(accepted, expectedAccepted);
    assert.equal(sender.dropped, expectedDropped);
  }
});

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
      const text = new TextDecoder("latin1").decode(snappyDecodeBlock(body, 1000));
      requests.push([...text.matchAll(/l\d/g)].join(","));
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
