/** Pushes that wait in a bucket become chunks: all of them, once, whatever happens in between. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { PushStream } from "../../model/push.ts";
import { checkTenant, type Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { type Journal, NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Querier } from "../../query/engine/service.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { NEW_SCHEMA } from "../../storage/store/index/discover.ts";
import { Inbox } from "./inbox.ts";
import { PUSHES } from "./push-object.ts";
import { storePushes } from "./store-pushes.ts";

const NOW_MS = 1_795_418_191_500;
const LIMITS = { of: () => ({ ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0 }) };
const A = checkTenant("team-a");
const B = checkTenant("team-b");

class World {
  readonly clock = new SimClock(msToNs(NOW_MS));
  readonly objects = new MemoryObjectStore();
  readonly told: string[] = [];
  readonly journal: Journal = { log: (_level, text) => void this.told.push(text) };
  readonly inbox = new Inbox({
    objects: this.objects,
    clock: this.clock,
    random: new Random(7),
  });

  bucket(): Bucket {
    const { clock, objects } = this;
    const parts = {
      codecs: portableCodecs,
      limits: LIMITS,
      journal: NOOP_LOGGER,
      schema: NEW_SCHEMA,
    };
    return new Bucket({
      ...parts,
      clock,
      objects,
      form: "plain",
      indexPrefix: "index/",
      uploader: `u-${clock.nowMs()}`,
    });
  }

  store(limits: { pushes?: number; bytes?: number; streams?: number } = {}) {
    const budget = { pushes: Infinity, bytes: Infinity, streams: Infinity, ...limits };
    const { objects, clock, journal } = this;
    const parts = { codecs: portableCodecs, encoding: "gzip", schema: NEW_SCHEMA } as const;
    const sink = this.bucket();
    return storePushes({ ...parts, objects, sink, clock, journal, budget, meter: NOOP_METER });
  }

  async waiting(): Promise<string[]> {
    const keys: string[] = [];
    for await (const { key } of this.objects.list(PUSHES)) keys.push(key);
    return keys;
  }

  async lines(tenant: Tenant): Promise<string[]> {
    const parts = { sources: [this.bucket().source], limits: LIMITS, search: portableSearch };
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
    const querier = new Querier({ ...parts, clock: this.clock });
    const answer = await querier.prepare([tenant], request).run(new AbortController().signal);
    assert.equal(answer.result.kind, "streams");
    return answer.result.streams.flatMap(({ entries }) => entries.map(({ line }) => line));
  }
}

/** Lines a minute apart, the first so many minutes ago. */
function streamOf(app: string, minutesAgo: number, ...lines: readonly string[]): PushStream {
  const labels = createLabels({ app });
  const ends = new Uint32Array(lines.length);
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

test("pushes of several tenants are found after they were stored, and wait no longer", async () => {
  const world = new World();
  await world.inbox.push(A, [streamOf("web", 9, "one", "two"), streamOf("db", 3, "three")]);
  await world.inbox.push(B, [streamOf("web", 8, "other")]);
  // Older than what came before it.
  await world.inbox.push(A, [streamOf("web", 50, "late")]);
  assert.deepEqual(await world.lines(A), []);
  assert.deepEqual(await world.store(), { pushes: 3, lines: 5, damaged: 0 });
  assert.deepEqual(await world.lines(A), ["three", "late", "one", "two"]);
  assert.deepEqual(await world.lines(B), ["other"]);
  assert.deepEqual(await world.waiting(), []);
  assert.deepEqual(await world.store(), { pushes: 0, lines: 0, damaged: 0 });
});

test("a run that dies before its index loses nothing, one that dies after it shows nothing twice", async () => {
  for (const fault of [
    { op: "put", path: "index/*" },
    { op: "delete", path: `${PUSHES}*` },
  ]) {
    const world = new World();
    await world.inbox.push(A, [streamOf("web", 9, "one", "two")]);
    world.objects.faults.add({ ...fault, nth: 1, stop: true });
    await assert.rejects(world.store());
    world.objects.restart();
    assert.equal((await world.waiting()).length, 1);
    await world.inbox.push(A, [streamOf("web", 5, "three")]);
    await world.clock.advance(1000);
    await world.store();
    assert.deepEqual(await world.lines(A), ["one", "two", "three"], fault.op);
    assert.deepEqual(await world.waiting(), []);
  }
});

test("a backlog of small pushes is stored in runs that each keep to their budget", async () => {
  const world = new World();
  for (let count = 0; count < 900; count++)
    await world.inbox.push(A, [streamOf("web", 9, `line ${count}`)]);
  assert.equal((await world.store({ pushes: 400, bytes: Infinity })).pushes, 400);
  await world.clock.advance(1000);
  assert.equal((await world.store({ pushes: Infinity, bytes: 1 })).pushes, 400);
  await world.clock.advance(1000);
  assert.equal((await world.store({ pushes: 400, bytes: 1 })).pushes, 100);
  assert.equal((await world.lines(A)).length, 900);
});

test("a damaged push is told of and left alone, the others are stored", async () => {
  const world = new World();
  await world.inbox.push(A, [streamOf("web", 9, "one")]);
  const [key] = await world.waiting();
  const bytes = (await world.objects.get(key!))!;
  bytes[bytes.length - 1]! ^= 1;
  await world.objects.put(key!, bytes);
  await world.inbox.push(A, [streamOf("web", 8, "two")]);
  assert.deepEqual(await world.store(), { pushes: 1, lines: 1, damaged: 1 });
  assert.deepEqual(await world.lines(A), ["two"]);
  assert.deepEqual(await world.waiting(), [key]);
  assert.match(world.told.join(), /a push that waits cannot be read/);
});

test("a run writes no more chunks than its budget, even of a single push", async () => {
  for (const sizes of [[25], [4, 4, 17], [10, 10, 5]]) {
    const world = new World();
    let next = 0;
    for (const length of sizes)
      await world.inbox.push(
        A,
        Array.from({ length }, () => streamOf(`app${next++}`, 9, "line")),
      );
    for (const total of [10, 20, 25]) {
      assert.ok((await world.store({ streams: 10 })).lines <= 10);
      assert.equal((await world.lines(A)).length, total);
      await world.clock.advance(1000);
    }
    assert.deepEqual(await world.waiting(), []);
  }
});

test("a crash while a push is stored in part loses and duplicates nothing", async () => {
  for (const path of ["index/*", `${PUSHES}*`]) {
    const world = new World();
    await world.inbox.push(A, [streamOf("a", 9, "one"), streamOf("b", 9, "two")]);
    world.objects.faults.add({ op: "put", path, nth: 1, stop: true });
    await assert.rejects(world.store({ streams: 1 }));
    world.objects.restart();
    await world.clock.advance(1000);
    await world.store();
    assert.deepEqual(await world.lines(A), ["one", "two"]);
  }
});
