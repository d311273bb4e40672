/**
 * Chooses the order in which chunks are added to an index segment, which stores consecutive chunks
 * together in row groups.
 */
import type { Labels } from "../../model/labels.ts";

/**
 * Orders chunks so that similar streams are adjacent: by label values, the label with the fewest
 * distinct values first, then by time. A typical selector then touches few row groups.
 */
export function clusterChunks<
  T extends { readonly labels: Labels; readonly ref: { readonly fromMs: number } },
>(chunks: readonly T[]): T[] {
  const values = new Map<string, Set<string>>();
  for (const { labels } of chunks) {
    for (const [name, value] of labels)
      values.set(name, (values.get(name) ?? new Set()).add(value));
  }
  const sortKey = (labels: Labels) =>
    [...labels].sort(([a], [b]) => values.get(a)!.size - values.get(b)!.size).join("\0");
  return chunks
    .map((chunk) => ({ chunk, key: sortKey(chunk.labels) }))
    .sort((a, b) => {
      if (a.key === b.key) return a.chunk.ref.fromMs - b.chunk.ref.fromMs;
      return a.key < b.key ? -1 : 1;
    })
    .map(({ chunk }) => chunk);
}
