/**
 * The index gateway: what the store's index knows, for queriers that do not read it themselves. Sizes
 * are reckoned as Loki does it, in whole KiB of each chunk.
 */
import { printLabels } from "../../labels/labels.ts";
import { parseQuery, parseSelector } from "../../logql/syntax/parse.ts";
import { selectorsOf } from "../../logql/syntax/visit.ts";
import { METRIC_NAME } from "../../model/labels.ts";
import type { LimitsOf } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Schema } from "../../model/schema.ts";
import { nsOf } from "../../model/time.ts";
import type { LogSource, Select, StreamVolume } from "../../ports/log-source.ts";
import type { RpcHandlers, ServedCall } from "../../ports/rpc.ts";
import { volumeAnswer } from "../../query/metadata/volume.ts";
import { answering, streaming } from "../../rpc/call.ts";
import { INDEX_GATEWAY } from "../../rpc/methods.ts";
import { inShards, resolveShards } from "../../store/index/shard.ts";
import { shareOf } from "../../store/index/weigh.ts";
import { tenantOfCall } from "../caller.ts";
import { shardsByWeight } from "./index-shards.ts";
import { encodeStreamChunks, storedChunks } from "./stream-chunks.ts";

/** The matcher by which queriers ask for a part of the streams. */
const SHARD = "__cortex_shard__";

interface Bounds {
  /** Unix milliseconds. */
  readonly from: number;
  readonly through: number;
}

interface Asked extends Bounds {
  readonly matchers: string;
}

export function serveIndex(
  all: LogSource,
  { limits, schema }: { readonly limits: LimitsOf; readonly schema?: Schema },
): RpcHandlers {
  /** What of the index a request is about: the part of the streams, and what is selected in it. */
  const ask = (asked: Asked, call: ServedCall): [source: LogSource, select: Select] => {
    const matchers = matchersOf(asked.matchers);
    const shards = matchers.filter(({ name }) => name === SHARD).map(({ value }) => value);
    const wanted = matchers.filter(({ name }) => name !== SHARD && name !== METRIC_NAME);
    return [
      inShards(all, resolveShards(shards, schema, nsOf(asked.from))),
      selectOf(wanted, asked, call),
    ];
  };
  return {
    ...answering(INDEX_GATEWAY.chunkRefs, async (request, call) => {
      const [source, select] = ask(request, call);
      if (request.byStream?.totals) {
        const volumes = await weighed(source, select, request);
        const streams = volumes.map(({ stream, chunks, entries, bytes }) => ({
          labels: printLabels(stream.labels),
          chunks,
          entries,
          bytes,
        }));
        return { volumes: { streams } };
      }
      const found = await source.streams(select);
      if (request.byStream) return { streams: encodeStreamChunks(found.map(storedChunks)) };
      const refs = found.flatMap(({ stream, spans }) =>
        spans.flatMap(({ stored }) => {
          const ref = stored?.ref;
          if (ref === undefined) return [];
          const { fromMs: from, throughMs: through, checksum } = ref;
          return [
            { fingerprint: stream.fingerprint, userId: select.tenant, from, through, checksum },
          ];
        }),
      );
      const [totalChunks, totalStreams] = [refs.length, found.length];
      return { refs, stats: { totalChunks, postFilterChunks: totalChunks, totalStreams } };
    }),
    ...answering(INDEX_GATEWAY.series, async (request, call) => {
      const [source, select] = ask(request, call);
      const series = (await source.series(select)).map(({ labels }) => ({
        labels: labels.map(([name, value]) => ({ name, value })),
      }));
      return { series };
    }),
    ...answering(INDEX_GATEWAY.labelNames, async (request, call) => {
      const [source, select] = ask(request, call);
      return { values: await source.labelNames(select) };
    }),
    ...answering(INDEX_GATEWAY.labelValues, async (request, call) => {
      const [source, select] = ask(request, call);
      return { values: await source.labelValues(select, request.labelName) };
    }),
    ...answering(INDEX_GATEWAY.stats, async (request, call) => {
      const volumes = await weighed(...ask(request, call), request);
      const sum = (name: "chunks" | "bytes" | "entries") =>
        volumes.reduce((total, volume) => total + volume[name], 0);
      const [chunks, bytes, entries] = [sum("chunks"), sum("bytes"), sum("entries")];
      return { streams: volumes.length, chunks, bytes, entries };
    }),
    ...answering(INDEX_GATEWAY.volume, async (request, call) => {
      const [source, select] = ask(request, call);
      const { limit, targetLabels } = request;
      const aggregateBy = request.aggregateBy === "labels" ? "labels" : "series";
      const asked = { ...select, start: select.from, end: select.through, aggregateBy } as const;
      // How many there may be decides who asks.
      const own = { ...limits.of(select.tenant), volumeMaxSeries: 0 };
      const found = await volumeAnswer({ ...asked, limit, targetLabels }, own, () =>
        weighed(source, select, request),
      );
      const samples = found.kind === "vector" ? found.samples : [];
      const volumes = samples.map(({ labels, value: volume }) => ({
        name: aggregateBy === "labels" ? labels[0]![0] : printLabels(labels),
        volume,
      }));
      return { volumes, limit };
    }),
    ...streaming(INDEX_GATEWAY.shards, async function* (request, call) {
      const [matchers = []] = selectorsOf(parseQuery(request.query));
      const select = selectOf(matchers, request, call);
      // Chunks count whole: whoever reads a part of one fetches all of it.
      const volumes = await weighed(all, select, WHOLE);
      yield { shards: shardsByWeight(volumes, request.targetBytesPerShard), statistics: {} };
    }),
  };
}

const WHOLE: Bounds = { from: 0, through: Number.MAX_SAFE_INTEGER };

function matchersOf(text: string): readonly Matcher[] {
  return text === "" ? [] : parseSelector(text);
}

function selectOf(
  matchers: readonly Matcher[],
  { from, through }: Bounds,
  call: ServedCall,
): Select {
  const window = { from: nsOf(from), through: nsOf(through) };
  return { tenant: tenantOfCall(call), matchers, ...window, signal: call.signal };
}

/** Of a chunk that lies partly outside whole KiB count. */
async function weighed(
  source: LogSource,
  select: Select,
  { from, through }: Bounds,
): Promise<StreamVolume[]> {
  const found = await source.streams({ ...select, uploadedOnly: true });
  return found.map(({ stream, spans }) => {
    let [entries, bytes] = [0, 0];
    for (const { stored } of spans) {
      const ref = stored?.ref;
      if (ref === undefined) continue;
      const share = shareOf(ref, from, through);
      entries += Math.floor(ref.entries * share);
      bytes += Math.floor(ref.kb * share) * 1024;
    }
    return { stream, chunks: spans.length, entries, bytes };
  });
}
