/**
 * The gRPC handlers for log patterns. Ordinary ingesters report the patterns of their own streams.
 * Dedicated pattern ingesters also accept pushes, from which they detect patterns.
 */

import type { PatternStore } from "../../../analysis/patterns/pattern-store.ts";
import { handleServerStream } from "../../../cluster/rpc/call.ts";
import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import { INGESTER_PATTERNS, PATTERN_INGESTER } from "../../../cluster/rpc/methods.ts";
import type { PATTERNS_REQUEST } from "../../../cluster/rpc/query-range.ts";
import { observeAcceptedRows } from "../../../ingest/ingester/row-observer.ts";
import type { MessageOf } from "../../../lib/bytes/proto-message.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { parseSelector } from "../../../logql/syntax/parse.ts";
import { rangeOf } from "../../../model/row-range.ts";
import { nsToMs } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { PatternRequest } from "../../../ports/patterns.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";
import { StreamCache } from "../../../query/remote/stream-cache.ts";
import { servePusher } from "../ingester-server/pusher.ts";

/** Keeps a message below the default gRPC limit of 4 MB. */
const PATTERNS_PER_MESSAGE = 64;

/** Returns the handler of an ordinary ingester, which reports patterns per stream. */
export function serveIngesterPatterns(store: PatternStore, clock: Clock): RpcHandlers {
  return handleServerStream(INGESTER_PATTERNS, async function* (message, call) {
    const pacer = new Pacer(clock, call.signal);
    const streams = await store.byStream(getCallTenant(call), parseRequest(message));
    for (const { stream, sums } of streams) {
      const labels = printLabels(stream.labels);
      const series = Array.from(sums, ({ pattern, level, steps }) => ({
        pattern,
        level,
        samples: Array.from(steps, ([timestamp, value]) => ({ timestamp, value })),
      }));
      while (series.length > 0)
        yield { labels, isShare: true, series: series.splice(0, PATTERNS_PER_MESSAGE) };
      await pacer.step();
    }
  });
}

/** Returns the push and query handlers of a dedicated pattern ingester. */
export function servePatternIngester(store: PatternStore, clock: Clock): RpcHandlers {
  const streamCache = new StreamCache();
  const observer: Pusher = {
    push: (tenant, streams) => {
      const accepted = streams.map((pushed) => {
        const { batch, first, end } = rangeOf(pushed);
        return { stream: streamCache.fromText(pushed.labelText), batch, first, end };
      });
      return observeAcceptedRows(store.observe.bind(store), tenant, accepted, clock);
    },
  };
  return {
    ...servePusher(observer, { path: PATTERN_INGESTER.push.path }),
    ...handleServerStream(PATTERN_INGESTER.query, async function* (message, call) {
      const found = await store.patterns(getCallTenant(call), parseRequest(message));
      const series = found.map(({ pattern, level, times, counts }) => ({
        pattern,
        level,
        samples: times.map((timestamp, index) => ({ timestamp, value: counts[index]! })),
      }));
      while (series.length > 0) yield { series: series.splice(0, PATTERNS_PER_MESSAGE) };
    }),
  };
}

function parseRequest({
  query,
  start = 0n,
  end = 0n,
  step,
}: MessageOf<typeof PATTERNS_REQUEST>): PatternRequest {
  return {
    matchers: parseSelector(query),
    startMs: nsToMs(start),
    endMs: nsToMs(end),
    stepMs: step,
  };
}
