/** What a query finds again of the blocks that it decoded the last time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockOf } from "../../../fixtures/chunk/rows.ts";
import type { BlockMeta } from "../../chunk/decode.ts";
import { RecentBlocks } from "./recent-blocks.ts";

function metasOf(count: number, size: number): BlockMeta[] {
  const meta = { rows: 1, minTime: 1n, maxTime: 1n, size, uncompressedSize: size };
  return Array.from({ length: count }, (_, offset) => ({ ...meta, offset }));
}

/** Reads them as one query; gives how many were there. */
function read(recent: RecentBlocks, metas: readonly BlockMeta[]): number {
  const query = {};
  return metas.filter((meta) => {
    const known = recent.get(meta);
    recent.keep(meta, known ?? { ...blockOf([[1n, ""]]), text: new Uint8Array(meta.size) }, query);
    return known !== undefined;
  }).length;
}

test("a query of more than there is room for finds its first blocks again", () => {
  const recent = new RecentBlocks();
  const [large, many] = [metasOf(7, 1 << 20), metasOf(65, 10)];
  const found = [large, large, large, many, many, large].map((metas) => read(recent, metas));
  assert.deepEqual(found, [0, 6, 6, 0, 64, 0]);
});
