/** An ingester as Loki's distributors and queriers call it. */

import { handleBidiStream, handleServerStream, handleUnary } from "../../../cluster/rpc/call.ts";
import { MERGING, OUR_QUERIER, tenantOfCall } from "../../../cluster/rpc/caller.ts";
import { QUERIER, SNAPSHOT, STREAM_DATA } from "../../../cluster/rpc/methods.ts";
import type { Ingester } from "../../../ingest/ingester/ingester.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";
import type { StreamRateSource } from "../../../ports/stream-rates.ts";
import { serveLines, serveSamples, serveTail } from "./loki-queries.ts";
import { ingesterIndex } from "./metadata.ts";
import { servePusher } from "./pusher.ts";
import { serveRows } from "./rows.ts";
import type { MemoryParts } from "./scope.ts";
import { type SnapshotOptions, serveSnapshot } from "./snapshot.ts";

/** Without `snapshots` it reads no lines for queriers, as Loki's do not. */
export function serveIngester(
  ingester: Ingester,
  parts: MemoryParts,
  snapshots?: SnapshotOptions,
): RpcHandlers {
  const { tailers } = ingester;
  const follow = tailers.follow.bind(tailers);
  return {
    ...servePusher(ingester),
    ...handleServerStream(QUERIER.query, (request, call) =>
      call.metadata[OUR_QUERIER] === MERGING
        ? serveRows(request, call, { ...parts, release: snapshots?.release })
        : serveLines(request, call, parts),
    ),
    ...handleServerStream(QUERIER.samples, (request, call) => serveSamples(request, call, parts)),
    ...(snapshots &&
      handleBidiStream(SNAPSHOT, (requests, call) =>
        serveSnapshot(requests, call, { ...parts, ...snapshots }),
      )),
    ...handleServerStream(QUERIER.tail, ({ query }, call) => serveTail(query, call, parts, follow)),
    ...handleUnary(QUERIER.tailersCount, async (_, call) => ({
      count: tailers.count(tenantOfCall(call)),
    })),
    ...ingesterIndex(ingester, parts),
    ...handleUnary(STREAM_DATA.rates, async () => ({ streamRates: await ratesOf(ingester.rates) })),
  };
}

/** One for each shard of a stream: whoever asks counts them by their hashes. */
async function ratesOf(source: StreamRateSource) {
  const rates = await source.streamRates();
  return rates.flatMap(({ tenant, stream, shards, bytesPerSecond, pushesPerSecond }) =>
    Array.from({ length: shards }, (_, shard) => ({
      streamHash: BigInt.asUintN(64, stream + BigInt(shard)),
      streamHashNoShard: stream,
      rate: Math.round(bytesPerSecond / shards),
      pushes: Math.ceil(pushesPerSecond),
      tenant,
    })),
  );
}
