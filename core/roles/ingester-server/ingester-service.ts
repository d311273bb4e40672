/** An ingester as Loki's distributors and queriers call it. */
import type { Ingester } from "../../ingester/ingester.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { StreamRateSource } from "../../ports/stream-rates.ts";
import { answering, conversing, streaming } from "../../rpc/call.ts";
import { QUERIER, SNAPSHOT, STREAM_DATA } from "../../rpc/methods.ts";
import { MERGING, OUR_QUERIER, tenantOfCall } from "../caller.ts";
import { ingesterIndex } from "./ingester-index.ts";
import { linesOf } from "./ingester-lines.ts";
import { rowsOf } from "./ingester-rows.ts";
import { samplesOf } from "./ingester-samples.ts";
import type { MemoryParts } from "./ingester-scope.ts";
import { type SnapshotParts, snapshotOf } from "./ingester-snapshot.ts";
import { tailOf } from "./ingester-tail.ts";
import { servePusher } from "./pusher.ts";

/** Without `snapshots` it reads no lines for queriers, as Loki's do not. */
export function serveIngester(
  ingester: Ingester,
  parts: MemoryParts,
  snapshots?: SnapshotParts,
): RpcHandlers {
  const { tailers } = ingester;
  const follow = tailers.follow.bind(tailers);
  return {
    ...servePusher(ingester),
    ...streaming(QUERIER.query, (request, call) =>
      call.metadata[OUR_QUERIER] === MERGING
        ? rowsOf(request, call, { ...parts, release: snapshots?.release })
        : linesOf(request, call, parts),
    ),
    ...streaming(QUERIER.samples, (request, call) => samplesOf(request, call, parts)),
    ...(snapshots &&
      conversing(SNAPSHOT, (questions, call) =>
        snapshotOf(questions, call, { ...parts, ...snapshots }),
      )),
    ...streaming(QUERIER.tail, (request, call) => tailOf(request, call, { ...parts, follow })),
    ...answering(QUERIER.tailersCount, async (_, call) => ({
      count: tailers.count(tenantOfCall(call)),
    })),
    ...ingesterIndex(ingester, parts),
    ...answering(STREAM_DATA.rates, async () => ({ streamRates: await ratesOf(ingester.rates) })),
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
