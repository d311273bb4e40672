/**
 * Decides from the index alone which overlapping chunks of a stream stay, and which are compared
 * with them. If one replica stored every line, its chunks stay and nothing has to be uploaded.
 */

import type { ChunkRef } from "../../model/chunk-ref.ts";
import { periodAt, type Schema } from "../../model/schema.ts";
import { rangesOverlap, type Table } from "../tsdb/table.ts";

export interface OverlapPlan {
  readonly kept: ChunkRef[];
  /** The other chunks, in time order. */
  readonly surplus: ChunkRef[];
}

/**
 * Out-of-order pushes make the consecutive chunks of one ingester overlap a little. Chunks that
 * probably share less than this part of their lines are not worth downloading.
 */
const MIN_SHARED_FRACTION = 0.05;
/** A chunk is compared with at most this many others, so that the work stays linear. */
const MAX_NEIGHBOURS = 16;
/**
 * Chunks that share a millisecond may both have a line, which would count twice. This charge makes
 * the chunks of one replica win over such a mixture.
 */
const TOUCHING_COST = 1.5;
/** Of two selections with the same lines, the one with fewer chunks wins. */
const CHUNK_COST = 1 / 1024;

/** Returns undefined if no two chunks are likely to have the same lines. */
export function planOverlaps(
  refs: readonly ChunkRef[],
  table: Table,
  schema: Schema,
): OverlapPlan | undefined {
  if (refs.length < 2) return undefined;
  // A BoltDB index has no sizes, and another period may have another store.
  const sorted = refs
    .filter(
      ({ entries, fromMs, throughMs }) =>
        entries > 0 && periodAt(schema, fromMs) === periodAt(schema, throughMs),
    )
    .sort(compareChunks)
    // Two entries can name one chunk, which must not be taken for a copy of itself.
    .filter((ref, index, all) => index === 0 || compareChunks(all[index - 1]!, ref) !== 0);
  if (!hasLikelyCopies(sorted, table)) return undefined;
  const pinned = choosePinned(sorted, table);
  const free = sorted.filter(
    (ref) => !crossesTables(ref, table) && !pinned.some((other) => excludeEachOther(ref, other)),
  );
  const kept = new Set([...pinned, ...chooseDisjoint(free)]);
  return { kept: [...kept], surplus: sorted.filter((ref) => !kept.has(ref)) };
}

export function crossesTables({ fromMs, throughMs }: ChunkRef, table: Table): boolean {
  return fromMs < table.fromMs || throughMs > table.throughMs;
}

/**
 * Whether lines that `other` has too are a reason to remove a chunk. All tables of a chunk must come
 * to the same decision, so they go by the chunks that are in all of them.
 */
export function isDecisiveFor(ref: ChunkRef, other: ChunkRef, table: Table): boolean {
  return (
    !crossesTables(ref, table) || formatTableSpan(ref, table) === formatTableSpan(other, table)
  );
}

/** Whether it is worth comparing a chunk with `other`. */
export function mayBeCopyOf(ref: ChunkRef, other: ChunkRef, table: Table): boolean {
  return crossesTables(ref, table) ? isDecisiveFor(ref, other, table) : overlapWidely(ref, other);
}

function overlapWidely(a: ChunkRef, b: ChunkRef): boolean {
  const shorterMs = Math.min(a.throughMs - a.fromMs, b.throughMs - b.fromMs);
  const ms = sharedMs(a, b);
  if (ms < 0) return false;
  // Bounds are rounded outward, so a shared millisecond stands for one line at most.
  const fraction = ms > 1 || ms === shorterMs ? (ms + 1) / (shorterMs + 1) : 0;
  return Math.max(fraction, 1 / Math.min(a.entries, b.entries)) >= MIN_SHARED_FRACTION;
}

