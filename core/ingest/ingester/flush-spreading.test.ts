import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream } from "../../../fixtures/push/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { closeChunksEarly } from "./flush-spreading.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const STREAMS = 240;
const SWEEPS_PER_PERIOD = 24;

/** Pushes to all streams before each sweep for three periods. Returns the uploads of each sweep. */
async function countUploads(minBytes?: number): Promise<number[]> {
  const clock = new SimClock();
  const settings = { ...DEFAULT_INGESTER, chunkEncoding: "none" } as const;
  const ingester = new Ingester({
    settings,
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const uploads: number[] = [];
  const put = async () => void uploads[uploads.length - 1]!++;
  const flusher = ingester.createFlusher({ put, uploadIndex: async () => {} });
  while (uploads.length < 3 * SWEEPS_PER_PERIOD + 8) {
    uploads.push(0);
    const streams = Array.from({ length: STREAMS }, (_, pod) =>
      pushStream({ pod: `${pod}` }, [[clock.now(), "line"]]),
    );
    await ingester.push(SINGLE_TENANT, streams);
    await closeChunksEarly(ingester.instances(), settings, new Pacer(clock), minBytes);
    await flusher.sweep();
    await clock.advance(settings.maxChunkAgeMs / SWEEPS_PER_PERIOD);
  }
  return uploads;
}

const sum = (counts: readonly number[]) => counts.reduce((total, count) => total + count);

test("chunks that begin together are flushed evenly, for less than one more upload each", async () => {
  const uploads = await countUploads(0);
  assert.ok(Math.max(...uploads) <= (2 * STREAMS) / SWEEPS_PER_PERIOD, `${uploads}`);
  assert.equal(sum(uploads.slice(0, SWEEPS_PER_PERIOD / 4 + 1)), 0);
  assert.ok(sum(uploads) < 4 * STREAMS, `${sum(uploads)} uploads`);
});

test("a small ingester keeps its chunks for the whole period", async () => {
  const uploads = await countUploads();
  assert.deepEqual(uploads.filter(Boolean), [STREAMS, STREAMS, STREAMS]);
});
