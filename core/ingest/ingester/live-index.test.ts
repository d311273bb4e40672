/**
 * Tests that the ingester's in-memory index of recent lines always agrees with the text of its
 * chunks, and that it stays compact.
 *
 * The index consists of segments. A chunk's entries in one segment are a run, and its newest
 * entries, which are not indexed yet, are its tail.
 */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { blockOf, type TestEntry } from "../../logql/stages/testing/blocks.ts";
import { sumRows } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { configureFastPaths, FAST_PATHS } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NS_PER_MS, nsToMsCeil } from "../../model/time.ts";
import type { IndexedRows } from "../../ports/chunk-index.ts";
import type { Job, WorkClass } from "../../ports/clock.ts";
import type { MemorySpan } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { mergeBlocks } from "../../storage/chunk/merge.ts";
import { chunkInObject } from "../../storage/chunk/object.ts";
import type { SegmentInput } from "../../storage/segment/builder.ts";
import { MAX_LINE_BYTES, MAX_ROWS } from "../../storage/segment/memory-group-builder.ts";
import { type OffloadGroupTask, runGroupTask } from "../../storage/segment/memory-group-task.ts";
import { cell } from "../../storage/segment/testing/compare.ts";
import { times } from "../../storage/segment/testing/random-text.ts";
import { access, indexInputs } from "../../storage/segment/testing/segments.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { Ingester } from "./ingester.ts";
import type { Ownership } from "./ownership.ts";
import { DEFAULT_INGESTER, type IngesterSettings } from "./settings.ts";
import { IngesterSource } from "./source.ts";
import { SpillFiles } from "./spill-files.ts";
import { listCopies } from "./stream-copies.ts";

const START = 1_700_000_000_000_000_000n;
/** Longer than any wait of the index. */
const LONG_WAIT_MS = 61_000;
const BUDGET_BYTES = 256 << 20;

interface TestbedOptions {
  readonly spillsIndex?: boolean;
  readonly offloadIndexing?: OffloadGroupTask;
}

/** An ingester with an index, on a simulated clock and disk. Any logged warning fails the test. */
class Testbed {
  readonly clock = new SimClock(START, 0);
  readonly budget = new MemoryBudget(BUDGET_BYTES);
  readonly memory = this.budget.holder("live_segments");
  readonly ingester: Ingester;
  readonly flushed: SegmentInput[] = [];

  readonly disk = new SimDisk();
  readonly spillFiles = new SpillFiles(this.disk, { clock: this.clock, meter: NOOP_METER });

  constructor(
    settings: Partial<IngesterSettings> = {},
    { spillsIndex = false, offloadIndexing }: TestbedOptions = {},
  ) {
    this.ingester = new Ingester({
      clock: this.clock,
      codecs: portableCodecs,
      logger: {
        ...NOOP_LOGGER,
        log: (level, _, fields) =>
          assert.ok(level !== "warn" && level !== "error", String(fields?.["err"])),
      },
      meter: NOOP_METER,
      schema: SIM_SCHEMA,
      limits: { forTenant: () => DEFAULT_LIMITS },
      settings: { ...DEFAULT_INGESTER, chunkEncoding: "snappy", ...settings },
      indexMemory: this.memory,
      offloadIndexing,
    });
    (spillsIndex ? this.ingester : this.ingester.memory).useSpillFiles(this.spillFiles);
  }

  push(app: string, entries: readonly TestEntry[]): Promise<void> {
    const labels = createLabels({ app });
    const stream = { labels, labelText: printLabels(labels), rows: blockOf(entries) };
    return this.ingester.push(SINGLE_TENANT, [stream]);
  }

  async index(): Promise<void> {
    await this.clock.advance(LONG_WAIT_MS);
    await this.ingester.liveIndex!.update();
  }

  flush({ force }: { force: boolean }): Promise<void> {
    const sink: ChunkSink = {
      put: async ({ fingerprint, ref, object, parsed }) => {
        this.flushed.push({ fingerprint, ref, chunk: chunkInObject(object).slice(), parsed });
      },
      uploadIndex: async () => {},
    };
    return this.ingester.createFlusher(sink).sweep({ force });
  }

  /** Moves the lines of all chunks to the disk. */
  spill(): Promise<void> {
    return this.ingester.memory.relieve(0);
  }

