/**
 * Tests that the ingester's cache of each stream's time range and size (its summary) never changes
 * a query result. A random step pushes a line, stores all chunks ("flush"), or releases the stored
 * chunks from memory ("drop").
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const START = 1_700_000_000_000_000_000n;

/** A range that covers every pushed line. */
const FULL_RANGE = [START - 1_000_000_000n, START + 1_000_000_000n] as const;

/** Timestamps next to millisecond boundaries, where rounding matters. */
const time = fc
  .tuple(fc.nat(3), fc.constantFrom(-1n, 0n, 1n))
  .map(([ms, ns]) => START + BigInt(ms) * 1_000_000n + ns);
const line = fc.record({
  app: fc.constantFrom("a", "b"),
  time,
  text: fc.constantFrom("x", "longer"),
});
const step = fc.oneof(
  { weight: 5, arbitrary: line },
  { weight: 1, arbitrary: fc.constantFrom("flush" as const, "drop" as const) },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function boot() {
  const schema = SIM_SCHEMA;
  const clock = new SimClock(START);
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const deps = { schema, limits, codecs: portableCodecs, clock, logger: NOOP_LOGGER };
  const objects = new MemoryObjectStore();
  const bucket = new Bucket({
    ...deps,
    objects,
    form: "plain",
    indexPrefix: "index/",
    uploader: "u",
  });
  // Flushed chunks are retained, so that streams have both flushed and unflushed ones.
  const settings = { ...DEFAULT_INGESTER, chunkRetainPeriodMs: 500 };
  const ingester = new Ingester({ ...deps, settings, meter: NOOP_METER });
  const lifecycle = new IngesterLifecycle(ingester, bucket, undefined);
  await lifecycle.start();
  return { ingester, lifecycle, bucket, clock, source: new IngesterSource(ingester) };
}

type Server = Awaited<ReturnType<typeof boot>>;

async function applyStep(
  { ingester, lifecycle, bucket, clock }: Server,
  step: Step,
): Promise<void> {
  if (step === "flush") {
    await lifecycle.flusher.sweep({ force: true });
  } else if (step === "drop") {
    await bucket.uploadIndex();
    await clock.advance(1000);
    await lifecycle.flusher.sweep();
  } else {
    const labels = createLabels({ app: step.app });
    const text = utf8(step.text);
    const bounds = { starts: Uint32Array.of(0), ends: Uint32Array.of(text.length) };
    const rows = { rows: 1, times: BigInt64Array.of(step.time), text, ...bounds };
    await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  }
}

async function queryMetadata({ source }: Server, from: bigint, through: bigint) {
  const select = { tenant: SINGLE_TENANT, matchers: [], from, through };
  return {
    names: await source.labelNames(select),
    values: await source.labelValues(select, "app"),
    series: (await source.series(select)).map(({ labels }) => printLabels(labels)),
    volumes: (await source.volume(select)).map(({ stream, chunks, entries, bytes }) => {
      return { labels: printLabels(stream.labels), chunks, entries, bytes };
    }),
  };
}

test("a warm cache matches a fresh ingester after each push, flush and release", async () => {
  const property = fc.property(
    fc.array(step, { minLength: 1, maxLength: 6 }),
    time,
    time,
    async (steps, from, through) => {
      const warm = await boot();
      for (const [stepIndex, item] of steps.entries()) {
        await applyStep(warm, item);
        const fresh = await boot();
        for (const earlierStep of steps.slice(0, stepIndex + 1))
          await applyStep(fresh, earlierStep);
        for (const [start, end] of [[from, through] as const, FULL_RANGE]) {
          assert.deepEqual(
            await queryMetadata(warm, start, end),
            await queryMetadata(fresh, start, end),
          );
        }
      }
    },
  );
  await fc.assert(property, { seed: 20231207, numRuns: 150 });
});

test("volume queries apply the range in nanoseconds, and label queries in milliseconds", async () => {
  const property = fc.property(
    fc.array(line, { minLength: 1, maxLength: 4 }),
    time,
    time,
    async (lines, from, through) => {
      const server = await boot();
      for (const item of lines) await applyStep(server, item);
      const overlappingInNs = ["a", "b"].filter((app) => {
        const times = lines.filter((item) => item.app === app).map((item) => item.time);
        // A chunk matches by its bounds, even if no line lies in the range.
        return (
          times.some((timestamp) => timestamp >= from) &&
          times.some((timestamp) => timestamp < through)
        );
      });
      const overlappingInMs = ["a", "b"].filter((app) => {
        const times = lines.filter((item) => item.app === app).map((item) => item.time);
        return (
          times.some((timestamp) => nsToMsCeil(timestamp) >= nsToMs(from)) &&
          times.some((timestamp) => nsToMs(timestamp) <= nsToMs(through - 1n))
        );
      });
      const { values, volumes } = await queryMetadata(server, from, through);
      assert.deepEqual(values, overlappingInMs);
      assert.equal(volumes.length, overlappingInNs.length);
    },
  );
  await fc.assert(property, { seed: 20231208, numRuns: 300 });
});
