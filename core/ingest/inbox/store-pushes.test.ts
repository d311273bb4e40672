/**
 * Without a long-running ingester, each push waits in the bucket (the "inbox") until `storePushes`
 * turns it into chunks. Tests that this loses and duplicates nothing, even after crashes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { MemoryCache } from "../../lib/cache/cache.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { PushStream } from "../../model/push.ts";
import { checkTenant, type Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { throwIfIncomplete } from "../../model/warnings.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Querier } from "../../query/engine/querier.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { NEW_SCHEMA } from "../../storage/store/index/discover-schema.ts";
import { Inbox } from "./inbox.ts";
import { createInboxSource } from "./inbox-source.ts";
import { PUSHES_PREFIX } from "./push-object.ts";
import { storePushes } from "./store-pushes.ts";

const NOW_MS = 1_795_418_191_500;
const LIMITS = { forTenant: () => ({ ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0 }) };
const TENANT_A = checkTenant("team-a");
const TENANT_B = checkTenant("team-b");

class Harness {
  readonly clock = new SimClock(msToNs(NOW_MS));
  readonly objects = new MemoryObjectStore();
  readonly logs: string[] = [];
  readonly logger: Logger = { log: (_level, text) => void this.logs.push(text) };
  readonly inbox = new Inbox({
    objects: this.objects,
    clock: this.clock,
    random: new Random(7),
  });

  openBucket(): Bucket {
    const { clock, objects } = this;
    const deps = {
      codecs: portableCodecs,
      limits: LIMITS,
      logger: NOOP_LOGGER,
      schema: NEW_SCHEMA,
    };
    return new Bucket({
      ...deps,
      clock,
      objects,
      form: "plain",
      indexPrefix: "index/",
      uploader: `u-${clock.nowMs()}`,
    });
  }

  storePending(limits: { pushes?: number; bytes?: number; streams?: number } = {}) {
    const budget = { pushes: Infinity, bytes: Infinity, streams: Infinity, ...limits };
    const { objects, clock, logger } = this;
    const deps = { codecs: portableCodecs, encoding: "gzip", schema: NEW_SCHEMA } as const;
    const sink = this.openBucket();
    return storePushes({ ...deps, objects, sink, clock, logger, budget, meter: NOOP_METER });
  }

  async pendingKeys(): Promise<string[]> {
    const keys: string[] = [];
    for await (const { key } of this.objects.list(PUSHES_PREFIX)) keys.push(key);
    return keys;
  }

  /** Returns the sources of a worker, which keep their caches. */
  openWorkerSources(maxBacklog = { pushes: Infinity, bytes: Infinity }): LogSource[] {
    const { clock, objects } = this;
    const bucket = this.openBucket();
    const deps = { codecs: portableCodecs, limits: LIMITS, schema: NEW_SCHEMA, clock, objects };
    const expireListings = () => bucket.files.expireListings();
    const cache = new MemoryCache();
    return [createInboxSource({ ...deps, cache, maxBacklog, expireListings }), bucket.source];
  }

  async lines(tenant: Tenant, sources = [this.openBucket().source]): Promise<string[]> {
    const deps = { sources, limits: LIMITS };
    const request = {
      kind: "range",
      query: '{app=~".+"}',
      start: msToNs(NOW_MS - 3_600_000),
      end: msToNs(NOW_MS + 1000),
      stepMs: 1000,
      interval: 0n,
      limit: 5000,
      direction: "forward",
    } as const;
    const querier = new Querier({ ...deps, clock: this.clock });
    const response = await querier.prepare([tenant], request).run(new AbortController().signal);
    throwIfIncomplete(response.warnings);
    assert.equal(response.result.kind, "streams");
    return response.result.streams.flatMap(({ entries }) => entries.map(({ line }) => line));
  }
}

