/**
 * Tests that a restarted ingester recovers, from the bucket, the list of recently uploaded chunks
 * that it reports to queriers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";
import { Buckets } from "../objects/buckets.ts";
import type { StoredChunk } from "../sink.ts";
import { UploadedChunks } from "./uploaded-chunks.ts";

test("a restarted ingester reports only its own recently uploaded chunks", () =>
  checkRecall("ingester-1"));

test("an ingester recalls its chunks when file names truncate its name", () =>
  checkRecall(`${"long/".repeat(30)}ingester-1`));

async function checkRecall(name: string): Promise<void> {
  const clock = new SimClock(1_700_000_000_000_000_000n);
  const objects = new MemoryObjectStore();
  const startIngester = (instance: string) => {
    const uploader = `${instance}-${clock.now()}`;
    const location = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const deps = {
      schema: SIM_SCHEMA,
      limits: { forTenant: () => DEFAULT_LIMITS },
      logger: NOOP_LOGGER,
    };
    const buckets = new Buckets([
      new Bucket({ ...deps, ...location, codecs: portableCodecs, clock }),
    ]);
    // The chunks themselves do not matter here.
    const put = async (chunk: StoredChunk) => buckets.remember(chunk);
    const sink = { put, uploadIndex: () => buckets.uploadIndex() };
    return { buckets, uploaded: new UploadedChunks(sink, { clock, schema: SIM_SCHEMA }) };
  };
  const storeChunk = async ({ uploaded }: ReturnType<typeof startIngester>, app: string) => {
    const labels = createLabels({ app });
    const fromMs = clock.nowMs();
    const ref = { fromMs, throughMs: fromMs + 1000, checksum: 7, kb: 1, entries: 1 };
    const location = { tenant: SINGLE_TENANT, labels, fingerprint: fingerprint(labels), ref };
    await uploaded.put({ ...location, object: new Uint8Array(1) });
    await uploaded.uploadIndex();
  };
  const first = startIngester(name);
  // This ingester's name begins with the first one's name, and must not be mistaken for it.
  const other = startIngester(`${name}0`);
  await storeChunk(first, "old");
  // An upload counts as recent for 20 minutes.
  await clock.advance(21 * 60_000);
  await storeChunk(first, "new");
  await storeChunk(other, "other");

  const restarted = startIngester(name);
  await restarted.uploaded.recall(restarted.buckets, name);
  const chunkKeys = ({ uploaded }: ReturnType<typeof startIngester>, app: string) => {
    const matchers = [{ name: "app", op: "=", value: app } as const];
    return uploaded.names({ tenant: SINGLE_TENANT, matchers, from: 0n, through: 2n ** 62n });
  };
  assert.equal(chunkKeys(first, "new").length, 1);
  assert.deepEqual(chunkKeys(restarted, "new"), chunkKeys(first, "new"));
  assert.deepEqual([...chunkKeys(restarted, "old"), ...chunkKeys(restarted, "other")], []);
}
