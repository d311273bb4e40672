/** How many streams a tenant may have in one ingester. */
import type { Limits } from "../../model/limits.ts";

export interface RingSize {
  readonly ingesters: number;
  readonly replicationFactor: number;
}

const STANDALONE: RingSize = { ingesters: 1, replicationFactor: 1 };

/** The smaller of this ingester's own limit and its share of the cluster's; 0 is no limit. */
export function computeStreamLimit(
  { maxStreamsPerUser, maxGlobalStreamsPerUser }: Limits,
  { ingesters, replicationFactor } = STANDALONE,
) {
  const local = maxStreamsPerUser || Infinity;
  const share = Math.floor((maxGlobalStreamsPerUser / ingesters) * replicationFactor) || Infinity;
  return local < share
    ? ({ limit: "max_streams_per_user", streams: local } as const)
    : ({ limit: "max_global_streams_per_user", streams: share } as const);
}
