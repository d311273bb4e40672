/** A push of several portions: others have turns, and it is answered and kept as one of a single portion is. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/entry-equality.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLife } from "./lifecycle.ts";
import { portionsOf } from "./portions.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const ROWS = 40_000;
const START = new SimClock().now();
const HOUR = 3_600_000_000_000n;

/** Does what the test wants in the first turn that the push gives. */
class TurnClock extends SimClock {
  inTurn: (() => unknown) | undefined;

  override async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (ms > 0) return await super.sleep(ms, signal);
    const work = this.inTurn;
    this.inTurn = undefined;
    await work?.();
  }
}

async function started(disk: SimDisk, limits: Partial<Limits> = {}) {
  const clock = new TurnClock();
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none", maxReturnedStreamErrors: 3 },
    schema: SIM_SCHEMA,
    limits: { of: () => ({ ...DEFAULT_LIMITS, ...limits }) },
    codecs: portableCodecs,
    clock,
    journal: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const life = new IngesterLife(
    ingester,
    { put: async () => {}, uploadIndex: async () => {} },
    disk,
  );
  await life.start();
  return { clock, ingester, life, push: (one: PushStream) => ingester.push(SINGLE_TENANT, [one]) };
}

/** Each row has a trace id of its own, unless `numberOf` says that it repeats another. */
function streamOf(timeOf = (row: number) => START + BigInt(row), numberOf = (row: number) => row) {
  const labels = createLabels({ app: "a" });
  const rows = blockOf(
    Array.from({ length: ROWS }, (_, row) => ({
      time: timeOf(row),
      line: `line ${numberOf(row)}`,
      metadata: [["trace", `t${numberOf(row)}`] as const],
    })),
  );
  return { labels, labelText: printLabels(labels), rows };
}

function entriesOf(rows: PushStream["rows"]): string[] {
  return Array.from({ length: rows.rows }, (_, row) => {
    const line = fromUtf8(rows.text, rows.starts[row]!, rows.ends[row]!);
    return `${rows.times[row]} ${line} ${pairsToStrings(getRowPairs(rows.metadata, row))}`;
  });
}

async function heldBy(ingester: Ingester): Promise<string[]> {
  const held: string[][] = [];
  for (const { chunks } of ingester.find(SINGLE_TENANT)?.streams() ?? [])
    for (const { builder } of chunks)
      for (const handle of builder.handles()) held.push(entriesOf(await handle.read()));
  return held.flat();
}

test("portions have every row once and in order, and no more symbols than their own work", () => {
  const pushed = streamOf();
  const pieces = [...portionsOf([pushed])].flat();
  assert.equal(pieces.length, 3);
  assert.deepEqual(
    pieces.flatMap(({ rows }) => entriesOf(rows)),
    entriesOf(pushed.rows),
  );
  for (const { rows } of pieces) assert.ok(rows.metadata!.symbols.length <= 2 * rows.rows);
  assert.deepEqual([...portionsOf([])], [[]]);
});

test("a checkpoint between two portions: a replay has every line once", async () => {
  const disk = new SimDisk({ seed: 1 });
  const { clock, ingester, push } = await started(disk);
  const pushed = streamOf();
  let heldInTurn = 0;
  clock.inTurn = async () => {
    heldInTurn = (await heldBy(ingester)).length;
    await clock.advance(DEFAULT_INGESTER.wal.checkpointDurationMs);
  };
  await push(pushed);
  assert.ok(heldInTurn > 0 && heldInTurn < ROWS, `${heldInTurn} lines at the first turn`);
  assert.ok((await disk.list("")).some((name) => name.startsWith("checkpoint.")));
  assert.deepEqual(await heldBy((await started(disk)).ingester), entriesOf(pushed.rows));
});

test("a flush between two portions takes the stream away: the rest is logged under a new one", async () => {
  const disk = new SimDisk({ seed: 1 });
  const { clock, ingester, life, push } = await started(disk);
  const pushed = streamOf();
  let stored = 0;
  clock.inTurn = async () => {
    stored = (await heldBy(ingester)).length;
    await life.flush(1);
  };
  await push(pushed);
  const replayed = await heldBy((await started(disk)).ingester);
  assert.ok(stored > 0 && stored < ROWS);
  assert.deepEqual(replayed, entriesOf(pushed.rows).slice(stored));
});

test("an ingester that stops between two portions has the push sent again", async () => {
  const { clock, ingester, push } = await started(new SimDisk({ seed: 1 }));
  clock.inTurn = () => ingester.refuse("Ingester is shutting down");
  await assert.rejects(push(streamOf()), Unavailable);
  assert.ok((await heldBy(ingester)).length < ROWS);
});

test("refusals of all portions are one answer", async () => {
  const { push } = await started(new SimDisk({ seed: 1 }));
  const pushed = streamOf((row) => START + BigInt(row) - (row % 10_000 === 9999 ? 2n * HOUR : 0n));
  await assert.rejects(push(pushed), ({ message }: Error) => {
    assert.equal(message.match(/entry too far behind/g)?.length, 3);
    assert.deepEqual(message.match(/total ignored: \d+ out of \d+/g), [
      `total ignored: 4 out of ${ROWS}`,
    ]);
    return true;
  });
});

test("where streams are divided, the rate takes all portions or none", async () => {
  const shardStreams = { ...DEFAULT_LIMITS.shardStreams, enabled: true };
  // The lines have 389 kB.
  for (const [burst, lines] of [
    [300_000, 0],
    [400_000, ROWS],
  ] as const) {
    const limits = { shardStreams, perStreamRateLimit: 1, perStreamRateLimitBurst: burst };
    const { ingester, push } = await started(new SimDisk({ seed: 1 }), limits);
    const status = await push(streamOf()).then(
      () => 204,
      ({ status }) => status,
    );
    assert.deepEqual([status, (await heldBy(ingester)).length], [lines > 0 ? 204 : 429, lines]);
  }
});

test("a repeat where a portion would end is not taken", async () => {
  const { ingester, push } = await started(new SimDisk({ seed: 1 }));
  const threefold = (row: number) => Math.floor(row / 3);
  await push(streamOf((row) => START + BigInt(threefold(row)), threefold));
  const [stream] = ingester.find(SINGLE_TENANT)!.streams();
  assert.equal(stream!.entryCount, Math.ceil(ROWS / 3));
});
