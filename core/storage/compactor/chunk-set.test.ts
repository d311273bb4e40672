import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { createSimScratch } from "../../sim/scratch-disk.ts";
import { ChunkSet } from "./chunk-set.ts";

test("a ChunkSet has exactly the added chunks, whatever the size of its buffers", () => {
  const random = new Random(1);
  const drawFingerprint = () => BigInt(random.int(0, 1000)) << 54n;
  for (const bufferBytes of [16, 5000, 1 << 20]) {
    const set = new ChunkSet(createSimScratch(bufferBytes));
    const expected = new Set<string>();
    for (let stream = 0; stream < 1500; stream++) {
      const fingerprint = drawFingerprint();
      const length = random.pick([0, 1, 3, stream % 100 === 0 ? 1500 : 5]);
      const chunks = Array.from({ length }, () => ({ checksum: random.int(0, 10) * 0x10000001 }));
      set.add(fingerprint, chunks);
      for (const { checksum } of chunks) expected.add(`${fingerprint} ${checksum}`);
    }
    for (let lookup = 0; lookup < 3000; lookup++) {
      const chunk = { fingerprint: drawFingerprint(), checksum: random.int(0, 10) * 0x10000001 };
      assert.equal(set.has(chunk), expected.has(`${chunk.fingerprint} ${chunk.checksum}`));
    }
  }
  assert.equal(new ChunkSet(createSimScratch()).has({ fingerprint: 0n, checksum: 0 }), false);
});