/** Creates a stream whose lines are one minute apart, starting `minutesAgo` before now. */
function createStream(app: string, minutesAgo: number, ...lines: readonly string[]): PushStream {
  const labels = createLabels({ app });
  const ends = new Uint32Array(lines.length);
  // This fills `ends` with the running total of the line lengths.
  lines.reduce((end, line, row) => (ends[row] = end + line.length), 0);
  const first = NOW_MS - minutesAgo * 60_000;
  const rows = {
    rows: lines.length,
    times: BigInt64Array.from(lines, (_, row) => msToNs(first + 60_000 * row)),
    text: utf8(lines.join("")),
    starts: ends.map((end, row) => end - lines[row]!.length),
    ends,
  };
  return { labels, labelText: printLabels(labels), rows };
}

test("stored pushes of several tenants are queryable and leave the inbox", async () => {
  const harness = new Harness();
  await harness.inbox.push(TENANT_A, [
    createStream("web", 9, "one", "two"),
    createStream("db", 3, "three"),
  ]);
  await harness.inbox.push(TENANT_B, [createStream("web", 8, "other")]);
  // This line is older than those already pushed to its stream.
  await harness.inbox.push(TENANT_A, [createStream("web", 50, "late")]);
  assert.deepEqual(await harness.lines(TENANT_A), []);
  assert.deepEqual(await harness.storePending(), { pushes: 3, lines: 5, damaged: 0 });
  // Results are grouped by stream, and "db" comes before "web".
  assert.deepEqual(await harness.lines(TENANT_A), ["three", "late", "one", "two"]);
  assert.deepEqual(await harness.lines(TENANT_B), ["other"]);
  assert.deepEqual(await harness.pendingKeys(), []);
  assert.deepEqual(await harness.storePending(), { pushes: 0, lines: 0, damaged: 0 });
});

test("a crash before the index upload loses nothing, and one after it shows no duplicates", async () => {
  for (const fault of [
    { op: "put", path: "index/*" },
    { op: "delete", path: `${PUSHES_PREFIX}*` },
  ]) {
    const harness = new Harness();
    await harness.inbox.push(TENANT_A, [createStream("web", 9, "one", "two")]);
    harness.objects.faults.add({ ...fault, nth: 1, stop: true });
    await assert.rejects(harness.storePending());
    harness.objects.restart();
    assert.equal((await harness.pendingKeys()).length, 1);
    await harness.inbox.push(TENANT_A, [createStream("web", 5, "three")]);
    await harness.clock.advance(1000);
    await harness.storePending();
    assert.deepEqual(await harness.lines(TENANT_A), ["one", "two", "three"], fault.op);
    assert.deepEqual(await harness.pendingKeys(), []);
  }
});

test("a backlog of small pushes is stored in runs that each keep to their budget", async () => {
  const harness = new Harness();
  for (let count = 0; count < 900; count++)
    await harness.inbox.push(TENANT_A, [createStream("web", 9, `line ${count}`)]);
  assert.equal((await harness.storePending({ pushes: 400, bytes: Infinity })).pushes, 400);
  await harness.clock.advance(1000);
  // The byte budget is checked only between batches, and a batch holds 400 pushes.
  assert.equal((await harness.storePending({ pushes: Infinity, bytes: 1 })).pushes, 400);
  await harness.clock.advance(1000);
  assert.equal((await harness.storePending({ pushes: 400, bytes: 1 })).pushes, 100);
  assert.equal((await harness.lines(TENANT_A)).length, 900);
});

test("a corrupt push is logged and moved out of the inbox, and the others are stored", async () => {
  const harness = new Harness();
  await harness.inbox.push(TENANT_A, [createStream("web", 9, "one")]);
  const [key] = await harness.pendingKeys();
  const bytes = (await harness.objects.get(key!))!;
  bytes[bytes.length - 1]! ^= 1;
  await harness.objects.put(key!, bytes);
  await harness.inbox.push(TENANT_A, [createStream("web", 8, "two")]);
  assert.deepEqual(await harness.storePending(), { pushes: 1, lines: 1, damaged: 1 });
  assert.deepEqual(await harness.lines(TENANT_A), ["two"]);
  assert.deepEqual(await harness.pendingKeys(), []);
  assert.deepEqual(await harness.objects.get(key!.replace("pushes", "damaged-pushes")), bytes);
  assert.match(harness.logs.join(), /cannot read a pending push/);
  assert.deepEqual(await harness.storePending(), { pushes: 0, lines: 0, damaged: 0 });
});

