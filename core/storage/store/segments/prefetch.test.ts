/** Tests that segment listings and footers are loaded while a query still searches the index. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { EPOCH, push, SECOND } from "../../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";
import { startInlineBuild } from "./build.ts";

const FLUSHES = 5;

test("prefetching makes the requests of the later lookup, and no others", async () => {
  const deps = {
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock: new SimClock(EPOCH + 60n * SECOND),
    logger: NOOP_LOGGER,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "m-1",
  } as const;
  const writer = new Bucket({
    ...deps,
    segments: { startBuild: () => startInlineBuild(portableCodecs) },
  });
  const ingester = new Ingester({ ...deps, settings: DEFAULT_INGESTER, meter: NOOP_METER });
  const labels = createLabels({ app: "x" });
  for (let second = 0; second < FLUSHES; second++) {
    const time = EPOCH + BigInt(second) * SECOND;
    await push(ingester, [{ labels, time, line: "a line", metadata: [] }], {});
    await ingester.createFlusher(writer).sweep({ force: true });
    await writer.uploadIndex();
  }

  /** Counts the segment requests of a new reader, before and after it locates the last three chunks. */
  async function countRequests(locatesChunks: boolean) {
    const reader = new Bucket(deps);
    const stats = newScanStats();
    const range = { from: EPOCH + 2n * SECOND, through: EPOCH + 60n * SECOND };
    const select = { ...range, tenant: SINGLE_TENANT, matchers: [], stats };
    const [found] = await reader.source.streams(select, { locatesChunks });
    await new Promise((resolve) => setTimeout(resolve));
    const early = stats.segmentRequests;
    const located = await reader.segments.locate(storedChunks(found!.spans), { stats });
    assert.deepEqual(
      located.map((chunk) => chunk?.rows),
      [1, 1, 1],
    );
    return { early, total: stats.segmentRequests };
  }
  // There is one listing, and a footer for each chunk.
  assert.deepEqual(await countRequests(false), { early: 0, total: 4 });
  assert.deepEqual(await countRequests(true), { early: 4, total: 4 });
});
