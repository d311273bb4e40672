/** An ingester that comes back names the chunks of its last index files, and nobody else's. */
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

test("an ingester that comes back names what it uploaded in the last minutes", async () => {
  const clock = new SimClock(1_700_000_000_000_000_000n);
  const objects = new MemoryObjectStore();
  const started = (instance: string) => {
    const uploader = `${instance}-${clock.now()}`;
    const place = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const own = { schema: SIM_SCHEMA, limits: { of: () => DEFAULT_LIMITS }, journal: NOOP_LOGGER };
    const buckets = new Buckets([new Bucket({ ...own, ...place, codecs: portableCodecs, clock })]);
    // The chunks themselves do not matter here.
    const put = async (chunk: StoredChunk) => buckets.remember(chunk);
    const sink = { put, uploadIndex: () => buckets.uploadIndex() };
    return { buckets, uploaded: new UploadedChunks(sink, { clock, schema: SIM_SCHEMA }) };
  };
  const stores = async ({ uploaded }: ReturnType<typeof started>, app: string) => {
    const labels = createLabels({ app });
    const fromMs = clock.nowMs();
    const ref = { fromMs, throughMs: fromMs + 1000, checksum: 7, kb: 1, entries: 1 };
    const place = { tenant: SINGLE_TENANT, labels, fingerprint: fingerprint(labels), ref };
    await uploaded.put({ ...place, object: new Uint8Array(1) });
    await uploaded.uploadIndex();
  };
  const first = started("ingester-1");
  const other = started("ingester-10");
  await stores(first, "old");
  await clock.advance(21 * 60_000);
  await stores(first, "new");
  await stores(other, "other");

  const again = started("ingester-1");
  await again.uploaded.recall(again.buckets, "ingester-1");
  const namesOf = ({ uploaded }: ReturnType<typeof started>, app: string) => {
    const matchers = [{ name: "app", op: "=", value: app } as const];
    return uploaded.names({ tenant: SINGLE_TENANT, matchers, from: 0n, through: 2n ** 62n });
  };
  assert.equal(namesOf(first, "new").length, 1);
  assert.deepEqual(namesOf(again, "new"), namesOf(first, "new"));
  assert.deepEqual([...namesOf(again, "old"), ...namesOf(again, "other")], []);
});
