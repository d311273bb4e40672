/** The stream rates of an ingester elsewhere. */

import { callUnary } from "../../cluster/rpc/call.ts";
import { STREAM_DATA } from "../../cluster/rpc/methods.ts";
import { storedTenant } from "../../model/tenant.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import type { StreamRate, StreamRateSource } from "../../ports/stream-rates.ts";

export function remoteRates(peer: RpcPeer, timeoutMs: number): StreamRateSource {
  return {
    streamRates: async () => {
      const { streamRates } = await callUnary(peer, STREAM_DATA.rates, {}, { timeoutMs });
      return streamRates.flatMap((told): StreamRate[] => {
        const tenant = storedTenant(told.tenant);
        // Each is a shard; whoever adds them up counts them.
        const rate = { bytesPerSecond: told.rate, pushesPerSecond: told.pushes, shards: 1 };
        return tenant === undefined ? [] : [{ tenant, stream: told.streamHashNoShard, ...rate }];
      });
    },
  };
}