/** Returns the candidates that overlap a chunk. If there are many, the most similar ones win. */
export function findNeighbours(ref: ChunkRef, candidates: readonly ChunkRef[]): ChunkRef[] {
  const found = candidates.filter((other) => rangesOverlap(ref, other));
  if (found.length <= MAX_NEIGHBOURS) return found;
  const similarity = (other: ChunkRef) =>
    (sharedMs(ref, other) + 1) /
    (Math.max(ref.throughMs, other.throughMs) - Math.min(ref.fromMs, other.fromMs) + 1);
  return found.sort((a, b) => similarity(b) - similarity(a)).slice(0, MAX_NEIGHBOURS);
}

function compareChunks(a: ChunkRef, b: ChunkRef): number {
  return a.fromMs - b.fromMs || b.throughMs - a.throughMs || a.checksum - b.checksum;
}

function hasLikelyCopies(sorted: readonly ChunkRef[], table: Table): boolean {
  let latest: ChunkRef | undefined;
  for (const ref of sorted) {
    if (latest && (overlapWidely(ref, latest) || mayBeCopyOf(ref, latest, table))) return true;
    if (latest === undefined || ref.throughMs > latest.throughMs) latest = ref;
  }
  return false;
}

/**
 * A chunk that crosses midnight is in several tables, which are rewritten separately. Of those that
 * share the same tables, the largest stays in each, so that all tables drop the same ones.
 */
function choosePinned(refs: readonly ChunkRef[], table: Table): ChunkRef[] {
  const crossing = refs.filter((ref) => crossesTables(ref, table));
  return Array.from(Map.groupBy(crossing, (ref) => formatTableSpan(ref, table)).values(), (group) =>
    group.reduce((a, b) => ((b.entries - a.entries || b.checksum - a.checksum) > 0 ? b : a)),
  );
}

function formatTableSpan({ fromMs, throughMs }: ChunkRef, table: Table): string {
  const tableMs = table.throughMs + 1 - table.fromMs;
  return [fromMs, throughMs].map((ms) => Math.floor((ms - table.fromMs) / tableMs)).join();
}

/** A selection of chunks, as a list from its last one. */
interface Selection {
  readonly last: ChunkRef;
  readonly earlier: Selection | undefined;
  readonly score: number;
}

/** Returns the non-overlapping chunks that have the most lines (weighted interval scheduling). */
function chooseDisjoint(refs: readonly ChunkRef[]): ChunkRef[] {
  const sorted = refs.toSorted((a, b) => a.throughMs - b.throughMs || a.checksum - b.checksum);
  /** For each chunk, the best selection that ends with it, and the best of all up to it. */
  const endingWith: Selection[] = [];
  const bestUpTo: Selection[] = [];
  for (const [index, ref] of sorted.entries()) {
    let next = countEndingBefore(sorted, ref.fromMs);
    let earlier: Selection | undefined = bestUpTo[next - 1];
    let score = earlier?.score ?? 0;
    const end = Math.min(index, next + MAX_NEIGHBOURS);
    for (; next < end && sorted[next]!.throughMs <= ref.fromMs + 1; next++) {
      const touching = endingWith[next]!;
      if (excludeEachOther(touching.last, ref) || touching.score - TOUCHING_COST <= score) continue;
      earlier = touching;
      score = touching.score - TOUCHING_COST;
    }
    const selection = { last: ref, earlier, score: score + ref.entries - CHUNK_COST };
    const best = bestUpTo.at(-1);
    endingWith.push(selection);
    bestUpTo.push(best !== undefined && best.score >= selection.score ? best : selection);
  }
  const chosen: ChunkRef[] = [];
  for (let rest: Selection | undefined = bestUpTo.at(-1); rest !== undefined; rest = rest.earlier)
    chosen.push(rest.last);
  return chosen;
}

function countEndingBefore(sorted: readonly ChunkRef[], ms: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle]!.throughMs < ms) low = middle + 1;
    else high = middle;
  }
  return low;
}

function excludeEachOther(a: ChunkRef, b: ChunkRef): boolean {
  return sharedMs(a, b) > 1 || overlapWidely(a, b);
}

/** Negative if there is a gap between them. */
function sharedMs(a: ChunkRef, b: ChunkRef): number {
  return Math.min(a.throughMs, b.throughMs) - Math.max(a.fromMs, b.fromMs);
}
