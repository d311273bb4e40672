/** `gateway`: the upstream URLs of `-target=gateway`, which replaces the nginx of Loki's chart. */
import type { KeyDefinition } from "../key-definition.ts";

export const GATEWAY: readonly KeyDefinition[] = [
  [
    "distributor_url",
    "string",
    "",
    "gateway.distributor-url",
    { ours: "URL to which the gateway forwards pushes" },
  ],
  [
    "query_frontend_url",
    "string",
    "",
    "gateway.query-frontend-url",
    { ours: "URL to which the gateway forwards queries" },
  ],
  [
    "querier_url",
    "string",
    "",
    "gateway.querier-url",
    { ours: "URL to which the gateway forwards live tails" },
  ],
  [
    "ruler_url",
    "string",
    "",
    "gateway.ruler-url",
    { ours: "URL to which the gateway forwards the rules API" },
  ],
  [
    "compactor_url",
    "string",
    "",
    "gateway.compactor-url",
    { ours: "URL to which the gateway forwards delete requests" },
  ],
];
