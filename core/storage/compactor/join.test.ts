import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { Querier } from "../../query/engine/service.ts";
import { Random } from "../../sim/random.ts";
import { planJoins } from "./join-plan.ts";
import type { PassOptions } from "./pass.ts";
import { runCompaction, runJoining, runPass } from "./pass.ts";
import { DAY_0, HOUR_MS, type Line, World } from "./testing/world.ts";

const NOW = DAY_0 + 3 * DAY_MS;
const DELAY_MS = 2 * HOUR_MS;
const JOINING = { afterMs: HOUR_MS, blockSize: 200, targetSize: 1 << 20 };

function options(world: World, more: Partial<PassOptions> = {}): PassOptions {
  return world.options(
    { enabled: false },
    { joining: JOINING, sweeping: { delayMs: DELAY_MS, workers: 1 }, ...more },
  );
}

/** Three chunks to join, one of them a replica's; one across midnight; one of another stream. */
async function given(): Promise<World> {
  const world = new World({ nowMs: NOW });
  const chunk = (app: string, ...seconds: number[]) => ({
    tenant: "t",
    labels: { app },
    lines: seconds.map((second) => ({ timeMs: DAY_0 + 1000 * second, line: `line ${second}` })),
  });
  await world.store([
    chunk("x", 1, 2, 3),
    chunk("x", 2, 3, 4),
    chunk("x", 70, 71),
    chunk("x", 86_399, 86_401),
    chunk("y", 1),
  ]);
  await runCompaction(options(world));
  return world;
}

function newQuerier(world: World): Querier {
  const limits = { of: () => DEFAULT_LIMITS };
  return new Querier({
    sources: [world.source()],
    limits,
    clock: world.clock,
    search: portableSearch,
  });
}

/** Every line in order, and their count. */
async function answers(querier: QueryService): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const query of ['{app=~".+"}', 'sum(count_over_time({app=~".+"}[1d]))']) {
    const { result, warnings } = await querier
      .prepare([literalTenant("t")], {
        kind: "range",
        query,
        start: msToNs(DAY_0),
        end: msToNs(DAY_0 + 2 * DAY_MS),
        stepMs: DAY_MS,
        interval: 0n,
        limit: 5000,
        direction: "forward",
      })
      .run(new AbortController().signal);
    assert.deepEqual(warnings, []);
    results.push(result);
  }
  return results;
}

test("small chunks are joined once, only when asked, and the originals go after the delay", async () => {
  const world = await given();
  const run = async (more: Partial<PassOptions> = {}) =>
    (await runPass(options(world, more))).joined;
  assert.equal(await run({ joining: { ...JOINING, afterMs: 0 } }), undefined);
  assert.equal((await run({ joining: { ...JOINING, afterMs: 3 * DAY_MS } }))?.chunksBefore, 0);
  assert.equal((await run({ dryRun: true }))?.chunksBefore, 3);
  assert.equal((await world.chunkKeys()).length, 5);
  assert.deepEqual(await run(), { chunksBefore: 3, chunksAfter: 1, duplicates: 2, failures: [] });
  assert.equal((await world.chunkKeys()).length, 6);
  await world.clock.advance(DELAY_MS);
  assert.equal((await run())?.chunksBefore, 0);
  assert.equal((await world.chunkKeys()).length, 3);
});

test("generated replicas with equal timestamps and metadata answer the same after a join", async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new Random(seed);
    let timeMs = DAY_0 + 1;
    const lines = Array.from({ length: 150 }, (_, at): Line => {
      timeMs += 1000 * random.int(0, 2);
      // Some neighbours differ in their metadata alone.
      return {
        timeMs,
        line: `ünï ${at >> 1}`,
        metadata: at % 2 ? [["id", `${random.int(0, 5)}`]] : [],
      };
    });
    const world = new World({ nowMs: NOW });
    for (let replica = 0; replica <= seed % 3; replica++) {
      const left = lines.filter(() => replica === 0 || random.int(0, 10) > 0);
      const chunks = [];
      while (left.length > 0)
        chunks.push({
          tenant: "t",
          labels: { app: "x" },
          lines: left.splice(0, random.int(1, 20)),
        });
      await world.store(chunks);
    }
    await runCompaction(options(world));
    const before = await answers(newQuerier(world));
    const joining = { ...JOINING, targetSize: seed % 2 ? 1500 : JOINING.targetSize };
    const { joined } = await runPass(options(world, { joining }));
    assert.equal(joined!.chunksAfter > 1, seed % 2 === 1, `seed ${seed}`);
    assert.equal((await world.named()).length, joined!.chunksAfter, `seed ${seed}`);
    assert.deepEqual(await answers(newQuerier(world)), before, `seed ${seed}`);
  }
});

