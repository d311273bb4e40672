/** Tests the memory metrics of a WAL replay. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { configureFastPaths } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const PUSHES = 10;
/** The replay checks memory when a buffer of 8 MiB is full, so ten of these lines cause one check. */
const LINE = utf8("x".repeat(1 << 20));

function boot(disk: SimDisk, ceiling: number, meter: Meter) {
  const clock = new SimClock();
  const ingester = new Ingester({
    settings: {
      ...DEFAULT_INGESTER,
      chunkEncoding: "none",
      wal: { ...DEFAULT_INGESTER.wal, replayMemoryCeiling: ceiling },
    },
    schema: SIM_SCHEMA,
    limits: {
      forTenant: () => ({
        ...DEFAULT_LIMITS,
        perStreamRateLimit: 2 ** 40,
        perStreamRateLimitBurst: 2 ** 40,
      }),
    },
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter,
  });
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  return { ingester, lifecycle: new IngesterLifecycle(ingester, sink, disk) };
}

/**
 * Pushes ten large lines, crashes, and replays the WAL under the given memory ceiling. Returns the
 * gauge updates of the replay in order, as `[name, value]`.
 */
async function replayGauges(ceiling: number): Promise<(readonly [string, number])[]> {
  const disk = new SimDisk({ seed: 1 });
  const { ingester, lifecycle } = boot(disk, 0, NOOP_METER);
  await lifecycle.start();
  const labels = createLabels({ app: "x" });
  for (let push = 0; push < PUSHES; push++) {
    const rows = {
      rows: 1,
      times: BigInt64Array.of(BigInt(push)),
      text: LINE,
      starts: Uint32Array.of(0),
      ends: Uint32Array.of(LINE.length),
    };
    await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  }
  disk.crash("process");
  const gauges: (readonly [string, number])[] = [];
  const meter: Meter = {
    ...NOOP_METER,
    gauge: (name, value) => {
      if (/_wal_(bytes_in_use|replay_flushing)$/.test(name)) {
        gauges.push([name.replace("loki_ingester_wal_", ""), value]);
      }
    },
  };
  // Lines take memory only if their parts cannot be written.
  disk.faults.add({ op: "write", path: "parts/*" });
  configureFastPaths(`parts.bufferBytes=${8 << 20}`);
  await boot(disk, ceiling, meter)
    .lifecycle.start()
    .finally(() => configureFastPaths(""));
  return gauges;
}

test("a replay reports its memory use and resets the gauge at the end", async () => {
  const [[name, bytes] = ["", 0], ...rest] = await replayGauges(1 << 30);
  assert.equal(name, "bytes_in_use");
  assert.ok(bytes > 8 << 20 && bytes < 64 << 20, String(bytes));
  assert.deepEqual(rest, [["bytes_in_use", 0]]);
});

test("a replay over its memory ceiling reports a flush", async () => {
  const [, ...rest] = await replayGauges(1 << 10);
  assert.deepEqual(rest, [
    ["replay_flushing", 1],
    ["replay_flushing", 0],
    ["bytes_in_use", 0],
  ]);
});
