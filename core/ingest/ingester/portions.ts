/**
 * Divides a large push into portions, between which others have a turn. Each is put into memory and handed to the WAL as a push
 * of its own would be, so checkpoints and flushes in between need not know. After a crash the first portions of a push that was
 * not answered may be there: sent again, they are repeats.
 */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";
import type { PushStream } from "../../model/push.ts";
import { sliceRows } from "../../storage/chunk/replicas.ts";
import { compactSymbols } from "../../storage/chunk/sort.ts";
import { repeatsRow } from "./append.ts";

/** Rows of one stream of the push that follow one another. */
export interface Piece {
  readonly pushed: PushStream;
  readonly rows: Block;
}

/** In the work of one short line, about a quarter of a microsecond. The megabyte that Promtail sends is one portion. */
const PORTION_WEIGHT = 32_768;
/** A pair of metadata weighs as much as a line, and so do these bytes of one. */
const LINE_BYTES = 128;
const STREAM_WEIGHT = 32;

/** One at least. Rows keep their order. */
export function* portionsOf(streams: readonly PushStream[]): Generator<Piece[]> {
  let portion: Piece[] = [];
  let left = PORTION_WEIGHT;
  for (const pushed of streams) {
    const { rows } = pushed;
    let first = 0;
    do {
      if (left <= 0) {
        yield portion;
        portion = [];
        left = PORTION_WEIGHT;
      }
      const { end, weight } = within(rows, first, left);
      portion.push({ pushed, rows: end - first === rows.rows ? rows : pieceOf(rows, first, end) });
      left -= STREAM_WEIGHT + weight;
      first = end;
    } while (first < rows.rows);
  }
  yield portion;
}

/** The rows from `first` on up to the one that makes them weigh so much. */
function within(rows: Block, first: number, weightMax: number): { end: number; weight: number } {
  const { starts, ends } = rows;
  const firsts = rows.metadata?.firsts;
  let end = first;
  let weight = 0;
  for (; end < rows.rows && weight < weightMax; end++) {
    weight += 1 + (((ends[end]! - starts[end]!) / LINE_BYTES) | 0);
    if (firsts !== undefined) weight += firsts[end + 1]! - firsts[end]!;
  }
  if (end === rows.rows) return { end, weight };
  // A repeat stays with the row that it repeats, where it is seen as one.
  const lines = { ...rows, lanes: toLanes(rows.times) };
  while (end < rows.rows && repeatsRow(rows, lines, end - 1, end)) end++;
  return { end, weight };
}

/** The WAL and tails go through all symbols that they are given: those of a million trace ids would be gone through for each piece. */
function pieceOf(rows: Block, first: number, end: number): Block {
  const piece = sliceRows(rows, first, end);
  if (piece.metadata === undefined) return piece;
  const { symbols, firsts, pairs } = piece.metadata;
  const from = firsts[0]!;
  const to = firsts.at(-1)!;
  if (symbols.length <= 2 * (to - from)) return piece;
  const own = { firsts: firsts.map((at) => at - from), pairs: pairs.subarray(2 * from, 2 * to) };
  return compactSymbols({ ...piece, metadata: { symbols, ...own } });
}
