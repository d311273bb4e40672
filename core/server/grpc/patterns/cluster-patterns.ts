/**
 * The patterns of a cluster. A line is counted by one pattern ingester or, while there is none, by
 * each ingester that has it. So the answer is the sum of all pattern ingesters and one replica per stream.
 */

import { BUCKET_MS } from "../../../analysis/patterns/bucket-counts.ts";
import { mergePatterns, type PatternSum } from "../../../analysis/patterns/merge.ts";
import { callServerStream } from "../../../cluster/rpc/call.ts";
import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { MessageOf } from "../../../cluster/rpc/message.ts";
import { INGESTER_PATTERNS, PATTERN_INGESTER } from "../../../cluster/rpc/methods.ts";
import type { PATTERNS } from "../../../cluster/rpc/query-range.ts";
import type { Network } from "../../../cluster/rpc/quorum.ts";
import { Quorum } from "../../../cluster/rpc/quorum.ts";
import { isUnimplemented } from "../../../cluster/rpc/status.ts";
import { printMatchers } from "../../../lib/labels/matcher.ts";
import { getOrInsert } from "../../../model/maps.ts";
import { msToNs } from "../../../model/time.ts";
import type { PatternSource } from "../../../ports/patterns.ts";
import type { Ring } from "../../../ports/ring.ts";

interface ClusterPatternsOptions extends Network {
  readonly ingesters: Ring;
  readonly patternIngesters: Ring;
}

type SumsByStream = Map<string, PatternSum[]>;

export function clusterPatterns(cluster: ClusterPatternsOptions): PatternSource {
  const { ingesters, patternIngesters, peers } = cluster;
  return {
    async patterns(tenant, { matchers, startMs, endMs, stepMs }, signal) {
      const step = Math.max(BUCKET_MS, stepMs);
      const query = printMatchers(matchers);
      const request = { query, start: msToNs(startMs), end: msToNs(endMs), step };
      const call = asTenant(tenant, { signal });
      const quorum = new Quorum(() => ingesters.allReplicas("read"), cluster, call);
      const replicas = quorum.call((peer, options) =>
        readSums(callServerStream(peer, INGESTER_PATTERNS, request, options), step).catch(
          (error) => {
            // Loki's ingesters have no patterns.
            if (isUnimplemented(error)) return new Map();
            throw error;
          },
        ),
      );
      const dedicated = patternIngesters.healthy("write").map(async ({ address }) => {
        const messages = callServerStream(peers.at(address), PATTERN_INGESTER.query, request, call);
        return [...(await readSums(messages, step)).values()].flat();
      });
      const sums = await Promise.all([replicas.then(fullestReplicas), ...dedicated]);
      return mergePatterns(sums.flat(), step);
    },
  };
}

/** A replica that restarted or missed pushes has counted fewer lines. */
function fullestReplicas(responses: readonly SumsByStream[]): PatternSum[] {
  const lines = (sums: readonly PatternSum[] = []) =>
    sums.reduce((all, { total }) => all + total, 0);
  const fullest: SumsByStream = new Map();
  for (const [labels, sums] of responses.flatMap((response) => [...response])) {
    if (lines(sums) > lines(fullest.get(labels))) fullest.set(labels, sums);
  }
  // Merging depends on the order, which must not depend on who answered first.
  return [...fullest.keys()].sort().flatMap((labels) => fullest.get(labels)!);
}

/** Pattern ingesters do not name the stream. */
type Message = MessageOf<typeof PATTERNS> & { readonly labels?: string };

async function readSums(messages: AsyncIterable<Message>, stepMs: number): Promise<SumsByStream> {
  const streams: SumsByStream = new Map();
  for await (const { labels = "", series } of messages) {
    for (const { pattern, level, samples } of series) {
      const sum: PatternSum = { pattern, level: level || "unknown", steps: new Map(), total: 0 };
      for (const { timestamp, value } of samples) {
        const time = Math.floor(timestamp / stepMs) * stepMs;
        sum.steps.set(time, (sum.steps.get(time) ?? 0) + value);
        sum.total += value;
      }
      if (sum.total > 0) getOrInsert(streams, labels, () => []).push(sum);
    }
  }
  return streams;
}
