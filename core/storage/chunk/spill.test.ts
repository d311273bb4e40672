/**
 * Tests, on random entries, that a chunk reads and encodes the same after it is spilled: moved from
 * memory to disk while it waits for the object store.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import type { Block } from "../../model/block.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { Random } from "../../sim/random.ts";
import { ChunkBuilder } from "./builder.ts";

/** Returns one entry with a random timestamp and a trace ID as structured metadata. */
function createEntry(random: Random): Block {
  const text = utf8(`line ${random.int(0, 50)}`);
  return {
    rows: 1,
    times: BigInt64Array.of(BigInt(random.int(0, 100))),
    text,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(text.length),
    metadata: {
      symbols: ["trace_id", `trace-${random.int(0, 30)}`],
      pairStarts: Uint32Array.of(0, 1),
      pairs: Uint32Array.of(0, 1),
    },
  };
}

function readAll(handles: readonly BlockHandle[]): Promise<Block[]> {
  return Promise.all(handles.map((handle) => handle.read()));
}

test("a spilled chunk has the same rows, metadata and encoding, also through earlier handles", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const builder = new ChunkBuilder({
      format: 4,
      encoding: ENCODINGS.snappy,
      codecs: portableCodecs,
      blockSize: 200,
      targetSize: 1 << 20,
    });
    for (let count = random.int(1, 100); count > 0; count--) {
      builder.append(createEntry(random), 0);
      if (random.chance(0.1)) await builder.compressHead();
    }
    const encoded = await builder.close();
    const earlierHandles = builder.handles();
    const blocks = await readAll(earlierHandles);
    const { uncompressedSize } = builder;

    const commit = builder.prepareSpill((bytes) => {
      const copy = bytes.slice();
      return { read: async () => copy.slice() };
    });
    commit();

    assert.equal(builder.memoryBytes, 0);
    assert.equal(builder.uncompressedSize, uncompressedSize);
    assert.deepEqual(await readAll(builder.handles()), blocks);
    assert.deepEqual(await readAll(earlierHandles), blocks);
    assert.deepEqual(await builder.close(), encoded);
  }
});
