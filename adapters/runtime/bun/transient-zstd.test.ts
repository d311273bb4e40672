/** Compares zstd decompression into the reused buffer with ordinary decompression. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { toSharedMemory } from "../../../core/lib/bytes/copy.ts";
import { release } from "../../../core/lib/bytes/release.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import { Corrupt } from "../../../core/model/errors.ts";
import { ENCODINGS } from "../../../core/ports/codecs.ts";
import { Random } from "../../../core/sim/random.ts";
import { openSpan } from "../../../core/storage/store/open-span.ts";
import { bunCodecs, withBlockCompression } from "./codecs.ts";

const BUN_ONLY = { skip: !("Bun" in globalThis) };
const MIB = 1 << 20;
const blockCodecs = withBlockCompression(bunCodecs);

function generateText(random: Random, size: number): Uint8Array {
  return new Uint8Array(size).map(() => random.int(97, 100));
}

function decompress(frame: Uint8Array, isTransient: boolean): Uint8Array {
  const options = { maxBytes: 2 * MIB, isTransient };
  return bunCodecs.decompress(ENCODINGS.zstd, frame, options) as Uint8Array;
}

function getOutputOrError(frame: Uint8Array, isTransient: boolean): Uint8Array | string {
  try {
    return decompress(frame, isTransient);
  } catch (error) {
    assert.ok(error instanceof Corrupt);
    return error.message;
  }
}

test("frames of up to 1 MiB share a buffer, which release leaves intact", BUN_ONLY, async () => {
  const random = new Random(1);
  let sharedBuffer: ArrayBufferLike | undefined;
  for (const size of [1, MIB, 300_000, MIB + 1, 50]) {
    const text = generateText(random, size);
    const frame = await blockCodecs.compress(ENCODINGS.zstd, text);
    const output = decompress(toSharedMemory(frame), true);
    sharedBuffer ??= output.buffer;
    assert.deepEqual(output, text);
    assert.equal(output.buffer === sharedBuffer, size <= MIB);
    assert.notEqual(decompress(frame, false).buffer, sharedBuffer);
    release(output);
  }
});

test("a damaged frame has its ordinary result and does not affect the next", BUN_ONLY, async () => {
  const random = new Random(2);
  for (let round = 0; round < 2000; round++) {
    const text = generateText(random, random.int(1, 400));
    // Only the first of these codecs writes a checksum.
    const frame = await random.pick([bunCodecs, blockCodecs]).compress(ENCODINGS.zstd, text);
    const position = random.int(0, frame.length - 1);
    const flipped = frame.with(position, frame[position]! ^ (1 << random.int(0, 7)));
    for (const damaged of [flipped, frame.subarray(0, position)]) {
      assert.deepEqual(getOutputOrError(damaged, true), getOutputOrError(damaged, false));
      assert.deepEqual(decompress(frame, true), text);
    }
  }
});

test("blocks that are read concurrently keep their own selected rows", BUN_ONLY, async () => {
  const encoding = ENCODINGS.zstd;
  const rows = 10;
  const blocks = [];
  for (const name of ["a", "b"]) {
    const writer = new ByteWriter();
    for (let row = 0; row < rows; row++) {
      writer.varint64(0n);
      writer.string(`${name}${row}`);
    }
    const compressed = await blockCodecs.compress(encoding, writer.view());
    const content = { compressed, format: 3, encoding, symbols: [] };
    blocks.push({ minTime: 0n, maxTime: 0n, rows, bytes: writer.size, content, selection: [7] });
  }
  const handles = await openSpan({ kind: "held", blocks }, { codecs: bunCodecs });
  const decoded = await Promise.all(handles.map((handle) => handle.read()));
  const lines = decoded.map(({ text, starts, ends }) => fromUtf8(text, starts[0], ends[0]));
  assert.deepEqual(lines, ["a7", "b7"]);
});
