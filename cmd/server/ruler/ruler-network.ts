/** How the ruler reaches Alertmanagers and Prometheus. */
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import type { Item } from "../../../core/config/value.ts";
import type { Network } from "../../../core/ruler/send/endpoint.ts";
import { runtime } from "../../platform/runtime.ts";
import { ReceiverClient } from "./receiver-client.ts";

export function rulerNetwork(): Network {
  // A client keeps its tokens and keys.
  const clients = new WeakMap<Item, ReceiverClient>();
  return {
    clock: runtime.clock,
    resolver: systemResolver,
    post: async ({ url, http }, posted) => {
      const client = clients.get(http) ?? new ReceiverClient(http);
      clients.set(http, client);
      return await client.send("POST", url, posted);
    },
  };
}
