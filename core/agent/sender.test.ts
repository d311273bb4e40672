/** What promtail 2.9.1 did when a server refused, and what is done here: fixtures/promtail/behaviour.json. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { snappyDecodeBlock } from "../compress/snappy.ts";
import { SILENT } from "../ports/journal.ts";
import { SimClock } from "../sim/clock.ts";
import { SimDisk } from "../sim/disk.ts";
import { Random } from "../sim/random.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { Batcher } from "./batcher.ts";
import { readAgentConfig } from "./config/config.ts";
import { Entry } from "./entry.ts";
import { LabelSet } from "./label-set.ts";
import { Queue } from "./queue.ts";
import { Sender } from "./sender.ts";

interface Recorded {
  readonly name: string;
  readonly steps: string;
  /** `429:l1,l2` */
  readonly tries?: readonly string[];
  readonly metrics?: readonly string[];
}

const FILE = join(import.meta.dirname, "../../fixtures/promtail/behaviour.json");
const RUNS = JSON.parse(readFileSync(FILE, "utf8")) as Recorded[];

/** Promtail drops lines for these; here they wait for whoever mends the address or the sign-in. */
const WAITS_HERE = ["the server answers 401 always", "the server answers 404 always"];

for (const { name, tries, metrics, steps } of RUNS) {
  if (!Array.isArray(tries) || steps.includes("SIGTERM")) continue;
  test(name, async () => {
    const statuses = tries.map((each) => Number(each.split(":")[0]));
    const drops = name.includes("drop_rate_limited");
    const { asked, printed } = await given(statuses, drops);
    if (statuses[0] === 413) {
      // Promtail drops the batch; here its halves are tried.
      assert.deepEqual(asked, ["l1,l2", "l1", "l2", "l3"]);
      return;
    }
    if (WAITS_HERE.includes(name)) {
      assert.deepEqual(asked.slice(0, 3), ["l1,l2", "l1,l2", "l1,l2"]);
      return;
    }
    assert.deepEqual(
      asked.map((lines, index) => `${statuses[index]}:${lines}`),
      tries,
    );
    // Bytes are those of other labels there.
    for (const line of metrics ?? []) {
      if (line.includes("bytes")) continue;
      assert.ok(printed.includes(line.replace("{{host}}", "server")), `${line}\n${printed}`);
    }
  });
}

test("a tenant that alone is refused holds up no other; a sign-in that is refused loses nothing", async () => {
  for (const [tenants, isMended, wanted] of [
    [["", "good"], true, ["good"]],
    [["good", "bad", "good", "bad"], true, ["good", "good"]],
    [["good", "bad", "good"], false, []],
  ] as const) {
    const [clock, journal, taken] = [new SimClock(), SILENT, [] as string[]];
    const queue = await Queue.open(
      { disk: new SimDisk(), clock, journal, sizeMax: 1 << 20 },
      () => {},
    );
    const body = Uint8Array.of(1, 0, 0);
    for (const tenant of tenants)
      await queue.put([{ tenant, body, entries: 1, lineBytes: 1 }], new Map());
    const sender = new Sender({
      ...{ clock, journal, random: new Random(1), meter: new Metrics() },
      config: readAgentConfig("clients: [{url: 'http://server/push'}]").clients[0]!,
      post: async (sent, { tenant }) => {
        if (!isMended || tenant !== "good") return { status: tenant ? 403 : 401, text: "no" };
        if (snappyDecodeBlock(sent, 10).length > 0) taken.push(tenant);
        return { status: 204, text: "" };
      },
    });
    const ending = new AbortController();
    const running = sender.run(queue, { done: 0, sent: () => {}, signal: ending.signal });
    await clock.advance(60_000);
    ending.abort();
    await running;
    assert.deepEqual([taken, sender.dropped], [wanted, wanted.length]);
  }
});

async function given(statuses: readonly number[], drops: boolean) {
  const clock = new SimClock();
  const config = readAgentConfig(`clients:
- url: http://server/push
  drop_rate_limited_batches: ${drops}
  backoff_config: {min_period: 100ms, max_period: 1s, max_retries: 6}`);
  const queue = await Queue.open(
    { disk: new SimDisk(), clock, journal: SILENT, sizeMax: 1 << 20 },
    () => {},
  );
  const labels = LabelSet.of([["job", "t"]]);
  const put = (...lines: string[]) => {
    const batcher = new Batcher();
    for (const line of lines) batcher.add(new Entry(labels, clock.now(), line));
    return queue.put(batcher.take(), new Map());
  };
  const [asked, meter] = [[] as string[], new Metrics()];
  const sender = new Sender({
    config: config.clients[0]!,
    clock,
    random: new Random(1),
    journal: SILENT,
    meter,
    post: async (body) => {
      const text = new TextDecoder("latin1").decode(snappyDecodeBlock(body, 1000));
      asked.push([...text.matchAll(/l\d/g)].join(","));
      return { status: statuses[asked.length - 1] ?? 204, text: "no" };
    },
  });
  const ending = new AbortController();
  const running = sender.run(queue, { done: 0, sent: () => {}, signal: ending.signal });
  await put("l1", "l2");
  await clock.advance(50);
  await put("l3");
  await clock.advance(60_000);
  ending.abort();
  await running;
  return { asked, printed: meter.print() };
}
