/**
 * Compares a chunk that has `cutsEarly` set with an ordinary one that receives the same lines. To
 * save memory, such a chunk compresses a slow stream's open block before it is full. The partial
 * blocks are joined when the chunk is closed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { Random } from "../../sim/random.ts";
import { ChunkBuilder } from "./builder.ts";

const OPTIONS = {
  format: 4,
  encoding: ENCODINGS.snappy,
  codecs: portableCodecs,
  blockSize: 600,
  targetSize: 1 << 20,
} as const;

function readRows(handles: readonly BlockHandle[]) {
  return Promise.all(handles.map(async (handle) => blockToRows(await handle.read())));
}

test("partial blocks leave the stored chunk unchanged, also with late lines and restarts", async () => {
  let extraBlocks = 0;
  for (let seed = 0; seed < 60; seed++) {
    const random = new Random(seed);
    const encoding = random.pick([ENCODINGS.snappy, ENCODINGS.none]);
    const options = { ...OPTIONS, encoding, format: random.pick([3, 4] as const) };
    const earlyOptions = { ...options, cutsEarly: true };
    const ordinaryChunk = new ChunkBuilder(options);
    let earlyCutChunk = new ChunkBuilder(earlyOptions);
    const maxGapSeconds = random.pick([5, 15, 100]);
    const lateProbability = random.pick([0, 0, 0.05]);
    let second = 1000;
    for (let line = random.int(1, 150); line > 0; line--) {
      second += random.int(0, maxGapSeconds);
      const delaySeconds = random.chance(lateProbability) ? random.int(1, 200) : 0;
      const time = BigInt(second - delaySeconds) * NS_PER_SECOND;
      const rows = rowsToBlock([
        [time, `line ${line} ${"x".repeat(random.int(0, 30))}`, [["k", "v"]]],
      ]);
      ordinaryChunk.append(rows, 0);
      earlyCutChunk.append(rows, 0);
      if (random.chance(0.02))
        earlyCutChunk = ChunkBuilder.fromCheckpoint(earlyCutChunk.toCheckpoint(), earlyOptions);
    }
    extraBlocks += earlyCutChunk.blocks.length - ordinaryChunk.blocks.length;
    const handles = earlyCutChunk.handles();
    const rowsBefore = await readRows(handles);
    const stored = await earlyCutChunk.close();
    const expected = await ordinaryChunk.close();
    // Late lines may make only one of the two chunks rebuild its blocks.
    if (lateProbability === 0) assert.deepEqual(stored, expected, `seed ${seed}`);
    assert.deepEqual(
      (await readRows(earlyCutChunk.handles())).flat(),
      (await readRows(ordinaryChunk.handles())).flat(),
    );
    assert.deepEqual(await readRows(handles), rowsBefore);
  }
  assert.ok(extraBlocks > 100, `${extraBlocks} blocks were cut early`);
});

test("heads that were compressed to save memory are joined in the stored chunk", async () => {
  const ordinaryChunk = new ChunkBuilder(OPTIONS);
  const compressedChunk = new ChunkBuilder({ ...OPTIONS, cutsEarly: true });
  for (let time = 0n; time < 30n; time++) {
    const rows = rowsToBlock([[time, "x".repeat(50), [["id", `${time}`]]]]);
    ordinaryChunk.append(rows, 0);
    compressedChunk.append(rows, 0);
    await compressedChunk.compressHead();
  }
  assert.equal(compressedChunk.blocks.length, 30);
  assert.deepEqual(await compressedChunk.close(), await ordinaryChunk.close());
});

test("a fast stream has no partial blocks", () => {
  const builder = new ChunkBuilder({ ...OPTIONS, cutsEarly: true });
  for (let time = 0n; time < 13n; time++) builder.append(rowsToBlock([[time, "x".repeat(100)]]), 0);
  // Six lines of 100 bytes fill a block. The thirteenth is still in the open block.
  assert.deepEqual(
    builder.blocks.map(({ rows }) => rows),
    [6, 6],
  );
});