test("a kill at any store call of a join loses and doubles nothing, for new and running readers", async () => {
  let kills = 0;
  for (; ; kills++) {
    const world = await given();
    const running = newQuerier(world);
    const before = await answers(running);
    // A put that is cut off arrives in one run and not in the next.
    world.objects.faults.add({ op: "*", nth: 1 + (kills >> 1), part: kills % 2, stop: true });
    const report = await runJoining(options(world)).catch((error) =>
      assert.ok(error instanceof Unavailable),
    );
    if (report?.failures.length === 0) break;
    world.objects.faults.clear();
    world.objects.restart();
    assert.deepEqual(await world.orphans(), [], `kill ${kills}`);
    assert.deepEqual(await answers(newQuerier(world)), before, `kill ${kills}`);
    // The marks of the killed run are due in the pass that repeats it.
    for (let pass = 0; pass < 2; pass++) {
      await world.clock.advance(DELAY_MS);
      assert.deepEqual(await answers(running), before, `kill ${kills}`);
      await runPass(options(world));
      assert.deepEqual(await answers(running), before, `kill ${kills}`);
    }
    assert.equal((await world.chunkKeys()).length, 3, `kill ${kills}`);
  }
  assert.ok(kills > 30, `only ${kills} kills`);
});

test("a delete request that is pending during the join removes its lines from the joined chunk", async () => {
  const world = await given();
  const kept = (await world.lines()).filter((line) => !line.endsWith("line 2"));
  await world.delete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"} |= "2"',
    startMs: 0,
    endMs: NOW,
  });
  assert.equal((await runPass(options(world))).joined?.chunksAfter, 1);
  await world.clock.advance(25 * HOUR_MS);
  world.objects.faults.add({ op: "put", nth: 4 });
  assert.equal((await runPass(options(world))).retention?.failures.length, 1);
  const { retention } = await runPass(options(world));
  assert.equal(retention?.finished[0]?.receipt.linesRemoved, 1);
  assert.deepEqual(await world.lines(), kept);
});

test("a damaged chunk stays, and the others are joined", async () => {
  const world = await given();
  const { key } = (await world.named()).find(({ name }) => name.fromMs === DAY_0 + 70_000)!;
  await world.objects.put(key, (await world.objects.get(key))!.slice(0, -9));
  assert.equal((await runJoining(options(world)))?.chunksBefore, 2);
  assert.ok((await world.named()).some((chunk) => chunk.key === key));
});

test("a result that is encoded or stored wrongly replaces nothing", async () => {
  const world = await given();
  const before = await world.named();
  const codecs: Codecs = {
    ...options(world).codecs,
    compress: (_, bytes) => bytes.map((byte) => (byte === 0x6e ? 0x6d : byte)),
  };
  assert.match(
    String((await runJoining(options(world, { codecs })))?.failures[0]?.error),
    /lacks an entry/,
  );
  const put = world.objects.put.bind(world.objects);
  world.objects.put = (key, bytes) => put(key, key.startsWith("t/") ? bytes.slice(1) : bytes);
  assert.match(
    String((await runJoining(options(world)))?.failures[0]?.error),
    /does not read back/,
  );
  assert.deepEqual(await world.named(), before);
});

test("groups end at a large chunk unless it overlaps, and are bounded", () => {
  const sizes = (...chunks: (readonly [fromMs: number, kb: number])[]) => {
    const refs = chunks.map(([fromMs, kb]) => ({
      fromMs,
      throughMs: fromMs + 10,
      kb,
      entries: 1,
      checksum: 0,
    }));
    return planJoins(refs, { fromMs: 0, throughMs: DAY_MS }, 1 << 20).map(({ length }) => length);
  };
  assert.deepEqual(sizes([0, 1], [10, 1], [20, 5000], [30, 1], [40, 1]), [2, 2]);
  assert.deepEqual(sizes([0, 5000], [9, 5000]), []);
  assert.deepEqual(sizes([0, 5000], [5, 5000], [12, 5000]), [3]);
  assert.deepEqual(
    sizes(...Array.from({ length: 30 }, (_, at) => [10 * at, 1000] as const)),
    [12, 12, 6],
  );
});
