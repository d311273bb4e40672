/**
 * Answers a query for log patterns (recurring line shapes such as `GET <_> 200`) by collecting
 * their counts from the whole cluster.
 *
 * Each line is counted either by one dedicated pattern ingester or, while none is running, by every
 * ingester that holds a replica of it. The result is therefore the sum over all pattern ingesters,
 * plus one ingester replica per stream.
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
import { compileSelectors } from "../../../lib/labels/label-policy.ts";
import { printMatchers } from "../../../lib/labels/matcher.ts";
import type { Selector } from "../../../model/label-policy.ts";
import { getOrInsert } from "../../../model/maps.ts";
import { msToNs } from "../../../model/time.ts";
import type { PatternSource } from "../../../ports/patterns.ts";
import type { Ring } from "../../../ports/ring.ts";
import { StreamCache } from "../../../query/remote/stream-cache.ts";

interface ClusterPatternsOptions extends Network {
  readonly ingesters: Ring;
  readonly patternIngesters: Ring;
}

/** The line counts of each pattern, keyed by the stream's printed labels. */
type SumsByStream = Map<string, PatternSum[]>;

export function clusterPatterns(cluster: ClusterPatternsOptions): PatternSource {
  const { ingesters, patternIngesters, peers } = cluster;
  return {
    async patterns(tenant, { matchers, policy, startMs, endMs, stepMs }, signal) {
      const step = Math.max(BUCKET_MS, stepMs);
      const query = printMatchers(matchers);
      const request = { query, start: msToNs(startMs), end: msToNs(endMs), step };
      const callOptions = asTenant(tenant, { signal });
      const quorum = new Quorum(() => ingesters.allReplicas("read"), cluster, callOptions);
      const replicaResponses = quorum.call((peer, options) =>
        readSums(callServerStream(peer, INGESTER_PATTERNS, request, options), step).catch(
          (error) => {
            // Loki's ingesters have no patterns.
            if (isUnimplemented(error)) return new Map();
            throw error;
          },
        ),
      );
      const selectors = policy?.get(tenant);
      // Pattern ingesters do not report per stream, so their counts cannot be restricted.
      const members = selectors === undefined ? patternIngesters.healthy("write") : [];
      const dedicatedSums = members.map(async ({ address }) => {
        const messages = callServerStream(
          peers.getPeer(address),
          PATTERN_INGESTER.query,
          request,
          callOptions,
        );
        return [...(await readSums(messages, step)).values()].flat();
      });
      const ingesterSums = replicaResponses
        .then((responses) => responses.map((response) => keepVisibleStreams(response, selectors)))
        .then(pickMostCompleteReplicas);
      const sums = await Promise.all([ingesterSums, ...dedicatedSums]);
      return mergePatterns(sums.flat(), step);
    },
  };
}

function keepVisibleStreams(
  sums: SumsByStream,
  selectors: readonly Selector[] | undefined,
): SumsByStream {
  if (selectors === undefined) return sums;
  const isVisible = compileSelectors(selectors);
  const streamCache = new StreamCache();
  return new Map([...sums].filter(([text]) => isVisible(streamCache.fromText(text).labels)));
}

/**
 * For each stream, picks the replica that counted the most lines. The others may have restarted or
 * missed pushes.
 */
function pickMostCompleteReplicas(responses: readonly SumsByStream[]): PatternSum[] {
  const countLines = (sums: readonly PatternSum[] = []) =>
    sums.reduce((lineCount, { total }) => lineCount + total, 0);
  const bestByStream: SumsByStream = new Map();
  for (const [labels, sums] of responses.flatMap((response) => [...response])) {
    if (countLines(sums) > countLines(bestByStream.get(labels))) bestByStream.set(labels, sums);
  }
  // Sort the streams, because the merge result depends on their order and must not vary with
  // response timing.
  return [...bestByStream.keys()].sort().flatMap((labels) => bestByStream.get(labels)!);
}

/** A response message. Only ingesters set `labels`; pattern ingesters do not report per stream. */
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
