/** Compares queries of an index file that stays on the local disk with those of one in memory. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs as codecs } from "../../../lib/compress/codecs.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels, labelValue } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { LimitExceeded, TooManyStreams } from "../../../model/errors.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { SINGLE_TENANT as tenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import type { Select } from "../../../ports/log-source.ts";
import { NOOP_LOGGER as logger } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { SIM_SCHEMA as schema } from "../../../sim/schema.ts";
import { SimScratchDisk } from "../../../sim/scratch-disk.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { tablesFor, withTenant } from "../../tsdb/table.ts";
import { IndexWriter } from "../../tsdb/writer.ts";
import { Bucket } from "../bucket.ts";
import { DiskCache } from "../objects/disk-cache.ts";
import { ANY_CACHE_FILE_PATTERN, IndexCache } from "./index-cache.ts";

const STREAMS = 2500;
const clock = new SimClock();
const table = tablesFor(schema, clock.nowMs() - DAY_MS, clock.nowMs() - DAY_MS)[0]!;
const ALL: Select = {
  tenant,
  matchers: [{ name: "pod", op: "=~", value: ".+" }],
  from: msToNs(table.fromMs),
  through: msToNs(table.throughMs),
};

/** Stores a tenant's file, and a multi-tenant one that repeats some of its streams. */
async function storeIndex(): Promise<MemoryObjectStore> {
  const objects = new MemoryObjectStore();
  const [own, shared] = [new IndexWriter({ version: 3 }), new IndexWriter({ version: 3 })];
  for (let number = 0; number < STREAMS; number++) {
    const late = number > 2000 && { late: "yes" };
    const labels = createLabels({ app: `app-${number % 7}`, pod: `pod-é-${number}`, ...late });
    const fromMs = table.fromMs + 1000 * number;
    const ref = { fromMs, throughMs: fromMs + 500, checksum: number, kb: 1, entries: 1 };
    // A small fingerprint is one that an ingester has mapped, so the pass depends on the labels.
    const hash = number % 100 === 0 ? BigInt(number) : fingerprint(labels);
    own.add(labels, hash, [ref]);
    if (number % 2 === 0) shared.add(withTenant(labels, tenant), hash, [{ ...ref, checksum: 1e6 }]);
  }
  const { files } = open(objects);
  await files.upload(table.name, `${tenant}/1-compactor-1-2-3.tsdb`, own.finish());
  await files.upload(table.name, "1-ingester.tsdb", shared.finish());
  return objects;
}

function open(objects: MemoryObjectStore, keeping = {}, maxChunksPerQuery = 0): Bucket {
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, maxChunksPerQuery }) };
  const layout = { schema, form: "plain", indexPrefix: "index/", uploader: "u" } as const;
  return new Bucket({ ...layout, objects, codecs, clock, logger, limits, keeping });
}

const onDisk = (scratchDisk = new SimScratchDisk(256)) => ({ scratchDisk, readersBytes: 200_000 });

async function ask({ source }: Bucket, select: Select) {
  const streams = (await source.streams(select)).map(({ stream, spans }) => [
    stream.labels,
    stream.fingerprint,
    spans.length,
  ]);
  const whole = { ...select, pass: undefined };
  const lists = [await source.labelNames(whole), await source.labelValues(whole, "pod")];
  return { streams, lists, series: (await source.series(whole)).map(({ labels }) => labels) };
}

test("a file on disk gives the same streams and labels, in every pass", async () => {
  const objects = await storeIndex();
  const keeping = onDisk();
  const [plain, spilled] = [open(objects), open(objects, keeping)];
  const random = new Random(1);
  for (let round = 0; round < 12; round++) {
    const count = random.int(1, 4);
    const from = ALL.from + msToNs(random.pick([0, 1000 * random.int(0, STREAMS)]));
    const select: Select = {
      ...ALL,
      matchers: random.pick([ALL.matchers, [{ name: "app", op: "!=", value: "app-3" }]]),
      from,
      through: random.pick([ALL.through, from + msToNs(300_000)]),
      pass: { index: random.int(0, count), count, maxStreams: 0 },
      ...(random.chance(0.5) && { wants: ({ labels }) => labelValue(labels, "app") !== "app-1" }),
    };
    assert.deepEqual(await ask(spilled, select), await ask(plain, select));
  }
  assert.ok(keeping.scratchDisk.writtenBytes > 0);
});

test("a file on disk reports an overfull pass, and counts the chunks of all passes", async () => {
  const objects = await storeIndex();
  const pass = { index: 0, count: 10, maxStreams: 20 };
  await assert.rejects(open(objects, onDisk()).source.streams({ ...ALL, pass }), TooManyStreams);
  const limited = open(objects, onDisk(), STREAMS).source;
  await assert.rejects(
    limited.streams({ ...ALL, pass: { ...pass, maxStreams: 0 } }),
    LimitExceeded,
  );
});

test("a large file is downloaded once, and is read from memory if the disk is full", async () => {
  const objects = await storeIndex();
  const expected = await ask(open(objects), ALL);
  const disk = { folder: new MemoryObjectStore(), measureDisk: async () => undefined, maxBytes: 0 };
  const createCache = () => {
    const deps = { clock, logger, meter: NOOP_METER };
    const folder = new DiskCache({ ...disk, ...deps, pattern: ANY_CACHE_FILE_PATTERN });
    return new IndexCache({ ...deps, folder, ttlMs: DAY_MS });
  };
  assert.deepEqual(await ask(open(objects, { ...onDisk(), cache: createCache() }), ALL), expected);
  objects.get = () => assert.fail("the file was downloaded again");
  const full = new SimScratchDisk();
  full.beforeWrite = () => assert.fail("ENOSPC");
  const restarted = open(objects, { ...onDisk(full), cache: createCache() });
  assert.deepEqual(await ask(restarted, ALL), expected);
});