  /** Lets another holder take all memory but `leftBytes` for a moment. */
  squeezeMemory(leftBytes: number): void {
    const push = this.budget.holder("pushes").createReservation();
    push.reserve(BUDGET_BYTES - leftBytes);
    push.close();
  }

  /** Moves the text and the index to the disk. */
  async spillAll(): Promise<void> {
    this.squeezeMemory(0);
    await this.ingester.liveIndex!.update();
    await this.spill();
  }

  async readFiles(): Promise<string> {
    await this.spillFiles.removeRetired({ skipGracePeriod: true });
    const read = async (name: string) => fromUtf8(await this.disk.read(`spill/${name}`, 0, 1e7));
    return (await Promise.all((await this.disk.list("spill")).map(read))).join();
  }

  async spans(hints = {}): Promise<MemorySpan[]> {
    const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 2n * START };
    const streams = await new IngesterSource(this.ingester).streams(select, hints);
    return streams.flatMap(({ spans }) => spans as MemorySpan[]);
  }

  async runs(): Promise<IndexedRows[]> {
    return (await this.spans()).flatMap((span) => span.indexed?.runs ?? []);
  }

  async coveredRows(): Promise<number> {
    return sumRows(await this.runs());
  }
}

/** Returns entry number `n`. Two entries share each timestamp, and six each millisecond. */
function entry(n: number): TestEntry {
  return { time: START + (BigInt(n >> 1) * NS_PER_MS) / 3n, line: `n=${n}` };
}

/** Reads a span's distinct entries from its text, each as "millisecond line". */
async function readText(span: MemorySpan): Promise<string[]> {
  const handles = await span.open();
  const { block } = mergeBlocks(await Promise.all(handles.map((handle) => handle.read())));
  assert.ok(span.minTime <= block.times[0]! && block.times[block.rows - 1]! <= span.maxTime);
  return times(block.rows, (row) => {
    const line = fromUtf8(block.text, block.starts[row], block.ends[row]);
    return `${nsToMsCeil(block.times[row]!)} ${line}`;
  });
}

/** Reconstructs the same strings from the columns of a run. */
async function readColumns({ group, firstRow, rows }: IndexedRows): Promise<string[]> {
  const { baseMs, offsets } = await group.timestamps(access);
  // Field 0 is `n`, the only field of the test lines.
  const column = await group.field(0, access);
  return times(
    rows,
    (row) => `${baseMs + offsets[firstRow + row]!} n=${cell(column, firstRow + row)}`,
  );
}

/** Asserts that runs and tail add up to the text, and that selected rows are read exactly. */
async function checkSpan(span: MemorySpan, random: Random): Promise<void> {
  const { indexed } = span;
  if (indexed === undefined) return;
  const entriesByRun = await Promise.all(indexed.runs.map(readColumns));
  const tail = indexed.hasTail ? await readText(indexed.select([])) : [];
  assert.deepEqual([...entriesByRun.flat(), ...tail], await readText(span));
  const share = random.pick([0.02, 0.5, 1]);
  const selection = entriesByRun.map((entries) =>
    [...entries.keys()].filter(() => random.chance(share)),
  );
  const selected = selection.flatMap((rows, run) => rows.map((row) => entriesByRun[run]![row]));
  if (selected.length > 0)
    assert.deepEqual(await readText(indexed.select(selection)), [...selected, ...tail]);
}

/** Asserts that lines parsed in memory give the same stored segment as the chunks' text. */
async function checkFlushed(inputs: SegmentInput[]): Promise<void> {
  assert.ok(inputs.some(({ parsed = [] }) => parsed.length > 0));
  const reused = await indexInputs(inputs);
  const reparsed = await indexInputs(inputs.map((input) => ({ ...input, parsed: [] })));
  assert.deepEqual(reused.built.bytes, reparsed.built.bytes);
}

