/**
 * Checks that Loki's queriers can use our index gateway. It rebuilds the index of a recorded Loki
 * cluster from the log lines pushed to it (the corpus), replays the recorded gRPC requests, and
 * compares our responses with Loki's.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RECORDED_VERSIONS,
  recordedCalls,
  recordedCorpus,
} from "../../../../fixtures/grpc/calls.ts";
import { INDEX_GATEWAY } from "../../../cluster/rpc/methods.ts";
import { utf8Size } from "../../../lib/bytes/text.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { labelValue, printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type { Labels } from "../../../model/labels.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../../model/time.ts";
import type { LogSource, Select, Span } from "../../../ports/log-source.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimRpc } from "../../../sim/rpc.ts";
import { mergeSortedStrings } from "../../../storage/tsdb/strings.ts";
import { serveIndex } from "./index-gateway.ts";

const { chunkRefs, labelNames, series, shards } = INDEX_GATEWAY;
type Calls = ReturnType<typeof recordedCalls>;

/** Rebuilds the recorded index: one chunk per stream, with the recorded checksums. */
function buildIndex(calls: Calls): LogSource {
  const checksums = new Map<bigint, number>();
  for (const { path, messages } of calls) {
    if (path !== chunkRefs.path || messages[1] === undefined) continue;
    for (const ref of chunkRefs.response.decode(messages[1].bytes).refs) {
      checksums.set(ref!.fingerprint, ref!.checksum);
    }
  }
  const streams = new Map<string, { labels: Labels; times: bigint[]; bytes: number }>();
  for (const { labels, time, line } of recordedCorpus()) {
    const stream = streams.get(printLabels(labels)) ?? { labels, times: [], bytes: 0 };
    streams.set(printLabels(labels), stream);
    stream.times.push(time);
    stream.bytes += utf8Size(line);
  }
  const indexed = [...streams.values()].map(({ labels, times, bytes }) => {
    const stream = { labels, fingerprint: fingerprint(labels) };
    const fromMs = nsToMs(times[0]!);
    const throughMs = nsToMsCeil(times.at(-1)!);
    const checksum = checksums.get(stream.fingerprint) ?? 0;
    const ref: ChunkRef = {
      fromMs,
      throughMs,
      checksum,
      kb: Math.round(bytes / 1024),
      entries: times.length,
    };
    const span: Span = {
      kind: "stored",
      chunk: { tenant: "fake", fingerprint: stream.fingerprint, ref },
      minTime: msToNs(fromMs),
      maxTime: msToNs(throughMs),
      bytes,
      hasDeletes: false,
      heldBytes: () => 0,
      open: async () => [],
      data: async () => undefined,
    };
    return { stream, spans: [span] };
  });
  const matching = ({ matchers, from, through }: Select) =>
    indexed.filter(({ stream, spans: [span] }) => {
      if (span!.maxTime < from || span!.minTime >= through) return false;
      return matchesAll(matchers.map(compileMatcher), stream.labels);
    });
  const collectStrings = (select: Select, extract: (labels: Labels) => string[]) =>
    mergeSortedStrings(matching(select).map(({ stream }) => extract(stream.labels)));
  return {
    streams: async (select) => matching(select),
    series: async (select) => matching(select).map(({ stream }) => stream),
    labelNames: async (select) => collectStrings(select, (labels) => labels.map(([name]) => name)),
    labelValues: async (select, name) =>
      collectStrings(select, (labels) => [labelValue(labels, name)]),
    volume: async () => [],
  };
}

/** Decodes a response, ignoring order and timings. */
function normalize(path: string, bytes: Uint8Array): unknown {
  if (path === chunkRefs.path) {
    return chunkRefs.response
      .decode(bytes)
      .refs.map((ref) => `${ref!.fingerprint} ${ref!.checksum} ${ref!.from}`)
      .sort();
  }
  if (path === series.path) {
    return series.response
      .decode(bytes)
      .series.map((entry) => JSON.stringify(entry!.labels))
      .sort();
  }
  if (path === shards.path) return shards.response.decode(bytes).shards;
  const rpcMethod = Object.values(INDEX_GATEWAY).find((method) => method.path === path)!;
  // This label belongs to a stream outside the corpus.
  if (path === labelNames.path) {
    return labelNames.response.decode(bytes).values.filter((name) => name !== "__stream_shard__");
  }
  return rpcMethod.response.decode(bytes);
}

for (const version of RECORDED_VERSIONS) {
  test(`the index gateway matches the recorded responses of Loki ${version}`, async () => {
    const calls = recordedCalls(version);
    const net = new SimRpc({ clock: new SimClock() });
    net.listen(
      "gateway",
      serveIndex(buildIndex(calls), () => {}),
    );
    const peer = net.dialer("querier").connect("gateway");
    const callCounts = new Map<string, number>();
    for (const { path, step: recordingStep, messages, metadata, status, n: callNumber } of calls) {
      // Other steps had an empty store or lines outside the corpus.
      if (!/^(stored|frontend v1|protobuf)/.test(recordingStep) || status !== 0) continue;
      if (!path.startsWith("/indexgateway") || messages.length < 2) continue;
      const request = messages[0]!.bytes;
      const response = messages[1]!.bytes;
      const options = { metadata: { "x-scope-orgid": metadata["x-scope-orgid"]! } };
      const requestStream = (async function* () {
        yield request;
      })();
      const ours =
        path === shards.path
          ? (await Array.fromAsync(peer.stream(path, requestStream, options)))[0]!
          : await peer.unary(path, request, options);
      assert.deepEqual(
        normalize(path, ours),
        normalize(path, response),
        `${callNumber} ${path} ${recordingStep}`,
      );
      callCounts.set(path, (callCounts.get(path) ?? 0) + 1);
    }
    // At least six different RPC methods were compared.
    assert.ok(callCounts.size >= 6, [...callCounts].join());
  });
}
