/** Writes a chunk's outline, whose bytes are drawn in FORMAT.md beside this file. */
import { lanesOf } from "../bytes/lanes.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { mergeBlocks } from "../chunk/merge.ts";
import type { Block } from "../model/block.ts";
import type { Outline } from "../model/outline.ts";
import { msCeilOf } from "../model/time.ts";
import { valueColumns, writeColumns } from "./value-column.ts";

/** Numbers of 32 bits hold no more. */
const NUMBER_MAX = 0xffffffff;
const LOW = 4_294_967_296;
const NS_PER_MS = 1_000_000;

/** With a time for each row. */
export type RowTimes = Pick<Outline, "startMs" | "times">;

export interface EncodedOutline {
  readonly bytes: Uint8Array;
  readonly rows: number;
  /** Undefined without rows. */
  readonly times: RowTimes | undefined;
  /** Names of structured metadata that rows have and the outline does not. */
  readonly missing: readonly string[];
}

/** `all` are the rows in time order. Undefined for a chunk of more than 49 days or 4 GB. */
export function encodeOutline(all: readonly Block[]): EncodedOutline | undefined {
  const rows = all.reduce((sum, block) => sum + block.rows, 0);
  const out = new ByteWriter(3 * rows + 64);
  out.uvarint(rows);
  const times = rows === 0 ? undefined : timesOf(all, rows);
  if (times !== undefined) writeTimes(out, all, times);
  else if (rows > 0) return undefined;
  let bytes = 0;
  for (const { rows: own, starts, ends } of all) {
    for (let row = 0; row < own; row++) {
      const size = ends[row]! - starts[row]!;
      bytes += size;
      out.uvarint(size);
    }
  }
  if (bytes > NUMBER_MAX) return undefined;
  const { columns, missing } = valueColumns(all);
  writeColumns(out, columns);
  return { bytes: out.take(), rows, times, missing };
}

/** Blocks whose rows are in time order one after the other: put together as a query does it where they overlap. */
export function inTimeOrder(all: readonly Block[]): readonly Block[] {
  const blocks = all.filter(({ rows }) => rows > 0);
  const areInOrder = blocks.every((block, index) => {
    const before = blocks[index - 1];
    return before === undefined || before.times[before.rows - 1]! <= block.times[0]!;
  });
  return areInOrder ? blocks : [mergeBlocks(blocks).block];
}

/** Undefined when they lie too far apart. */
export function timesOf(blocks: readonly Block[], count: number): RowTimes | undefined {
  const last = blocks.at(-1)!;
  const startMs = msCeilOf(blocks[0]!.times[0]!);
  if (msCeilOf(last.times[last.rows - 1]!) - startMs > NUMBER_MAX) return undefined;
  const base = BigInt(startMs) * BigInt(NS_PER_MS);
  const low = Number(BigInt.asUintN(32, base));
  const high = Number(base >> 32n);
  const all = new Uint32Array(count);
  let at = 0;
  for (const { rows, times } of blocks) {
    const lanes = lanesOf(times);
    for (let row = 0; row < rows; row++) {
      const since = ((lanes[2 * row + 1]! | 0) - high) * LOW + (lanes[2 * row]! - low);
      all[at++] = Math.max(0, Math.ceil(since / NS_PER_MS));
    }
  }
  return { startMs, times: all };
}

function writeTimes(out: ByteWriter, blocks: readonly Block[], { times }: RowTimes): void {
  const last = blocks.at(-1)!;
  out.varint64(blocks[0]!.times[0]!);
  out.varint64(last.times[last.rows - 1]!);
  out.uvarint(times[0]!);
  for (let row = 1; row < times.length; row++) out.uvarint(times[row]! - times[row - 1]!);
}
