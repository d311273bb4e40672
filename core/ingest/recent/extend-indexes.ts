/**
 * A replica indexes only the streams that it answers for. If it takes over others, their earlier rows
 * are scattered over the frames of all parts, and each query would decode those. Such parts are
 * therefore indexed once more, for all streams and newest first.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Part } from "./part.ts";
import type { PlannedChunk } from "./planned-chunk.ts";
import type { RecentLines } from "./recent-lines.ts";
import { findFrames } from "./rows-view.ts";

/**
 * Lets the wanted chunks use the indexes that have been extended so far. Returns the part to extend
 * next, unless so few frames have their rows that reading those is cheap.
 */
export function advanceExtension(
  lines: RecentLines,
  isWanted: (chunk: PlannedChunk) => boolean,
): Part | undefined {
  const { parts } = lines;
  const numbers = parts.map(({ number }) => number);
  const waiting = new Map<Part, PlannedChunk[]>();
  for (const chunk of lines.chunks.values()) {
    const { firstPart, firstIndexedPart } = chunk;
    if (firstIndexedPart <= firstPart || chunk.isDamaged || !isWanted(chunk)) continue;
    let position = lowerBound(numbers, firstIndexedPart, 0, numbers.length) - 1;
    for (; numbers[position]! >= firstPart && !mayLack(parts[position]!, chunk); position--) {
      chunk.firstIndexedPart = numbers[position]!;
      lines.extensions++;
    }
    if (numbers[position]! >= firstPart)
      waiting.getOrInsertComputed(parts[position]!, () => []).push(chunk);
  }
  return parts.findLast(
    (part) => !part.isExtended && !part.index?.lackedKeys && isWide(part, waiting.get(part) ?? []),
  );
}

/** Queries read a part without an index as text, but it may yet get one that lacks the chunk. */
function mayLack({ index, isExtended, directory }: Part, { key, stream }: PlannedChunk): boolean {
  if (!directory.tenants.has(stream.tenant)) return false;
  return index === undefined ? !isExtended : (index.lackedKeys?.has(key) ?? true);
}

function isWide(part: Part, chunks: readonly PlannedChunk[]): boolean {
  if (chunks.length === 0) return false;
  const oldestMs = part.findOldestIndexableMs();
  const indexable = chunks.filter(({ firstMs }) => firstMs >= oldestMs);
  let frames = 0;
  for (const [tenant, own] of Map.groupBy(indexable, ({ stream }) => stream.tenant))
    findFrames(part, tenant, Float64Array.from(own, ({ key }) => key).sort(), () => frames++);
  const { maxFrameFraction } = FAST_PATHS.narrowSelections.thresholds;
  return frames > maxFrameFraction * part.directory.frames.firstKeys.length;
}
