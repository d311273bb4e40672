/**
 * Gives the ruler network access (DNS and HTTP) to Alertmanagers, webhooks and remote write
 * endpoints.
 */
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import type { Item } from "../../../core/config/value.ts";
import type { Network } from "../../../core/ruler/send/endpoint.ts";
import { runtime } from "../../platform/runtime.ts";
import { ReceiverClient } from "./receiver-client.ts";

export function rulerNetwork(): Network {
  // Reuse one client per HTTP configuration, because clients cache access tokens and signing keys.
  const clients = new WeakMap<Item, ReceiverClient>();
  return {
    clock: runtime.clock,
    resolver: systemResolver,
    post: async ({ url, http }, request) => {
      const client = clients.get(http) ?? new ReceiverClient(http);
      clients.set(http, client);
      return await client.send("POST", url, request);
    },
  };
}