test("the index equals the text while pushes, spills, flushes and evictions interrupt it", async (t) => {
  t.after(() => configureFastPaths(""));
  for (let seed = 0; seed < 4 * rounds(3); seed++) {
    const spillsIndex = seed % 2 === 1;
    const sharesRows = seed % 4 >= 2;
    configureFastPaths(sharesRows ? "sharedRows.minStreams=0,sharedRows.generationBytes=100" : "");
    const random = new Random(seed);
    const testbed = new Testbed(
      {
        chunkBlockSize: sharesRows ? 800 : 200,
        chunkTargetSize: 3000,
        // Every flush then uploads the index and releases its chunks.
        indexUploadBytes: 1,
      },
      { spillsIndex },
    );
    let newest = 100;
    const pushRandomEntries = () => {
      // Numbers below the newest are late entries or duplicates.
      const first = random.chance(0.3) ? newest - random.int(0, 100) : newest;
      const entries = times(random.int(1, 30), (offset) => entry(first + offset));
      newest = Math.max(newest, first + entries.length);
      return testbed.push(random.pick(["a", "b"]), entries);
    };
    let coveredRows = 0;
    for (let step = 0; step < 60; step++) {
      await pushRandomEntries();
      // These snapshots must stay valid through everything that follows.
      const spans = await testbed.spans();
      const indexing = testbed.index();
      const spilling = random.chance(sharesRows ? 0.5 : 0.05) ? testbed.spill() : undefined;
      // This lets the background work advance to a random point before it is interrupted.
      await settle(random.int(0, 60));
      await pushRandomEntries();
      if (random.chance(spillsIndex ? 0.2 : 0.05)) testbed.squeezeMemory(random.int(0, 30_000));
      if (random.chance(0.1)) await testbed.flush({ force: random.chance(0.2) });
      await indexing;
      await spilling;
      for (const span of spans) await checkSpan(span, random);
      coveredRows += await testbed.coveredRows();
    }
    assert.ok(coveredRows > 3000, `seed ${seed} covered ${coveredRows} rows`);
    await testbed.flush({ force: true });
    // The next cut frees the buffered rows of the last push.
    await testbed.index();
    assert.equal(testbed.memory.usedBytes, 0);
    if (!spillsIndex) await checkFlushed(testbed.flushed);
    await testbed.clock.advance(LONG_WAIT_MS);
    await testbed.spill();
    assert.equal(await testbed.readFiles(), "");
  }
});

/** Pushes mostly new entries, with some retries and late ones, and returns what each cut has indexed. */
async function indexRandomPushes(seed: number): Promise<unknown[]> {
  const random = new Random(seed);
  const testbed = new Testbed({
    chunkBlockSize: random.pick([60, 1 << 18]),
    chunkTargetSize: 4000,
  });
  const newest = new Map<string, number>();
  const indexed: unknown[] = [];
  for (let step = 0; step < 120; step++) {
    const app = random.pick(["a", "b", "c"]);
    const first =
      (newest.get(app) ?? 100) + (random.chance(0.8) ? 12 : random.pick([1, 0, -1, -20]));
    const entries = times(random.int(1, 8), (offset) => ({
      ...entry(first + offset),
      metadata: createLabels({ id: `é${first + offset}` }),
    }));
    if (random.chance(0.1)) entries.push(random.pick(entries));
    newest.set(app, Math.max(newest.get(app) ?? 0, first + entries.length));
    await testbed.push(app, entries);
    if (random.chance(0.1)) await testbed.spill();
    if (random.chance(0.7)) continue;
    await testbed.index();
    for (const span of await testbed.spans()) await checkSpan(span, new Random(step));
    for (const run of await testbed.runs()) {
      const ids = (await run.group.metadata("id", access))!;
      indexed.push(
        await readColumns(run),
        times(run.rows, (row) => cell(ids, run.firstRow + row)),
      );
    }
  }
  return indexed;
}

test("rows from the shared buffer are indexed like those that are read from their chunks", async (t) => {
  const path = FAST_PATHS.recentRows;
  t.after(() => {
    path.isEnabled = true;
  });
  for (let seed = 0; seed < rounds(2); seed++) {
    path.isEnabled = true;
    path.uses = 0;
    const buffered = await indexRandomPushes(seed);
    assert.ok(path.uses > 10, `seed ${seed} took ${path.uses} tails from the buffer`);
    path.isEnabled = false;
    assert.deepEqual(buffered, await indexRandomPushes(seed));
  }
});

