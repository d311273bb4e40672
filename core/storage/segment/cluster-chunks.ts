/**
 * Chooses the order in which chunks are added to an index segment, which stores consecutive chunks
 * together in row groups.
 */
import type { Labels } from "../../model/labels.ts";

/**
 * Orders chunks so that similar streams are adjacent, and a typical selector touches few row
 * groups. Labels with fewer distinct values are compared first: for example `env`, then `app`, then
 * `pod`. Chunks of one stream are ordered by time.
 */
export function clusterChunks<
  T extends { readonly labels: Labels; readonly ref: { readonly fromMs: number } },
>(chunks: readonly T[]): T[] {
  const valuesByName = new Map<string, Set<string>>();
  for (const { labels } of chunks) {
    for (const [name, value] of labels)
      valuesByName.set(name, (valuesByName.get(name) ?? new Set()).add(value));
  }
  const sortKey = (labels: Labels) =>
    [...labels]
      .sort(([a], [b]) => valuesByName.get(a)!.size - valuesByName.get(b)!.size)
      .join("\0");
  return chunks
    .map((chunk) => ({ chunk, key: sortKey(chunk.labels) }))
    .sort((a, b) => {
      if (a.key === b.key) return a.chunk.ref.fromMs - b.chunk.ref.fromMs;
      return a.key < b.key ? -1 : 1;
    })
    .map(({ chunk }) => chunk);
}
