/**
 * The patterns of a cluster. A line is counted by one pattern ingester or, while there is none, by
 * each ingester that has it. So the answer is the sum of all pattern ingesters and one replica per stream.
 */
import { nsOf } from "../../model/time.ts";
import { BUCKET_MS } from "../../patterns/counts.ts";
import { mergePatterns, type Sum } from "../../patterns/merge.ts";
import type { Clock } from "../../ports/clock.ts";
import type { PatternSource } from "../../ports/patterns.ts";
import type { Ring } from "../../ports/ring.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { askStream } from "../../rpc/call.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { INGESTER_PATTERNS, PATTERN_INGESTER } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import type { PATTERNS, PATTERNS_REQUEST } from "../../rpc/query-range.ts";
import { isUnknownCall } from "../../rpc/status.ts";
import { selectorOf } from "../asked-of-peers.ts";
import { asTenant } from "../caller.ts";
import { askQuorum } from "../ingester-client/quorum.ts";

interface ClusterPatternsOptions {
  readonly ingesters: Ring;
  readonly patternIngesters: Ring;
  readonly peers: PeerPool;
  readonly clock: Clock;
}

type Request = DraftOf<typeof PATTERNS_REQUEST> & { readonly step: number };
type SumsByStream = Map<string, Sum[]>;

export function clusterPatterns({
  ingesters,
  patternIngesters,
  peers,
  clock,
}: ClusterPatternsOptions): PatternSource {
  return {
    async patterns(tenant, asked, signal) {
      const step = Math.max(BUCKET_MS, asked.stepMs);
      const request = {
        query: selectorOf(asked),
        start: nsOf(asked.startMs),
        end: nsOf(asked.endMs),
        step,
      };
      const sums = await Promise.all([
        askQuorum(
          ingesters.everybody("read"),
          ({ address }, ending) =>
            askIngester(peers.at(address), request, asTenant(tenant, { signal: ending })),
          { signal, clock },
        ).then(fullestReplicas),
        ...patternIngesters.healthy("write").map(async ({ address }) => {
          const messages = askStream(
            peers.at(address),
            PATTERN_INGESTER.query,
            request,
            asTenant(tenant, { signal }),
          );
          const batches = [];
          for await (const message of messages) batches.push(readSums(message, step));
          return batches.flat();
        }),
      ]);
      return mergePatterns(sums.flat(), step);
    },
  };
}

async function askIngester(
  peer: RpcPeer,
  request: Request,
  options: CallOptions,
): Promise<SumsByStream> {
  const streams: SumsByStream = new Map();
  try {
    for await (const message of askStream(peer, INGESTER_PATTERNS, request, options)) {
      streams.set(message.labels, [
        ...(streams.get(message.labels) ?? []),
        ...readSums(message, request.step),
      ]);
    }
  } catch (error) {
    // Loki's ingesters have no patterns.
    if (!isUnknownCall(error)) throw error;
  }
  return streams;
}

/** A replica that restarted or missed pushes has counted fewer lines. */
function fullestReplicas(answers: readonly SumsByStream[]): Sum[] {
  const lines = (sums: readonly Sum[] = []) => sums.reduce((all, { total }) => all + total, 0);
  const fullest: SumsByStream = new Map();
  for (const answer of answers) {
    for (const [labels, sums] of answer) {
      if (lines(sums) > lines(fullest.get(labels))) fullest.set(labels, sums);
    }
  }
  // Merging depends on the order, which must not depend on who answered first.
  return [...fullest.keys()].sort().flatMap((labels) => fullest.get(labels)!);
}

function readSums({ series }: MessageOf<typeof PATTERNS>, stepMs: number): Sum[] {
  return series.flatMap(({ pattern, level, samples }) => {
    const sum: Sum = { pattern, level: level || "unknown", steps: new Map(), total: 0 };
    for (const { timestamp, value } of samples) {
      const time = Math.floor(timestamp / stepMs) * stepMs;
      sum.steps.set(time, (sum.steps.get(time) ?? 0) + value);
      sum.total += value;
    }
    return sum.total > 0 ? [sum] : [];
  });
}