test("long lines are indexed before they overflow the shared buffer, whose memory is then freed", async () => {
  const testbed = new Testbed();
  const { liveIndex } = testbed.ingester;
  const path = FAST_PATHS.recentRows;
  const usesBefore = path.uses;
  const line = " ".repeat(100_000);
  for (let push = 0; push < 500; push++) {
    await testbed.clock.advance(50);
    await testbed.push(`${push}`, [{ time: testbed.clock.now(), line }]);
    await liveIndex!.idle;
  }
  await testbed.index();
  assert.equal(path.uses - usesBefore, 500);
  assert.equal(await testbed.coveredRows(), 500);
  await testbed.index();
  assert.ok(testbed.memory.usedBytes < 1 << 20, `${testbed.memory.usedBytes} bytes are reserved`);
});

test("a cut gets the share of queries once the next one is overdue", async () => {
  const testbed = new Testbed();
  const { promise: unblocked, resolve: unblock } = Promise.withResolvers<void>();
  const turns: WorkClass[] = [];
  const scheduler = {
    isSliceOver: () => true,
    async yield({ workClass }: Job) {
      if (workClass === "ingest") return;
      turns.push(workClass);
      await unblocked;
    },
  };
  Object.assign(testbed.clock, { scheduler });
  const line = " ".repeat(100_000);
  for (let push = 0; push < 300; push++) {
    await testbed.clock.advance(50);
    await testbed.push(`${push}`, [{ time: testbed.clock.now(), line }]);
  }
  unblock();
  await testbed.ingester.liveIndex!.idle;
  assert.deepEqual([turns[0], turns.at(-1)], ["flush", "query"]);
});

test("many small cuts are merged into few segments", async () => {
  const testbed = new Testbed();
  for (let round = 0; round < 100; round++) {
    // Entries that are ten apart fall into different milliseconds.
    await testbed.push("a", [entry(10 * round)]);
    await testbed.index();
  }
  assert.equal(await testbed.coveredRows(), 100);
  assert.ok((await testbed.runs()).length <= 10);
});

test("a cut reads the spilled parts of many chunks at once, and each of them once", async (t) => {
  configureFastPaths("recentRows=off");
  t.after(() => configureFastPaths(""));
  const testbed = new Testbed();
  const streams = 300;
  for (const time of [START, START + NS_PER_MS]) {
    for (let app = 0; app < streams; app++)
      await testbed.push(`app-${app}`, [{ time, line: `line of ${app}`, metadata: [] }]);
    await testbed.spill();
  }
  const read = testbed.disk.read.bind(testbed.disk);
  let running = 0;
  let mostRunning = 0;
  const { mock } = t.mock.method(testbed.disk, "read", (...args: Parameters<typeof read>) => {
    mostRunning = Math.max(mostRunning, ++running);
    return read(...args).finally(() => running--);
  });
  await testbed.index();
  assert.equal(mock.callCount(), 2 * streams);
  assert.ok(mostRunning >= 64 && mostRunning <= 132, `${mostRunning} reads at once`);
  assert.equal(await testbed.coveredRows(), 2 * streams);
});

test("a chunk that is larger than a segment continues in the next one", async () => {
  const testbed = new Testbed();
  // The segment fills up in the middle of a millisecond.
  await testbed.push(
    "a",
    times(MAX_ROWS + 100, (n) => entry(n + 1)),
  );
  await testbed.index();
  const [span] = await testbed.spans();
  assert.equal(span!.indexed!.runs.length, 2);
  assert.equal(span!.indexed!.hasTail, false);
  await checkSpan(span!, new Random(1));
  await testbed.flush({ force: true });
  await checkFlushed(testbed.flushed);
});

test("a millisecond with more lines than fit into a segment stays text", async () => {
  const testbed = new Testbed();
  const burst = times(MAX_ROWS + 1, (n) => ({ time: START + 1n + BigInt(n), line: "" }));
  await testbed.push("a", [entry(0), ...burst]);
  await testbed.push("b", [entry(0)]);
  await testbed.index();
  // Only the first entry of each stream is indexed.
  assert.equal(await testbed.coveredRows(), 2);
});

test("segments give way to other holders of memory, and are rebuilt later", async () => {
  const testbed = new Testbed();
  await testbed.push("a", times(100, entry));
  await testbed.index();
  // This second pass finds no tails and clears the tenant's backlog flag, which the eviction must
  // set again.
  await testbed.index();
  assert.ok(testbed.memory.usedBytes > 0);
  const push = testbed.budget.holder("pushes").createReservation();
  push.reserve(BUDGET_BYTES);
  await testbed.index();
  assert.equal(testbed.memory.usedBytes, 0);
  assert.equal(await testbed.coveredRows(), 0);
  push.close();
  await testbed.index();
  assert.equal(await testbed.coveredRows(), 100);
});

