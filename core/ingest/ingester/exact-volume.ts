/**
 * Measures how much data each stream has in the ingester's memory, to answer Loki's queriers. Sizes
 * are not rounded to KiB, unlike those of `IngesterSource`.
 */
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import { overlapFraction } from "../../storage/store/index/estimate-volume.ts";
import type { Ingester } from "./ingester.ts";

/**
 * Counts the chunks, entries and uncompressed bytes of each matching stream. A chunk that is partly
 * inside the time range is prorated by its overlap. Unless `all` is set, chunks that are already in
 * the store's index are skipped, because the store counts them. Duplicates count until
 * `ingester.lines.settle` has dropped them.
 */
export function computeUnroundedVolume(
  ingester: Ingester,
  { tenant, matchers, from, through }: Select,
  { all = false } = {},
): StreamVolume[] {
  const volumes: StreamVolume[] = [];
  const fromMs = nsToMs(from);
  const throughMs = nsToMs(through);
  for (const stream of ingester.find(tenant)?.index.select(matchers) ?? []) {
    let chunks = 0;
    let entries = 0;
    let bytes = 0;
    for (const chunk of stream.chunks) {
      if (chunk.indexed && !all) continue;
      let share = 1;
      if (chunk.firstMs <= fromMs + 1 || chunk.lastMs >= throughMs) {
        const { minTime, maxTime } = chunk;
        if (maxTime < from || minTime >= through) continue;
        const bounds = { fromMs: nsToMs(minTime), throughMs: nsToMsCeil(maxTime) };
        share = overlapFraction(bounds, fromMs, throughMs);
      }
      chunks++;
      entries += Math.floor(chunk.rows * share);
      bytes += Math.floor(chunk.bytes * share);
    }
    if (chunks > 0) volumes.push({ stream, chunks, entries, bytes });
  }
  return volumes;
}
