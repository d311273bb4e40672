/**
 * Computes the in-memory volume of streams in exact bytes, as Loki's queriers expect.
 * IngesterSource instead rounds like the index, so that results do not change at a flush. With
 * `all`, indexed chunks that are still in memory count too.
 */
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import { overlapFraction } from "../../storage/store/index/estimate-volume.ts";
import type { Ingester } from "./ingester.ts";

export function exactVolume(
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
    for (const { builder, indexed } of stream.chunks) {
      // The store counts indexed chunks.
      if ((indexed && !all) || builder.rows === 0) continue;
      const { minTime, maxTime } = builder.bounds();
      if (maxTime < from || minTime >= through) continue;
      const bounds = { fromMs: nsToMs(minTime), throughMs: nsToMsCeil(maxTime) };
      const share = overlapFraction(bounds, fromMs, throughMs);
      chunks++;
      entries += Math.floor(builder.rows * share);
      bytes += Math.floor(builder.uncompressedSize * share);
    }
    if (chunks > 0) volumes.push({ stream, chunks, entries, bytes });
  }
  return volumes;
}
