/**
 * Chooses which segments of the ingester's in-memory index to merge. New lines are indexed every
 * few seconds, so small segments accumulate, each with a few consecutive rows (a run) from many
 * chunks. A query pays for every segment and run, while a merge pays for every row that it copies.
 * Segments are therefore merged only when they, or their runs, become several times as large.
 */
import { groupBy } from "../../model/maps.ts";
import { MAX_LINE_BYTES, MAX_ROWS } from "../../storage/segment/memory-group-builder.ts";
import type { ChunkCoverage, Generation, LiveSegment } from "./chunk-coverage.ts";

/** A merge must make segments, or runs, this many times as large. */
const MIN_GROWTH = 4;
/** A smaller growth is enough for the last merge, which leaves a segment more than half full. */
const MIN_FINAL_GROWTH = 1.5;
/** A segment is rewritten when less than this share of its rows is still in use. */
const MIN_USED_SHARE = 1 / 2;
const MIN_SPILLED_USED_SHARE = 1 / 3;
/** Runs are short if they have fewer rows than this on average. */
const SHORT_RUN_ROWS = 48;
const MIN_DIVIDED_ROWS = MAX_ROWS / 4;
const MAX_INPUTS = 32;
/** A regrouping has a segment of each generation in memory, and takes at most this many. */
const MAX_GENERATIONS = 6;

export interface Merge {
  readonly inputs: readonly LiveSegment[];
  /** The generation of the resulting segments. */
  readonly generation: Generation;
}

/**
 * Separates the busy chunks of a large cut from the slow ones. Only the segments of the slow ones then
 * have short runs, so most rows are never copied by a merge.
 */
export function divideCut<Chunk>(
  chunks: readonly Chunk[],
  countRows: (chunk: Chunk) => number,
): { members: readonly Chunk[]; generation: Generation }[] {
  const busy = { members: [] as Chunk[], rows: 0 };
  const slow = { members: [] as Chunk[], rows: 0 };
  for (const chunk of chunks) {
    const rows = countRows(chunk);
    const part = rows < SHORT_RUN_ROWS ? slow : busy;
    part.members.push(chunk);
    part.rows += rows;
  }
  const needsRegrouping = busy.rows + slow.rows < SHORT_RUN_ROWS * chunks.length;
  if (!needsRegrouping || Math.min(busy.rows, slow.rows) < MIN_DIVIDED_ROWS)
    return [{ members: chunks, generation: { level: 0 } }];
  return [busy, slow].map(({ members }) => ({
    members,
    generation: { level: 0, isDivided: true },
  }));
}

function isFromWholeCut({ generation }: LiveSegment): boolean {
  return generation.level === 0 && !generation.isDivided;
}

/** Returns small or mostly unused segments to merge next, if any. */
export function chooseMerge(segments: readonly LiveSegment[]): Merge | undefined {
  const fromCuts = segments.filter(isFromWholeCut);
  for (let first = 0; first < fromCuts.length; first++) {
    const inputs = takeSmallSegments(fromCuts.slice(first, first + MAX_INPUTS));
    if (inputs !== undefined) return { inputs, generation: inputs[0]!.generation };
  }
  const generation = segments.find(needsRewrite)?.generation;
  const inputs = segments.filter((other) => other.generation === generation && needsRewrite(other));
  return generation && { inputs, generation };
}

function needsRewrite({ usedRows, group, file, mustRewrite }: LiveSegment): boolean {
  return mustRewrite || usedRows < (file ? MIN_SPILLED_USED_SHARE : MIN_USED_SHARE) * group.rows;
}

/**
 * Returns segments that divide many slow streams into short runs. Merging them gives as many
 * segments as before, but each holds only some of the streams. They are all of one level, so that a
 * row is copied only a logarithmic number of times.
 */
export function chooseRegrouping(segments: readonly LiveSegment[]): Merge | undefined {
  const fragmented = segments.filter(
    ({ usedRows, usedRuns }) => usedRows < SHORT_RUN_ROWS * usedRuns,
  );
  for (const [level, candidates] of groupBy(fragmented, ({ generation }) => generation.level)) {
    const inputs = takeGenerations([
      ...groupBy(candidates, ({ generation }) => generation).values(),
    ]);
    if (inputs !== undefined) return { inputs, generation: { level: level + 1 } };
  }
  return undefined;
}

/** Returns the segments of the first generations, if they are enough to be worth regrouping. */
function takeGenerations(generations: readonly LiveSegment[][]): LiveSegment[] | undefined {
  if (generations.length < MIN_GROWTH) return undefined;
  const inputs: LiveSegment[] = [];
  const chunks = new Set<ChunkCoverage>();
  let runs = 0;
  let counted = 0;
  for (const segments of generations) {
    inputs.push(...segments);
    // Small segments of cuts are merged anyway.
    if (isFromWholeCut(segments[0]!) && !segments.some(isLarge)) continue;
    for (const segment of segments) {
      runs += segment.chunks.length;
      for (const chunk of segment.chunks) chunks.add(chunk);
    }
    if (runs >= MIN_GROWTH * chunks.size || ++counted === MAX_GENERATIONS) return inputs;
  }
  return undefined;
}

/** Whether a segment is more than half full. */
export function isLarge(segment: LiveSegment): boolean {
  return fullness(segment) > 1 / 2;
}

/** Returns the longest prefix of the candidates that is worth merging into one segment. */
function takeSmallSegments(candidates: readonly LiveSegment[]): LiveSegment[] | undefined {
  let total = 0;
  let largest = 0;
  let count = 0;
  for (const [index, segment] of candidates.entries()) {
    total += fullness(segment);
    largest = Math.max(largest, fullness(segment));
    if (total > 1) break;
    const minGrowth = total > 1 / 2 ? MIN_FINAL_GROWTH : MIN_GROWTH;
    if (total >= minGrowth * largest) count = index + 1;
  }
  return count === 0 ? undefined : candidates.slice(0, count);
}

/** Estimates the share of a full segment that the rows in use would take. */
function fullness({ group, usedRows }: LiveSegment): number {
  const usedLineBytes = (group.lineBytes * usedRows) / group.rows;
  return Math.max(usedRows / MAX_ROWS, usedLineBytes / MAX_LINE_BYTES);
}
