/** What very many streams at once do to everybody else: the order in which they leave, and the turns that others get. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLife } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const STREAMS = 5000;

const LOOKS_A_MS = 50;

/** Every look at the clock takes a while: so work takes time, and turns are counted. */
class BusyClock extends SimClock {
  turns = 0;
  /** Longest time without a turn for others. */
  longestMs = 0;
  #looks = 0;
  #turnLooks = 0;

  override ticksMs(): number {
    this.#looks++;
    this.longestMs = Math.max(this.longestMs, (this.#looks - this.#turnLooks) / LOOKS_A_MS);
    return this.#looks / LOOKS_A_MS;
  }

  /** Counts from now on. */
  begin(): void {
    this.turns = 0;
    this.longestMs = 0;
    this.#turnLooks = this.#looks;
  }

  override sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (ms > 0) return super.sleep(ms, signal);
    this.turns++;
    this.#turnLooks = this.#looks;
    return Promise.resolve();
  }
}

async function given(clock: SimClock, sink: ChunkSink, disk?: SimDisk) {
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none" },
    schema: SIM_SCHEMA,
    limits: { of: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock,
    journal: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const life = new IngesterLife(ingester, sink, disk);
  await life.start();
  const push = async (streams: readonly number[]) => {
    const text = utf8("a line");
    await ingester.push(
      SINGLE_TENANT,
      streams.map((number) => {
        const labels = createLabels({ number: String(number) });
        const rows = {
          rows: 1,
          times: BigInt64Array.of(clock.now()),
          text,
          starts: Uint32Array.of(0),
          ends: Uint32Array.of(text.length),
        };
        return { labels, labelText: printLabels(labels), rows };
      }),
    );
  };
  const count = () => ingester.find(SINGLE_TENANT)?.streamCount ?? 0;
  return { life, push, count };
}

const numbers = (from: number, end: number) =>
  Array.from({ length: end - from }, (_, index) => from + index);

test("a flush goes in portions, each with its index, and memory comes down after each", async () => {
  const clock = new SimClock();
  const story: string[] = [];
  let stored = 0;
  const sink = {
    put: async () => void stored++,
    uploadIndex: async () => void story.push(`${stored} stored, ${count()} in memory`),
  };
  const { life, push, count } = await given(clock, sink);
  await push(numbers(0, STREAMS));
  assert.equal(await life.flush(1), "done");
  assert.deepEqual(story, [
    "2000 stored, 5000 in memory",
    "4000 stored, 3000 in memory",
    "5000 stored, 1000 in memory",
  ]);
  assert.equal(count(), 0);
});

test("what has waited longest is stored first", async () => {
  const clock = new SimClock();
  const stored: string[] = [];
  const sink: ChunkSink = {
    put: async ({ labels }) => void stored.push(labelValue(labels, "number")),
    uploadIndex: async () => {},
  };
  const { life, push } = await given(clock, sink);
  await push([1, 2, 3]);
  await clock.advance(1000);
  await push([1]);
  await clock.advance(1000);
  await push([2, 4]);
  await life.flush(1);
  assert.deepEqual(stored, ["3", "1", "2", "4"]);
});

test("a flush that takes long says how far it is, and goes on", async () => {
  const clock = new SimClock();
  let open = () => {};
  const away = new Promise<void>((resolve) => {
    open = resolve;
  });
  let puts = 0;
  const sink = {
    put: async () => (++puts > 60 ? await away : undefined),
    uploadIndex: async () => {},
  };
  const { life, push, count } = await given(clock, sink);
  await push(numbers(0, 100));
  const answer = life.flush(10_000);
  await clock.advance(10_000);
  assert.deepEqual(await answer, { stored: 60, due: 100 });
  open();
  const rest = life.flush(10_000);
  await clock.advance(1);
  assert.equal(await rest, "done");
  assert.equal(count(), 0);
});

test("others have their turn every few milliseconds, in a checkpoint and in a flush", async () => {
  for (const work of ["checkpoint", "flush"]) {
    const clock = new BusyClock();
    const disk = new SimDisk({ seed: 1 });
    const { life, push } = await given(
      clock,
      { put: async () => {}, uploadIndex: async () => {} },
      disk,
    );
    await push(numbers(0, STREAMS));
    clock.begin();
    if (work === "flush") await life.flush(1);
    else await clock.advance(DEFAULT_INGESTER.wal.checkpointDurationMs);
    assert.ok(clock.turns >= 10, `${work}: ${clock.turns} turns`);
    assert.ok(clock.longestMs < 10, `${work}: ${clock.longestMs} ms without a turn`);
  }
});
