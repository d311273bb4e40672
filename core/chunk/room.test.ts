/** How much memory a head takes at first: a stream that fills blocks should not grow each head from nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockOf, type GivenRow } from "../../fixtures/chunk/rows.ts";
import { portableCodecs as codecs } from "../compress/codecs.ts";
import { ENCODINGS } from "../ports/codecs.ts";
import { ChunkBuilder } from "./builder.ts";

const LINE = "x".repeat(92);
/** With its pair a row counts 100 bytes. */
const BLOCK_ROWS = 500;

function empty(): ChunkBuilder {
  const sizes = { blockSize: 100 * BLOCK_ROWS, targetSize: 0 };
  return new ChunkBuilder({ format: 4, encoding: ENCODINGS.none, codecs, ...sizes });
}

/** Gives every size of memory that the chunk had meanwhile. */
function fill(builder: ChunkBuilder, count: number, line = LINE): Set<number> {
  const rowAt = (at: number): GivenRow => [BigInt(1000 + at), line, [["level", "info"]]];
  const rows = blockOf(Array.from({ length: count }, (_, at) => rowAt(at)));
  const sizes = new Set<number>();
  for (let row = 0; row < count; row++) {
    builder.append(rows, row);
    sizes.add(builder.memoryBytes);
  }
  return sizes;
}

test("a chunk that follows a full one has room for a block at once, and the same bytes in the end", async () => {
  const [full, next, alone] = [empty(), empty(), empty()];
  fill(full, BLOCK_ROWS + 10);
  next.follow(full);
  assert.equal(next.memoryBytes, 0);
  assert.equal(fill(next, BLOCK_ROWS).size, 1);
  assert.ok(fill(alone, BLOCK_ROWS).size > 5);
  assert.deepEqual(await next.close(), await alone.close());
});

test("a chunk that follows one without a block stays small, and one that has rows keeps them", () => {
  const [few, next] = [empty(), empty()];
  fill(few, 20);
  next.follow(few);
  assert.ok(Math.max(...fill(next, 5, "short")) < 1000);
  next.follow(few);
  assert.equal(next.rows, 5);
});
