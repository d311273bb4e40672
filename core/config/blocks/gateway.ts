/**
 * Declares the settings of the gateway, a reverse proxy that replaces the nginx of Loki's Helm
 * chart. They give the URL of each component behind it.
 */
import { type KeyDefinition, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("gateway.");

export const GATEWAY: readonly KeyDefinition[] = [
  flagged("distributor_url", "string", {
    description: "URL to which the gateway forwards pushes",
  }),
  flagged("query_frontend_url", "string", {
    description: "URL to which the gateway forwards queries",
  }),
  flagged("querier_url", "string", {
    description: "URL to which the gateway forwards live tails",
  }),
  flagged("ruler_url", "string", {
    description: "URL to which the gateway forwards the rules API",
  }),
  flagged("compactor_url", "string", {
    description: "URL to which the gateway forwards delete requests",
  }),
];
