/** Compares a chunk that is frozen and spilled at random with a `ChunkBuilder` of the same rows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { sumRows } from "../../model/block.ts";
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
import { UnflushedChunk } from "./unflushed-chunk.ts";

const START = 1_700_000_000_000_000_000n;
const OPTIONS: ChunkOptions = {
  format: 4,
  encoding: ENCODINGS.snappy,
  codecs,
  blockSize: 200,
  targetSize: 1 << 20,
};

function createRow(random: Random, time: number): TestRow {
  const metadata = random.chance(0.7) ? [["trace_id", `é${random.int(0, 3)}`] as const] : [];
  return [START + BigInt(time), `line ${random.int(0, 3)}`, metadata];
}

async function spill(chunk: UnflushedChunk): Promise<void> {
  await chunk.freeze();
  for (const part of chunk.encodedParts)
    part.moveTo(createSpillFile(Uint8Array.of(0, ...(await part.read()))), 1);
}

async function readRows(handles: readonly BlockHandle[]): Promise<TestRow[]> {
  return blockToRows(mergeBlocks(await Promise.all(handles.map(({ read }) => read()))).block);
}

async function save(chunk: UnflushedChunk) {
  while (!chunk.isSettled) await chunk.settle();
  return await chunk.toCheckpoint();
}

for (const isOrdered of [true, false]) {
  test(`spills and checkpoints keep rows that arrive ${isOrdered ? "in" : "out of"} order`, async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = new Random(seed);
      const options = { ...OPTIONS, format: random.pick([3, 4] as const) };
      const plain = new ChunkBuilder(options);
      let chunk = new UnflushedChunk(options);
      const snapshots: [BlockHandle[], BlockHandle[]][] = [];
      const spills: Promise<void>[] = [];
      const spillChance = random.pick([0.02, 0.5]);
      for (let time = 0; time < 100; time++) {
        const row = rowsToBlock([createRow(random, isOrdered ? time : random.int(0, 30))]);
        plain.append(row, 0);
        chunk.append(row, 0);
        if (random.chance(spillChance)) spills.push(spill(chunk));
        await settle(random.int(0, 15));
        if (random.chance(0.05)) snapshots.push([chunk.handles(), plain.handles()]);
        if (random.chance(0.03)) chunk = UnflushedChunk.fromCheckpoint(await save(chunk), options);
        assert.deepEqual(chunk.bounds(), plain.bounds());
        assert.equal(chunk.rows, sumRows(chunk.handles()));
      }
      const expected = await readRows(plain.handles());
      // Loki and earlier releases restore each part as a chunk.
      const apart = (await save(chunk)).map((saved) => ChunkBuilder.fromCheckpoint(saved, options));
      assert.deepEqual(await readRows(apart.flatMap((part) => part.handles())), expected);

      const { bytes, stored } = await chunk.encode();
      const handles = await openSpan({ kind: "chunk", name: "", chunk: bytes }, { codecs });
      assert.deepEqual(await readRows(handles), expected);
      assert.equal(stored.rows, expected.length);
      if (isOrdered) assert.deepEqual(bytes, await plain.close());

      await Promise.all(spills);
      await spill(chunk);
      assert.equal(chunk.memoryBytes, 0);
      assert.deepEqual((await chunk.encode()).bytes, bytes, "a second upload has the same key");
      const blocks = await Promise.all(chunk.handles().map(toInMemoryBlock));
      const sent = await openSpan(structuredClone({ kind: "held", blocks }), { codecs });
      assert.deepEqual(await readRows(sent), expected);
      for (const [actual, wanted] of snapshots)
        assert.deepEqual(await readRows(actual), await readRows(wanted));
    }
  });
}

test("the cached bounds in milliseconds follow appends, spills and checkpoints", async () => {
  const random = new Random(1);
  let chunk = new UnflushedChunk(OPTIONS);
  for (let row = 1; row <= 300; row++) {
    chunk.append(rowsToBlock([createRow(random, 250_000 * random.int(-row, row))]), 0);
    if (random.chance(0.2)) await spill(chunk);
    if (random.chance(0.05)) chunk = UnflushedChunk.fromCheckpoint(await save(chunk), OPTIONS);
    const { minTime, maxTime } = chunk.bounds();
    assert.deepEqual([chunk.firstMs, chunk.lastMs], [minTime, maxTime].map(nsToMsCeil));
  }
});

test("a chunk that is frozen after every row has few parts", async () => {
  const chunk = new UnflushedChunk({ ...OPTIONS, blockSize: 1 << 18 });
  const random = new Random(1);
  for (let time = 0; time < 500; time++) {
    chunk.append(rowsToBlock([createRow(random, time)]), 0);
    await chunk.freeze();
    assert.ok(chunk.parts!.list.length <= 16);
  }
});

test("deferred joins leave a bounded number of parts to the next freeze", async () => {
  const chunk = new UnflushedChunk({ ...OPTIONS, blockSize: 1 << 18 });
  const random = new Random(1);
  const rows = Array.from({ length: 500 }, (_, time) => createRow(random, time));
  for (const row of rows) {
    chunk.append(rowsToBlock([row]), 0);
    await chunk.freeze({ defersJoin: true });
    assert.ok(chunk.parts!.list.length <= 48);
    if (chunk.rows !== 12) continue;
    assert.equal(chunk.parts!.list.length, 12);
    await chunk.freeze();
    assert.equal(chunk.parts!.list.length, 1);
  }
  assert.deepEqual(await readRows(chunk.handles()), blockToRows(rowsToBlock(rows)));
});

test("replicas that freeze at different rows mostly end a chunk at the same one", async () => {
  let agreements = 0;
  for (let seed = 1; seed <= 8; seed++) {
    const targetSize = 100_000 + 4000 * seed;
    const fill = async (rowsPerPart: number) => {
      const chunk = new UnflushedChunk({ ...OPTIONS, blockSize: 1 << 15, targetSize });
      const random = new Random(seed);
      for (let time = 1; ; time++) {
        const line = Array.from({ length: 30 }, () => `took ${random.int(0, 1e6)} ms`).join();
        const row = rowsToBlock([[START + BigInt(time), line]]);
        if (!chunk.hasSpaceFor(row, 0)) break;
        chunk.append(row, 0);
        if (time % rowsPerPart === 0) await chunk.freeze();
      }
      const { bytes } = await chunk.encode();
      assert.ok(Math.abs(bytes.length / targetSize - 1) < 0.2, `${bytes.length} bytes`);
      return chunk.rows;
    };
    if ((await fill(17)) === (await fill(41))) agreements++;
  }
  assert.ok(agreements >= 7, `${agreements} agreements`);
});

test("damage to a spilled part of one or several blocks is reported", async () => {
  for (const rows of [3, 100]) {
    const chunk = new UnflushedChunk(OPTIONS);
    const random = new Random(rows);
    for (let time = 0; time < rows; time++) chunk.append(rowsToBlock([createRow(random, time)]), 0);
    await chunk.freeze();
    const part = chunk.encodedParts[0]!;
    const bytes = (await part.read()).slice();
    bytes[bytes.length >> 2]! ^= 1;
    part.moveTo(createSpillFile(bytes), 0);
    await assert.rejects(readRows(chunk.handles()), /damaged/);
    await assert.rejects(chunk.toCheckpoint(), /damaged/);
    await assert.rejects(chunk.encode(), /damaged/);
  }
});
