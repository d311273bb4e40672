/** The pieces of time of a query that are answered by themselves, at multiples of `split_queries_by_interval`. */

import { nsOf } from "../model/time.ts";
import type { QueryParams } from "../query/plan/params.ts";
import { floorTo, stepsOf } from "../query/plan/steps.ts";

export interface Piece {
  readonly start: bigint;
  readonly end: bigint;
}

/** [start, end) cut at the multiples, earliest first. */
export function linePieces({ start, end }: Piece, splitMs: number): Piece[] {
  if (splitMs <= 0 || end <= start) return [{ start, end }];
  const pieces: Piece[] = [];
  const size = nsOf(splitMs);
  for (let at = start; at < end; ) {
    const next = floorTo(at, size) + size;
    pieces.push({ start: at, end: next < end ? next : end });
    at = next;
  }
  return pieces;
}

/** The steps of a metric query cut likewise, earliest first; each piece has its last step in it. */
export function stepPieces(params: QueryParams, splitMs: number, longestRange: bigint): Piece[] {
  const { first, step, count } = stepsOf(params);
  const last = first + step * BigInt(count - 1);
  const split = nsOf(splitMs);
  const size = longestRange > split ? longestRange : split;
  if (splitMs <= 0 || count < 2) return [{ start: first, end: last }];
  const pieces: Piece[] = [];
  for (let at = first; at <= last; ) {
    const boundary = floorTo(at, size) + size;
    const steps = (boundary - 1n - at) / step;
    const end = at + steps * step < last ? at + steps * step : last;
    pieces.push({ start: at, end });
    at = end + step;
  }
  return pieces;
}

/** Adjacent pieces that are sent as one request. */
export interface PieceGroup extends Piece {
  readonly pieces: readonly Piece[];
}

/** Groups up to `maxPieces` pieces, of which each starts `distance` after the end of the previous one. */
export function coalesce(
  pieces: readonly Piece[],
  distance: bigint,
  maxPieces: number,
): PieceGroup[] {
  const groups: { start: bigint; end: bigint; pieces: Piece[] }[] = [];
  for (const piece of pieces) {
    const last = groups.at(-1);
    if (
      last !== undefined &&
      last.pieces.length < maxPieces &&
      last.end + distance === piece.start
    ) {
      last.end = piece.end;
      last.pieces.push(piece);
    } else groups.push({ start: piece.start, end: piece.end, pieces: [piece] });
  }
  return groups;
}