test("a segment shrinks when most of its chunks have left memory", async () => {
  const testbed = new Testbed({ chunkIdlePeriodMs: 2 * LONG_WAIT_MS, indexUploadBytes: 1 });
  await testbed.push("idle", times(100, entry));
  await testbed.clock.advance(LONG_WAIT_MS);
  await testbed.push("active", times(10, entry));
  await testbed.index();
  assert.equal((await testbed.runs())[0]!.group.rows, 110);
  // One more millisecond takes the "idle" stream past the idle period, so only it is flushed.
  await testbed.clock.advance(1);
  await testbed.flush({ force: false });
  await testbed.index();
  assert.equal((await testbed.runs())[0]!.group.rows, 10);
});

test("the tail of a quiet stream starts at its first unindexed line", async () => {
  const testbed = new Testbed();
  await testbed.push("a", [entry(0)]);
  await testbed.index();
  await testbed.push("a", [entry(6000)]);
  const [span] = await testbed.spans();
  // Selecting no rows leaves only the tail.
  assert.equal(nsToMsCeil(span!.indexed!.select([]).minTime), nsToMsCeil(entry(6000).time));
});

test("a stream with very old timestamps does not keep segments from being merged", async () => {
  const testbed = new Testbed();
  for (let round = 0; round < 100; round++) {
    const { time, line } = entry(10 * round);
    await testbed.push("recent", [{ time, line }]);
    await testbed.push("old", [{ time: time - START / 2n, line }]);
    // Old lines are indexed only while their tenant is queried.
    await testbed.spans();
    await testbed.index();
  }
  assert.equal(await testbed.coveredRows(), 200);
  assert.ok((await testbed.runs()).length <= 20);
});

/** The shared buffer starts cuts by itself, but a test of large segments must choose their sizes. */
function disableEarlyCuts(t: TestContext): void {
  configureFastPaths("recentRows=off");
  t.after(() => configureFastPaths(""));
}

test("large segments with a few lines of every stream are regrouped by stream", async (t) => {
  disableEarlyCuts(t);
  const testbed = new Testbed({ chunkEncoding: "none" });
  const apps = times(40, (index) => `app-${index}`);
  // Each cut fills 40/64 of a segment, which makes it large. Four runs per stream trigger a
  // regrouping.
  const line = "#".repeat(MAX_LINE_BYTES / 64);
  for (let round = 0; round < 4; round++) {
    for (const app of apps) await testbed.push(app, [{ ...entry(10 * round), line }]);
    await testbed.index();
  }
  assert.equal((await testbed.runs()).length, 4 * apps.length);
  await testbed.index();
  assert.equal((await testbed.runs()).length, apps.length);
  assert.equal(await testbed.coveredRows(), 4 * apps.length);
});

test("a regrouping reads no other segment, though it has runs between those of the inputs", async (t) => {
  disableEarlyCuts(t);
  const testbed = new Testbed({ chunkEncoding: "none", chunkTargetSize: 64 << 20 });
  const apps = times(40, (index) => `app-${index}`);
  const padded = (n: number, bytes: number) => ({ ...entry(10 * n), line: "#".repeat(bytes) });
  const cutAll = async (n: number) => {
    for (const app of apps) await testbed.push(app, [padded(n, MAX_LINE_BYTES / 64)]);
    await testbed.index();
  };
  for (const n of [0, 1]) await cutAll(n);
  // One long run makes a large segment that needs no regrouping.
  await testbed.push(
    apps[0]!,
    times(64, (n) => padded(2 + n, MAX_LINE_BYTES / 100)),
  );
  await testbed.index();
  const longRun = (await testbed.runs())[2]!;
  for (const n of [100, 101]) await cutAll(n);
  await testbed.index();

  const [span] = await testbed.spans();
  const { runs } = span!.indexed!;
  assert.deepEqual(
    runs.map(({ rows }) => rows),
    [2, 64, 2],
  );
  assert.equal(runs[1], longRun);
  assert.equal(runs[0]!.group, runs[2]!.group);
  assert.equal((await testbed.runs()).length, apps.length + 2);
  const text = await readText(span!);
  assert.deepEqual(await readText(span!.indexed!.select([[1], [], [0]])), [text[1], text[66]]);
  const { baseMs, offsets } = await runs[2]!.group.timestamps(access);
  assert.equal(baseMs + offsets[runs[2]!.firstRow]!, Number.parseInt(text[66]!, 10));
});

