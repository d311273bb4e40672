/**
 * Client and server helpers for the statistics and volume RPCs, which both ingesters and index
 * gateways serve.
 */

import { callUnary } from "../../cluster/rpc/call.ts";
import { getCallTenant } from "../../cluster/rpc/call-metadata.ts";
import type { VOLUME_REQUEST } from "../../cluster/rpc/logproto.ts";
import type { QUERIER } from "../../cluster/rpc/methods.ts";
import type { PeerCall } from "../../cluster/rpc/quorum.ts";
import type { MessageOf } from "../../lib/bytes/proto-message.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { METRIC_NAME } from "../../model/labels.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import type { IndexStats } from "../../ports/query-service.ts";
import type { ServerCallContext } from "../../ports/rpc.ts";
import { computeVolume } from "../engine/metadata/volume.ts";
import { namedVolumes } from "../frontend/loki-responses.ts";
import type { StreamCache } from "./stream-cache.ts";

type SizeMethods = Pick<typeof QUERIER, "volume" | "stats">;

/** A result limit high enough to be effectively unlimited. */
const MAX_STREAMS = 1_000_000;

/**
 * Prints a selector with `__name__="logs"` added. Loki's legacy index gives every stream that
 * metric name.
 */
export function printIndexSelector({ matchers }: Select): string {
  return printMatchers([...matchers, { name: METRIC_NAME, op: "=", value: "logs" }]);
}

/** Builds the common fields of an index request, with times in Unix milliseconds. */
export function buildIndexRequest({ matchers, from, through }: Select) {
  return { matchers: printMatchers(matchers), from: nsToMs(from), through: nsToMsCeil(through) };
}

export type IndexRequest = ReturnType<typeof buildIndexRequest>;

/** Converts an index RPC's request to a `Select`. An empty selector matches every stream. */
export function parseIndexRequest(request: IndexRequest, call: ServerCallContext): Select {
  const matchers = request.matchers === "" ? [] : parseSelector(request.matchers);
  const range = { from: msToNs(request.from), through: msToNs(request.through) };
  return { tenant: getCallTenant(call), matchers, ...range, signal: call.signal };
}

/**
 * Builds a call that fetches per-stream volumes from a peer. A volume response contains only the
 * labels that the selector mentions, so `names` must list all label names. Peers report only total
 * entry and chunk counts, which are apportioned to streams by bytes.
 */
export function createVolumesCall(
  methods: SizeMethods,
  select: Select,
  names: readonly string[],
  streamCache: StreamCache,
): PeerCall<StreamVolume[]> {
  const request = buildIndexRequest(select);
  const wildcardMatchers = names.map((name) => ({ name, op: "=~", value: ".*" }) as const);
  const matchers = printMatchers([...select.matchers, ...wildcardMatchers]);
  const byStream = { ...request, matchers, limit: MAX_STREAMS, aggregateBy: "series" };
  return async (peer, options) => {
    const [{ volumes }, total] = await Promise.all([
      callUnary(peer, methods.volume, byStream, options),
      callUnary(peer, methods.stats, request, options),
    ]);
    return volumes.map(({ name, volume: bytes }) => {
      const fraction = total.bytes > 0 ? bytes / total.bytes : 0;
      const stream = streamCache.fromText(name);
      return { stream, chunks: total.chunks * fraction, entries: total.entries * fraction, bytes };
    });
  };
}

/** Builds the response to a statistics RPC, by summing the volumes of all streams. */
export function indexStats(volumes: readonly StreamVolume[]): IndexStats {
  const sum = (name: "chunks" | "bytes" | "entries") =>
    volumes.reduce((total, volume) => total + volume[name], 0);
  const streams = volumes.length;
  return { streams, chunks: sum("chunks"), bytes: sum("bytes"), entries: sum("entries") };
}

/**
 * Builds the response to a volume RPC. `volume_max_series` is left to the client, which merges
 * several responses.
 */
export async function buildVolumeResponse(
  { limit, targetLabels, aggregateBy: by }: MessageOf<typeof VOLUME_REQUEST>,
  { matchers }: Select,
  volumes: readonly StreamVolume[],
) {
  const aggregateBy = by === "labels" ? "labels" : "series";
  // Use an empty range: `volumes` already covers the whole range, and `computeVolume` would add it
  // once per day.
  const request = { matchers, start: 0n, end: 0n, limit, targetLabels, aggregateBy } as const;
  const limits = { ...DEFAULT_LIMITS, volumeMaxSeries: 0 };
  const result = await computeVolume(request, limits, async () => volumes);
  return { volumes: namedVolumes(result, aggregateBy), limit };
}
