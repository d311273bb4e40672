/**
 * Chooses which segments of the ingester's in-memory index to merge. New lines are indexed every
 * few seconds, so small segments accumulate, each with a few consecutive rows (a run) from many
 * chunks. A query pays for every segment and run, while a merge pays for every row that it copies.
 * Segments are therefore merged only when they, or their runs, become several times as large.
 */
import { MAX_LINE_BYTES, MAX_ROWS } from "../../storage/segment/memory-group-builder.ts";
import type { ChunkCoverage, LiveSegment } from "./chunk-coverage.ts";

/** A merge must make segments, or runs, this many times as large. */
const MIN_GROWTH = 4;
/** A smaller growth is enough for the last merge, which leaves a segment more than half full. */
const MIN_FINAL_GROWTH = 1.5;
/** A segment is rewritten when less than this share of its rows is still in use. */
const MIN_USED_SHARE = 1 / 2;
/** Runs are short if they have fewer rows than this on average. */
const SHORT_RUN_ROWS = 16;
const MAX_INPUTS = 32;

/** Returns the consecutive segments to merge next, if any. */
export function chooseMerge(segments: readonly LiveSegment[]): LiveSegment[] | undefined {
  for (let first = 0; first < segments.length; first++) {
    const inputs = takeSmallSegments(segments.slice(first, first + MAX_INPUTS));
    if (inputs !== undefined) return inputs;
  }
  const sparse = segments.find(({ usedRows, group }) => usedRows < MIN_USED_SHARE * group.rows);
  return sparse && [sparse];
}

/**
 * Returns the newest segments if they divide many slow streams into short runs. Merging them gives
 * as many segments as before, but each holds only some of the streams.
 */
export function chooseRegrouping(segments: readonly LiveSegment[]): LiveSegment[] | undefined {
  const inputs: LiveSegment[] = [];
  const chunks = new Set<ChunkCoverage>();
  let runs = 0;
  for (const segment of segments.slice(-MAX_INPUTS).reverse()) {
    if (segment.usedRows >= SHORT_RUN_ROWS * segment.runs.size) break;
    inputs.unshift(segment);
    if (!isLarge(segment)) continue;
    runs += segment.runs.size;
    for (const chunk of segment.runs.keys()) chunks.add(chunk);
    if (runs >= MIN_GROWTH * chunks.size) return inputs;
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
  const usedLineBytes = (group.data.lineBytes * usedRows) / group.rows;
  return Math.max(usedRows / MAX_ROWS, usedLineBytes / MAX_LINE_BYTES);
}
