/**
 * Estimates the volume of very many streams from the ingesters' own sums. Comparing the replicas
 * stream by stream is more exact, but sending all labels would exhaust the memory on both sides.
 */
import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import type { CompleteReadsDeps } from "./complete-reads.ts";
import { buildIndexRequest } from "./index-calls.ts";
import type { StreamCache } from "./stream-cache.ts";

/** Up to this many streams on each ingester are compared one by one. It also bounds the sums. */
const MAX_LISTED = 10_000;

type Deps = Pick<CompleteReadsDeps, "ring" | "replication"> & { readonly streamCache: StreamCache };

/** Returns undefined if the streams are few, or if the caller needs them all. */
export async function estimateVolumeSums(
  quorum: Quorum,
  select: Select,
  { ring, replication, streamCache }: Deps,
): Promise<StreamVolume[] | undefined> {
  const { sumsBy } = select;
  // Loki's ingesters reject an empty selector.
  if (sumsBy === undefined || select.matchers.length === 0) return undefined;
  const request = buildIndexRequest(select);
  const totals = await quorum.unary(QUERIER.stats, request);
  if (totals.every(({ streams }) => streams <= MAX_LISTED)) return undefined;
  // The members that respond stand for all, and together those have each line once per replica.
  const copySets = Math.max(
    1,
    ring.allReplicas("read").instances.length / replication.replicationFactor,
  );
  if (sumsBy.length === 0) {
    const estimate = (name: "streams" | "chunks" | "entries" | "bytes") =>
      (copySets * totals.reduce((sum, total) => sum + total[name], 0)) / totals.length;
    const stream = { labels: [], fingerprint: fingerprint([]) };
    const sizes = {
      chunks: estimate("chunks"),
      entries: estimate("entries"),
      bytes: estimate("bytes"),
    };
    return [{ stream, streamCount: Math.round(estimate("streams")), ...sizes }];
  }
  // Without targets, a stream that lacks one of the matchers' labels still counts.
  const isByMatchers =
    select.matchers.every(({ name }) => sumsBy.includes(name)) &&
    sumsBy.every((label) => select.matchers.some(({ name }) => name === label));
  const grouping = { aggregateBy: "series", targetLabels: isByMatchers ? [] : [...sumsBy] };
  const responses = await quorum.unary(QUERIER.volume, {
    ...request,
    ...grouping,
    limit: MAX_LISTED,
  });
  if (responses.some(({ volumes }) => volumes.length === MAX_LISTED)) return undefined;
  const sums = new Map<string, number>();
  for (const { name, volume } of responses.flatMap(({ volumes }) => volumes))
    sums.set(name, (sums.get(name) ?? 0) + (copySets * volume) / responses.length);
  return Array.from(sums, ([name, bytes]) => ({
    stream: streamCache.fromText(name),
    chunks: 0,
    entries: 0,
    bytes,
  }));
}
