/**
 * Answers a query for log patterns (recurring line shapes such as `GET <_> 200`) by collecting
 * their counts from the whole cluster.
 *
 * Each line is counted either by one dedicated pattern ingester or, while none is running, by the
 * ingester that owns its stream. The result is therefore the sum over all of them.
 */

import { BUCKET_MS } from "../../../analysis/patterns/bucket-counts.ts";
import { mergePatterns, type PatternSum } from "../../../analysis/patterns/merge.ts";
import { callServerStream } from "../../../cluster/rpc/call.ts";
import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import { INGESTER_PATTERNS, PATTERN_INGESTER } from "../../../cluster/rpc/methods.ts";
import type { PATTERNS } from "../../../cluster/rpc/query-range.ts";
import type { Network, PeerCall } from "../../../cluster/rpc/quorum.ts";
import { Quorum } from "../../../cluster/rpc/quorum.ts";
import { isUnimplemented } from "../../../cluster/rpc/status.ts";
import type { MessageOf } from "../../../lib/bytes/proto-message.ts";
import { compareText } from "../../../lib/bytes/text.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { compileSelectors } from "../../../lib/labels/label-policy.ts";
import { printMatchers } from "../../../lib/labels/matcher.ts";
import type { Selector } from "../../../model/label-policy.ts";
import { msToNs } from "../../../model/time.ts";
import type { PatternSource } from "../../../ports/patterns.ts";
import type { Ring } from "../../../ports/ring.ts";
import type { CallOptions } from "../../../ports/rpc.ts";
import { StreamCache } from "../../../query/remote/stream-cache.ts";

interface ClusterPatternsOptions extends Network {
  readonly ingesters: Ring;
  readonly patternIngesters: Ring;
}

/** The line counts of each pattern, keyed by the stream's printed labels. */
type SumsByStream = Map<string, PatternSum[]>;

/** How long the remaining ingesters are awaited after a quorum has responded. */
const OWNER_WAIT_MS = 2000;

export function clusterPatterns(cluster: ClusterPatternsOptions): PatternSource {
  const { patternIngesters, peers } = cluster;
  return {
    async patterns(tenant, { matchers, policy, startMs, endMs, stepMs, warn }, signal) {
      const step = Math.max(BUCKET_MS, stepMs);
      const query = printMatchers(matchers);
      const request = { query, start: msToNs(startMs), end: msToNs(endMs), step };
      const callOptions = asTenant(tenant, { signal });
      const responses = readIngesters(cluster, callOptions, warn, (peer, options) =>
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
      const dedicatedSums = members.map(async ({ id, address }) => {
        const messages = callServerStream(
          peers.getPeer(address, id),
          PATTERN_INGESTER.query,
          request,
          callOptions,
        );
        return [...(await readSums(messages, step)).values()].flat();
      });
      const ingesterSums = responses.then((all) => listVisibleSums(all, selectors));
      const sums = await Promise.all([ingesterSums, ...dedicatedSums]);
      return mergePatterns(sums.flat(), step);
    },
  };
}

/** Fails without a quorum, and warns of the other ingesters that do not respond. */
async function readIngesters(
  cluster: ClusterPatternsOptions,
  callOptions: CallOptions,
  warn: ((text: string) => void) | undefined,
  call: PeerCall<SumsByStream>,
): Promise<SumsByStream[]> {
  const { ingesters, clock } = cluster;
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, callOptions.signal ?? done.signal]);
  const calls = new Map<string, Promise<void>>();
  const responses = new Map<string, SumsByStream>();
  try {
    await new Quorum(() => ingesters.allReplicas("read"), cluster, callOptions).call(
      (peer, options, member) => {
        const { id } = member!;
        const response = call(peer, { ...options, signal });
        calls.set(
          id,
          response.then((sums) => void responses.set(id, sums)),
        );
        return calls.get(id)!;
      },
    );
    await waitAtMost({ clock, ms: OWNER_WAIT_MS, signal }, Promise.allSettled(calls.values()));
  } finally {
    done.abort();
  }
  const missing = ingesters.instances().filter(({ id }) => !responses.has(id));
  if (missing.length > 0) {
    const names = missing.map(({ id }) => id).join(", ");
    warn?.(`counts may be low or estimated: these ingesters are unavailable: ${names}`);
  }
  return [...responses.keys()].sort().map((id) => responses.get(id)!);
}

function listVisibleSums(
  responses: readonly SumsByStream[],
  selectors: readonly Selector[] | undefined,
): PatternSum[] {
  const isVisible = selectors && compileSelectors(selectors);
  const streamCache = new StreamCache();
  return (
    responses
      .flatMap((response) => [...response])
      .filter(([text]) => isVisible?.(streamCache.fromText(text).labels) ?? true)
      // The merge result depends on the order of the streams, which must not vary with their owners.
      .sort(([a], [b]) => compareText(a, b))
      .flatMap(([, sums]) => sums)
  );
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
      if (sum.total > 0) streams.getOrInsertComputed(labels, () => []).push(sum);
    }
  }
  return streams;
}
