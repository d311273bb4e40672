/**
 * Asks an ingester in another process, over gRPC, how many bytes and pushes per second each of its
 * streams receives. The distributor uses these rates to decide which streams to shard.
 */

import { callUnary } from "../../cluster/rpc/call.ts";
import { STREAM_DATA } from "../../cluster/rpc/methods.ts";
import { storedTenant } from "../../model/tenant.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import type { StreamRate, StreamRateSource } from "../../ports/stream-rates.ts";

export function remoteRates(peer: RpcPeer, timeoutMs: number): StreamRateSource {
  return {
    streamRates: async () => {
      const { streamRates } = await callUnary(peer, STREAM_DATA.rates, {}, { timeoutMs });
      return streamRates.flatMap((message): StreamRate[] => {
        const tenant = storedTenant(message.tenant);
        // Each message describes one shard; the rate store sums them.
        const rate = { bytesPerSecond: message.rate, pushesPerSecond: message.pushes, shards: 1 };
        return tenant === undefined ? [] : [{ tenant, stream: message.streamHashNoShard, ...rate }];
      });
    },
  };
}
