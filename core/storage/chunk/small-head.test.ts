/**
 * Tests that SmallHead, the compact form in which a ChunkBuilder holds its first rows, behaves like
 * a HeadBlock.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { blockToRows, rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { ChunkBuilder } from "./builder.ts";
import { HeadBlock } from "./head.ts";
import { SymbolTable } from "./symbol-table.ts";

/**
 * Generates rows from few distinct values, so that duplicates are common. Some lines exceed
 * SmallHead's size limit.
 */
const row = fc.tuple(
  fc.constantFrom(-1n, 0n, 1n, 2n, 1_700_000_000_000_000_000n, 2n ** 63n - 1n),
  fc.oneof(fc.constantFrom("", "a", "é"), fc.constantFrom("x".repeat(300), "y".repeat(9000))),
  fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.constantFrom("v", "w")), { maxLength: 3 }),
);

for (const format of [3, 4] as const) {
  test(`a small head of format ${format} behaves like a head block`, async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(row, { minLength: 1, maxLength: 8 }), async (rows) => {
        const block = rowsToBlock(rows);
        const head = new HeadBlock(format, new SymbolTable());
        const encoding = ENCODINGS.none;
        const options = { format, encoding, blockSize: 1 << 18, targetSize: 0 };
        const builder = new ChunkBuilder({ ...options, codecs: portableCodecs });
        for (let index = 0; index < rows.length; index++) {
          assert.equal(builder.append(block, index), head.append(block, index));
          const { minTime, maxTime } = head;
          assert.deepEqual(builder.bounds(), { minTime, maxTime });
          const [handle] = builder.handles();
          assert.deepEqual([handle!.rows, handle!.bytes], [head.rows, head.size]);
          assert.deepEqual(builder.smallContent?.payload() ?? head.payload(), head.payload());
          assert.deepEqual(blockToRows(await handle!.read()), blockToRows(head.block()));
        }
        const { head: bytes, data } = builder.toCheckpoint();
        const restored = ChunkBuilder.fromCheckpoint(
          { head: bytes, data },
          { ...options, codecs: portableCodecs },
        );
        assert.deepEqual(await restored.close(), await builder.close());
      }),
      { seed: 7, numRuns: 400 },
    );
  });
}