test("a push of a later version stays in the inbox", async () => {
  const harness = new Harness();
  const key = `${PUSHES_PREFIX}${TENANT_A}/${NOW_MS}-5f3a9c0e77d1b2c4`;
  await harness.objects.put(key, utf8("LKP2 and its content"));
  assert.equal((await harness.storePending()).damaged, 1);
  assert.deepEqual(await harness.pendingKeys(), [key]);
});

test("a push that was damaged only in transit is stored by the next run", async () => {
  const harness = new Harness();
  await harness.inbox.push(TENANT_A, [createStream("web", 9, "one")]);
  const get = harness.objects.get.bind(harness.objects);
  // Only the next read loses its last byte.
  harness.objects.get = async (key) => {
    harness.objects.get = get;
    return (await get(key))?.slice(0, -1);
  };
  assert.equal((await harness.storePending()).damaged, 1);
  await harness.storePending();
  assert.deepEqual(await harness.lines(TENANT_A), ["one"]);
});

test("a run writes no more chunks than its budget, even of a single push", async () => {
  // Each case divides 25 one-line streams among pushes of these sizes.
  for (const sizes of [[25], [4, 4, 17], [10, 10, 5]]) {
    const harness = new Harness();
    let next = 0;
    for (const length of sizes)
      await harness.inbox.push(
        TENANT_A,
        Array.from({ length }, () => createStream(`app${next++}`, 9, "line")),
      );
    for (const total of [10, 20, 25]) {
      assert.ok((await harness.storePending({ streams: 10 })).lines <= 10);
      assert.equal((await harness.lines(TENANT_A)).length, total);
      await harness.clock.advance(1000);
    }
    assert.deepEqual(await harness.pendingKeys(), []);
  }
});

test("a crash while a push is stored in part loses and duplicates nothing", async () => {
  for (const path of ["index/*", `${PUSHES_PREFIX}*`]) {
    const harness = new Harness();
    await harness.inbox.push(TENANT_A, [createStream("a", 9, "one"), createStream("b", 9, "two")]);
    harness.objects.faults.add({ op: "put", path, nth: 1, stop: true });
    await assert.rejects(harness.storePending({ streams: 1 }));
    harness.objects.restart();
    await harness.clock.advance(1000);
    await harness.storePending();
    assert.deepEqual(await harness.lines(TENANT_A), ["one", "two"]);
  }
});

test("a worker's query has each acknowledged line once, wherever it is", async () => {
  const harness = new Harness();
  const sources = harness.openWorkerSources();
  const streams = [createStream("db", 3, "three"), createStream("web", 9, "one", "two")];
  await harness.inbox.push(TENANT_A, streams);
  await harness.inbox.push(TENANT_B, [createStream("web", 8, "other")]);
  const all = ["three", "one", "two"];
  assert.deepEqual(await harness.lines(TENANT_A, sources), all);
  // One stream is stored and the other one is written back.
  await harness.storePending({ streams: 1 });
  assert.deepEqual(await harness.lines(TENANT_A, sources), all);
  await harness.clock.advance(1);
  await harness.storePending();
  assert.deepEqual(await harness.lines(TENANT_A, sources), all);
  await harness.inbox.push(TENANT_A, streams);
  assert.deepEqual(await harness.lines(TENANT_A, sources), all);
});

test("a worker's query fails if a push is damaged, or too many are pending", async () => {
  const harness = new Harness();
  for (const line of ["one", "two"])
    await harness.inbox.push(TENANT_A, [createStream("web", 9, line)]);
  const limited = harness.openWorkerSources({ pushes: 1, bytes: Infinity });
  await assert.rejects(harness.lines(TENANT_A, limited), /too many pushes are pending/);
  await harness.objects.put((await harness.pendingKeys())[0]!, utf8("damaged"));
  await assert.rejects(harness.lines(TENANT_A, harness.openWorkerSources()), /cannot be read/);
  await harness.storePending();
  await assert.rejects(harness.lines(TENANT_A, harness.openWorkerSources()), /accept-loss/);
  assert.deepEqual(await harness.lines(TENANT_B, harness.openWorkerSources()), []);
});
