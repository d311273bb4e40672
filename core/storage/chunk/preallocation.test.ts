/**
 * Tests that a busy stream's next chunk preallocates its head block instead of growing it step by
 * step.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { ChunkBuilder } from "./builder.ts";

const LINE = "x".repeat(92);
/** Rows per block. Each row counts as 100 bytes: 92 for the line and 8 for its metadata pair. */
const BLOCK_ROWS = 500;

function createBuilder(): ChunkBuilder {
  const sizes = { blockSize: 100 * BLOCK_ROWS, targetSize: 0 };
  return new ChunkBuilder({ format: 4, encoding: ENCODINGS.none, codecs, ...sizes });
}

/**
 * Appends rows and returns the distinct values that `memoryBytes` took. A single value means that
 * no buffer had to grow.
 */
function appendAndTrackMemory(builder: ChunkBuilder, count: number, line = LINE): Set<number> {
  const rowAt = (index: number): TestRow => [BigInt(1000 + index), line, [["level", "info"]]];
  const rows = rowsToBlock(Array.from({ length: count }, (_, index) => rowAt(index)));
  const sizes = new Set<number>();
  for (let row = 0; row < count; row++) {
    builder.append(rows, row);
    sizes.add(builder.memoryBytes);
  }
  return sizes;
}

test("the successor of a full chunk preallocates a block and encodes the same bytes", async () => {
  const full = createBuilder();
  const next = createBuilder();
  const notPreallocated = createBuilder();
  appendAndTrackMemory(full, BLOCK_ROWS + 10);
  next.preallocateFrom(full);
  // The memory is allocated only with the first row.
  assert.equal(next.memoryBytes, 0);
  assert.equal(appendAndTrackMemory(next, BLOCK_ROWS).size, 1);
  assert.ok(appendAndTrackMemory(notPreallocated, BLOCK_ROWS).size > 5);
  assert.deepEqual(await next.close(), await notPreallocated.close());
});

test("the successor of a small chunk stays small, and preallocation keeps existing rows", () => {
  const small = createBuilder();
  const next = createBuilder();
  appendAndTrackMemory(small, 20);
  next.preallocateFrom(small);
  assert.ok(Math.max(...appendAndTrackMemory(next, 5, "short")) < 1000);
  next.preallocateFrom(small);
  assert.equal(next.rows, 5);
});
