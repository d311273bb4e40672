/** Compares chunks that share their rows with a `ChunkBuilder` for each. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { sumRows } from "../../model/block.ts";
import { ReaderLost } from "../../model/errors.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { slowCodecs as codecs } from "../../sim/slow-codecs.ts";
import { createSpillFile } from "../../sim/spill-file.ts";
import { openSpan, toInMemoryBlock } from "../store/open-span.ts";
import { ChunkBuilder, type ChunkOptions } from "./builder.ts";
import { mergeBlocks } from "./merge.ts";
import { RowBuffer } from "./row-generation.ts";
import { SharedPart } from "./shared-rows.ts";
import { UnflushedChunk } from "./unflushed-chunk.ts";

const START = 1_700_000_000_000_000_000n;
const OPTIONS: ChunkOptions = {
  format: 4,
  encoding: ENCODINGS.snappy,
  codecs,
  blockSize: 1 << 18,
  targetSize: 1 << 20,
};
const VALUES = ["", "info", "é", "\ufeffmark", "x".repeat(127), "y".repeat(300)];

function createRow(random: Random, time: bigint): TestRow {
  const metadata = Array.from(
    { length: random.chance(0.01) ? 9 : random.int(0, 3) },
    (_, index) => [`name${index}`, random.pick([...VALUES, `${time}`])] as const,
  );
  return [time, random.pick(["", "a", "ü", "line ".repeat(random.int(1, 40))]), metadata];
}

function append(chunk: UnflushedChunk, row: TestRow, buffer: RowBuffer, order = 0) {
  const block = rowsToBlock([row]);
  return chunk.tryShare(block, 0, buffer, order) ? "shared" : chunk.append(block, 0);
}

async function moveToFiles(buffer: RowBuffer, change = (_: Uint8Array) => {}): Promise<void> {
  const { open } = buffer;
  if (open.size === 0) return;
  buffer.seal();
  const write = async (bytes: Uint8Array) => {
    await settle(3);
    change(bytes);
    return { ...createSpillFile(bytes), size: bytes.length };
  };
  await open.moveToFiles(write, () => undefined);
}

async function readRows(handles: readonly BlockHandle[]): Promise<TestRow[]> {
  if (handles.length === 0) return [];
  const blocks = await Promise.all(handles.map(({ read }) => read()));
  blocks.forEach(({ rows, times }, index) => {
    const { minTime, maxTime } = handles[index]!;
    assert.deepEqual([rows, times[0], times.at(-1)], [handles[index]!.rows, minTime, maxTime]);
  });
  return blockToRows(mergeBlocks(blocks).block);
}

async function assertSameChunk(chunk: UnflushedChunk, plain: ChunkBuilder, options: ChunkOptions) {
  const expected = await readRows(plain.handles());
  while (!chunk.isSettled) await chunk.settle();
  const saved = await chunk.toCheckpoint();
  assert.deepEqual(
    await readRows(UnflushedChunk.fromCheckpoint(saved, options).handles()),
    expected,
  );
  // Loki and earlier releases restore each part as a chunk.
  const apart = saved.flatMap((part) => ChunkBuilder.fromCheckpoint(part, options).handles());
  assert.deepEqual(await readRows(apart), expected);
  const blocks = await Promise.all(chunk.handles().map(toInMemoryBlock));
  const sent = await openSpan(structuredClone({ kind: "held", blocks }), { codecs });
  assert.deepEqual(await readRows(sent), expected);

  const { bytes } = await chunk.encode();
  const stored = await openSpan({ kind: "chunk", name: "", chunk: bytes }, { codecs });
  assert.deepEqual(await readRows(stored), expected);
  await chunk.freeze({ encodesShared: true });
  assert.equal(chunk.firstGeneration, Infinity);
  assert.deepEqual((await chunk.encode()).bytes, bytes, "a second upload has the same key");
  return bytes;
}

for (const order of ["in order", "with ties", "out of order"]) {
  test(`files, merges and checkpoints keep shared rows that arrive ${order}`, async () => {
    let sharedRows = 0;
    for (let seed = 1; seed <= rounds(15); seed++) {
      const random = new Random(seed);
      const options = {
        ...OPTIONS,
        format: random.pick([3, 4, 4] as const),
        encoding: random.pick([ENCODINGS.snappy, ENCODINGS.none]),
        blockSize: random.pick([600, 1 << 18]),
      };
      const buffer = new RowBuffer();
      const streams = Array.from({ length: 3 }, () => ({
        chunk: new UnflushedChunk(options),
        plain: new ChunkBuilder(options),
        time: random.pick([START, -20_000_000n]),
      }));
      const snapshots: [BlockHandle[], BlockHandle[]][] = [];
      const tasks: Promise<void>[] = [];
      const freezeChance = [0.02, 0.4, 0.15][seed % 3]!;
      for (let step = 0; step < 200; step++) {
        const stream = streams[step < streams.length ? step : random.int(0, streams.length)]!;
        const { chunk, plain } = stream;
        if (order === "in order" || random.chance(0.7)) stream.time += BigInt(random.int(1, 2e6));
        const isLate = order === "out of order" && random.chance(0.05);
        const row = createRow(random, stream.time - (isLate ? 3_000_000n : 0n));
        plain.append(rowsToBlock([row]), 0);
        if (append(chunk, row, buffer, -streams.indexOf(stream)) === "shared") sharedRows++;
        if (random.chance(0.1)) tasks.push(moveToFiles(buffer));
        if (random.chance(freezeChance))
          tasks.push(chunk.freeze({ encodesShared: random.chance(0.5) }));
        await settle(random.int(0, 15));
        if (random.chance(0.05)) snapshots.push([chunk.handles(), plain.handles()]);
        buffer.dropBefore(Math.min(...streams.map((other) => other.chunk.firstGeneration)));
        assert.deepEqual(chunk.bounds(), plain.bounds());
        assert.equal(chunk.rows, sumRows(chunk.handles()));
        if (order === "in order") assert.equal(chunk.rowBytes, plain.rowBytes);
      }
      await Promise.all(tasks);
      for (const { chunk, plain } of streams) {
        const bytes = await assertSameChunk(chunk, plain, options);
        if (order === "in order") assert.deepEqual(bytes, await plain.close());
      }
      for (const [actual, wanted] of snapshots)
        assert.deepEqual(await readRows(actual), await readRows(wanted));
    }
    assert.ok(sharedRows > 40 * rounds(15), `${sharedRows} rows were shared`);
  });
}

test("a snapshot reads only the runs of a time range, and counts the earlier rows", async () => {
  const random = new Random(1);
  const buffer = new RowBuffer();
  const chunk = new UnflushedChunk(OPTIONS);
  const createLine = (number: number): TestRow => [START + 300_000n * BigInt(number), "a", []];
  const rows = Array.from({ length: 300 }, (_, number) => createLine(number));
  for (const [number, row] of rows.entries()) {
    if (number % 10 === 5) await moveToFiles(buffer);
    append(chunk, row, buffer);
  }
  const snapshot = chunk.snapshotSmallBuffer();
  assert.ok(snapshot instanceof SharedPart);
  for (let number = 300; number < 320; number++) append(chunk, createLine(number), buffer);
  await moveToFiles(buffer);
  for (let round = 0; round < 200; round++) {
    const firstMs = nsToMsCeil(START) + random.int(-2, 98);
    const lastMs = firstMs + random.int(0, 10);
    const found = await readRows(snapshot.handles(firstMs, lastMs));
    const skipped: number = snapshot.countRowsBefore(firstMs);
    assert.deepEqual(found, blockToRows(rowsToBlock(rows)).slice(skipped, skipped + found.length));
    const countUpTo = (ms: number) => rows.filter(([time]) => nsToMsCeil(time) <= ms).length;
    assert.ok(skipped <= countUpTo(firstMs - 1) && skipped + found.length >= countUpTo(lastMs));
    assert.ok(found.length <= 60);
  }
});

test("a repeated row is recognized while its generation is open", () => {
  const buffer = new RowBuffer();
  const rows: TestRow[] = [
    [START, "a"],
    [START + 1n, "b"],
    [START + 1n, "c"],
  ];
  for (const repeated of rows) {
    const chunk = new UnflushedChunk(OPTIONS);
    for (const row of rows) assert.equal(append(chunk, row, buffer), "shared");
    assert.equal(append(chunk, repeated, buffer), "duplicate");
    assert.equal(chunk.rows, rows.length);
  }
  const chunk = new UnflushedChunk(OPTIONS);
  append(chunk, rows[1]!, buffer);
  assert.ok(!chunk.endsWith(rowsToBlock([rows[2]!]), 0));
  assert.ok(chunk.endsWith(rowsToBlock([rows[1]!]), 0));
});

test("a busy chunk compresses its rows itself, and ends where a quiet replica's does", async () => {
  let agreements = 0;
  for (let seed = 1; seed <= 8; seed++) {
    const targetSize = 100_000 + 4000 * seed;
    const fill = async (rowsPerGeneration: number) => {
      const buffer = new RowBuffer();
      const chunk = new UnflushedChunk({ ...OPTIONS, blockSize: 1 << 14, targetSize });
      const random = new Random(seed);
      for (let time = 1; ; time++) {
        const line = Array.from({ length: 30 }, () => `took ${random.int(0, 1e6)} ms`).join();
        const row: TestRow = [START + BigInt(time), line];
        if (!chunk.hasSpaceFor(rowsToBlock([row]), 0)) break;
        append(chunk, row, buffer);
        await chunk.settle();
        if (time % rowsPerGeneration === 0) await moveToFiles(buffer);
        if (chunk.hasManySharedRows) await chunk.freeze({ encodesShared: true });
      }
      assert.equal(chunk.parts === undefined, rowsPerGeneration === Infinity);
      const { bytes } = await chunk.encode();
      assert.ok(Math.abs(bytes.length / targetSize - 1) < 0.2, `${bytes.length} bytes`);
      return chunk.rows;
    };
    if ((await fill(17)) === (await fill(Infinity))) agreements++;
  }
  assert.ok(agreements >= 7, `${agreements} agreements`);
});

test("runs at equal offsets of a generation's files are not confused", async () => {
  const buffer = new RowBuffer();
  const createLine = (order: number): TestRow => [START, `${order}`.padEnd(30_000, "."), []];
  const chunks = Array.from({ length: 200 }, () => new UnflushedChunk(OPTIONS));
  for (const [order, chunk] of chunks.entries()) append(chunk, createLine(order), buffer, order);
  let files = 0;
  await moveToFiles(buffer, () => files++);
  assert.ok(files > 1);
  for (const [order, chunk] of chunks.entries()) {
    await readRows(chunks[0]!.handles());
    const expected = blockToRows(rowsToBlock([createLine(order)]));
    assert.deepEqual(await readRows(chunk.handles()), expected);
  }
});

test("damage to a shared file is reported for the chunk whose rows it hits", async () => {
  const buffer = new RowBuffer();
  const chunks = [0, 1].map(() => new UnflushedChunk(OPTIONS));
  for (const [order, chunk] of chunks.entries()) append(chunk, [START, "line"], buffer, order);
  await moveToFiles(buffer, (bytes) => {
    bytes[10]! ^= 1;
  });
  const [damaged, intact] = chunks as [UnflushedChunk, UnflushedChunk];
  await assert.rejects(readRows(damaged.handles()), /damaged/);
  await assert.rejects(damaged.toCheckpoint(), /damaged/);
  await assert.rejects(damaged.freeze({ encodesShared: true }), /damaged/);
  await assert.rejects(damaged.encode(), /damaged/);
  assert.equal(damaged.firstGeneration, 0);
  assert.equal((await readRows(intact.handles())).length, 1);
});

test("a chunk whose generation has been dropped makes its reader start again", async () => {
  const buffer = new RowBuffer();
  const chunk = new UnflushedChunk(OPTIONS);
  append(chunk, [START, "line"], buffer);
  const handles = chunk.handles();
  buffer.dropBefore(Infinity);
  assert.throws(() => chunk.handles(), ReaderLost);
  assert.equal((await readRows(handles)).length, 1);
});
