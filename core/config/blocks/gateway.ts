/** `gateway`: the upstream URLs of `-target=gateway`, which replaces the nginx of Loki's chart. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const GATEWAY: readonly KeyDefinition[] = [
  setting("distributor_url", "string", "", "gateway.distributor-url", {
    description: "URL to which the gateway forwards pushes",
    lokitsOnly: true,
  }),
  setting("query_frontend_url", "string", "", "gateway.query-frontend-url", {
    description: "URL to which the gateway forwards queries",
    lokitsOnly: true,
  }),
  setting("querier_url", "string", "", "gateway.querier-url", {
    description: "URL to which the gateway forwards live tails",
    lokitsOnly: true,
  }),
  setting("ruler_url", "string", "", "gateway.ruler-url", {
    description: "URL to which the gateway forwards the rules API",
    lokitsOnly: true,
  }),
  setting("compactor_url", "string", "", "gateway.compactor-url", {
    description: "URL to which the gateway forwards delete requests",
    lokitsOnly: true,
  }),
];