test("a merge goes on while the cut that it has started is still running", async (t) => {
  disableEarlyCuts(t);
  const tasks: string[] = [];
  const { promise: merged, resolve: onMerged } = Promise.withResolvers<void>();
  const offloadIndexing: OffloadGroupTask = async (task) => {
    const isMerge = task.sources.length > 0;
    if (isMerge && !tasks.includes("merge")) {
      await testbed.push("new", [entry(0)]);
      await testbed.clock.advance(LONG_WAIT_MS);
    } else if (!isMerge && tasks.includes("merge")) await Promise.race([merged, settle(50_000)]);
    tasks.push(isMerge ? "merge" : "cut");
    if (tasks.filter((name) => name === "merge").length === 3) onMerged();
    return await runGroupTask(task, () => {});
  };
  const testbed: Testbed = new Testbed({ chunkEncoding: "none" }, { offloadIndexing });
  const line = "#".repeat(MAX_LINE_BYTES / 64);
  for (let round = 0; round < 4; round++) {
    for (let app = 0; app < 40; app++)
      await testbed.push(`${app}`, [{ ...entry(10 * round), line }]);
    await testbed.index();
  }
  await testbed.index();
  assert.deepEqual(tasks.slice(4), ["merge", "merge", "merge", "cut"]);
  assert.equal(await testbed.coveredRows(), 4 * 40 + 1);
});

test("a tenant with few new lines is not indexed until it is queried", async () => {
  const testbed = new Testbed();
  await testbed.push("a", times(10, entry));
  await testbed.ingester.liveIndex!.update();
  // Counting the covered rows is a query.
  assert.equal(await testbed.coveredRows(), 0);
  await testbed.ingester.liveIndex!.update();
  assert.equal(await testbed.coveredRows(), 10);
});

test("with a disk, the index gives way to other holders without losing lines", async () => {
  const testbed = new Testbed({}, { spillsIndex: true });
  await testbed.push("a", times(5000, entry));
  await testbed.index();
  const residentBytes = testbed.memory.usedBytes;
  await testbed.spillAll();
  assert.ok(testbed.memory.usedBytes < residentBytes / 10);
  assert.equal(await testbed.coveredRows(), 5000);
  await checkSpan((await testbed.spans())[0]!, new Random(1));
});

test("a broad query waits for a cut, which may run beside a merge and late lines", async () => {
  const testbed = new Testbed({}, { spillsIndex: true });
  const random = new Random(1);
  const apps = times(520, (index) => `app-${index}`);
  for (let round = 1; round <= 6; round++) {
    if (round === 3) await testbed.spillAll();
    const merging = testbed.ingester.liveIndex!.update();
    for (const app of apps) {
      // The first entry is older than some that are indexed.
      const late = app === apps[round] ? [entry(round)] : [];
      await testbed.push(app, [...late, entry(100 * round)]);
    }
    const spans = await testbed.spans({ allowsRuns: true });
    assert.ok(spans.filter(({ indexed }) => indexed?.hasTail ?? true).length < 256);
    await merging;
    for (const span of (await testbed.spans()).slice(0, 10)) await checkSpan(span, random);
    await testbed.clock.advance(1000);
  }
});

test("a purge takes stored lines out of the files that they share with open chunks", async () => {
  const testbed = new Testbed(
    { chunkEncoding: "none", indexUploadBytes: 1 },
    { spillsIndex: true },
  );
  await testbed.push("deleted", [{ ...entry(0), line: "n=topsecret" }]);
  await testbed.push("kept", times(100, entry));
  await testbed.index();
  await testbed.spillAll();
  const [deleted] = testbed.ingester.instances().chunks();
  deleted!.closed = true;
  await testbed.flush({ force: false });
  const readFilesLater = async () => {
    for (let round = 0; round < 2; round++) {
      await testbed.index();
      await testbed.spillAll();
    }
    return await testbed.readFiles();
  };
  assert.match(await readFilesLater(), /topsecret/);
  testbed.ingester.purgeStoredLines(SINGLE_TENANT);
  assert.doesNotMatch(await readFilesLater(), /topsecret/);
  assert.equal(await testbed.coveredRows(), 100);
  await checkSpan((await testbed.spans())[0]!, new Random(1));
});

