/**
 * Declares the settings of the gateway, a reverse proxy that replaces the nginx of Loki's Helm
 * chart. They give the URL of each component behind it.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const GATEWAY: readonly KeyDefinition[] = [
  setting("distributor_url", "string", {
    default: "",
    flag: "gateway.distributor-url",
    description: "URL to which the gateway forwards pushes",
  }),
  setting("query_frontend_url", "string", {
    default: "",
    flag: "gateway.query-frontend-url",
    description: "URL to which the gateway forwards queries",
  }),
  setting("querier_url", "string", {
    default: "",
    flag: "gateway.querier-url",
    description: "URL to which the gateway forwards live tails",
  }),
  setting("ruler_url", "string", {
    default: "",
    flag: "gateway.ruler-url",
    description: "URL to which the gateway forwards the rules API",
  }),
  setting("compactor_url", "string", {
    default: "",
    flag: "gateway.compactor-url",
    description: "URL to which the gateway forwards delete requests",
  }),
];