test("a tenant with many streams is cut promptly only after a broad query of another process", async () => {
  const testbed = new Testbed();
  const { ingester, clock } = testbed;
  for (let index = 0; index < 520; index++) await testbed.push(`app-${index}`, [entry(0)]);
  await testbed.index();
  assert.equal(await testbed.coveredRows(), 520);
  await testbed.push("app-0", [entry(100)]);
  await clock.advance(3000);
  await ingester.liveIndex!.update();
  assert.equal(await testbed.coveredRows(), 520);
  const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 2n * START };
  await listCopies(ingester, select, new Pacer(clock));
  await ingester.liveIndex!.update();
  assert.equal(await testbed.coveredRows(), 521);
});

test("one cut indexes lines with more distinct terms than a segment holds", async () => {
  const testbed = new Testbed({ chunkEncoding: "none" });
  const random = new Random(1);
  const word = () => times(6, () => random.pick([..."ghijklmnopqrstuvwxyz"])).join("");
  for (const app of ["a", "b", "c"])
    await testbed.push(
      app,
      times(1000, (n) => ({ ...entry(n), line: times(100, word).join("1") })),
    );
  await testbed.index();
  const runs = await testbed.runs();
  assert.equal(sumRows(runs), 3000);
  assert.ok(runs.length > 3);
  for (const span of await testbed.spans()) {
    const indexedMs = span.indexed!.runs.map(async ({ group, firstRow, rows }) => {
      const { baseMs, offsets } = await group.timestamps(access);
      return times(rows, (row) => baseMs + offsets[firstRow + row]!);
    });
    const textMs = (await readText(span)).map((text) => Number.parseInt(text, 10));
    assert.deepEqual((await Promise.all(indexedMs)).flat(), textMs);
  }
});

test("a damaged part does not keep purged lines on the disk, and is still detected", async () => {
  const testbed = new Testbed({ chunkEncoding: "none", indexUploadBytes: 1 });
  await testbed.push("deleted", [{ ...entry(0), line: "n=topsecret" }]);
  await testbed.push("damaged", [{ ...entry(0), line: "n=~~~~" }]);
  await testbed.spill();
  const { disk } = testbed;
  const path = `spill/${(await disk.list("spill"))[0]}`;
  const bytes = await disk.read(path, 0, 1e6);
  bytes[String.fromCharCode(...bytes).indexOf("~~~~")] = 0;
  await disk.remove(path);
  await (await disk.append(path)).write(bytes);
  const [deleted] = testbed.ingester.instances().chunks();
  deleted!.closed = true;
  await testbed.flush({ force: false });
  testbed.ingester.purgeStoredLines(SINGLE_TENANT);
  await testbed.spill();
  await testbed.spill();
  assert.doesNotMatch(await testbed.readFiles(), /topsecret/);
  await assert.rejects(readText((await testbed.spans())[0]!), /is damaged/);
});

test("a cut of a large tenant visits the streams with new lines, and all others now and then", async () => {
  const testbed = new Testbed();
  const { ingester, clock } = testbed;
  const line = () => [{ time: clock.now(), line: "a" }];
  for (let app = 0; app < 1000; app++) await testbed.push(`${app}`, line());
  let rank = 1;
  let lookups = 0;
  const locate = () => {
    lookups++;
    return { rank };
  };
  ingester.ownership = { refresh() {}, locate } as unknown as Ownership;
  await testbed.index();
  assert.equal(lookups, 1000);
  const countIndexed = () =>
    [...ingester.instances().chunks()].filter(({ coverage }) => coverage?.hasTail === false).length;

  // This replica becomes the owner. The bulk of new lines makes the next cut due at once.
  rank = 0;
  ingester.liveIndex!.noteQuery(ingester.instance(SINGLE_TENANT));
  const bulk = times(50_000, (row) => ({ time: clock.now() + BigInt(100 * row), line: "b" }));
  await testbed.push("0", bulk);
  lookups = 0;
  await ingester.liveIndex!.update();
  assert.deepEqual([lookups, countIndexed()], [1, 1]);
  await testbed.index();
  assert.equal(countIndexed(), 1000);
});
