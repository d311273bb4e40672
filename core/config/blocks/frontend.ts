/**
 * Declares the settings of the query frontend, which receives queries and divides them among the
 * queriers.
 */
import {
  ignoreAll,
  type KeyDefinition,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { IPV6_ALWAYS_ON } from "./shared-reasons.ts";

const flagged = withFlagPrefix("frontend.");

const UNUSED_BY_FRONTEND = "the query frontend does not use it";

export const FRONTEND: readonly KeyDefinition[] = [
  flagged("log_queries_longer_than", "duration", {
    default: "0s",
    description: "Logs queries slower than this; 0 logs none",
  }),
  flagged("max_body_size", "int", {
    default: "10485760",
    description: "Largest query request body, in bytes",
  }),
  flagged("query_stats_enabled", "bool", {
    ignored: UNUSED_BY_FRONTEND,
  }),
  setting("max_outstanding_per_tenant", "int", {
    default: "2048",
    flag: "querier.max-outstanding-requests-per-tenant",
    description: "Queue length per tenant without a scheduler; further requests get 429",
  }),
  setting("querier_forget_delay", "duration", {
    default: "0s",
    flag: "query-frontend.querier-forget-delay",
    ignored: UNUSED_BY_FRONTEND,
  }),
  flagged("scheduler_address", "string", {
    description: "gRPC address of the query schedulers",
  }),
  flagged("scheduler_dns_lookup_period", "duration", {
    default: "10s",
    description: "How often `scheduler_address` is resolved",
  }),
  flagged("scheduler_worker_concurrency", "int", {
    default: "5",
    description: "Parallel streams to each scheduler",
  }),
  ...under("grpc_client_config", grpcClient("frontend.grpc-client-config.", UNUSED_BY_FRONTEND)),
  flagged("graceful_shutdown_timeout", "duration", {
    default: "5m",
    ignored: UNUSED_BY_FRONTEND,
  }),
  flagged("instance_interface_names", "strings", {
    description: "Network interfaces searched for the address to advertise",
  }),
  flagged("strict_queries", "bool", {
    default: "true",
    description:
      "Makes a query that may lack lines fail, instead of returning a result with warnings",
    lokitsOnly: true,
  }),
  setting("compress_responses", "bool", {
    flag: "querier.compress-http-responses",
    description: "Compresses HTTP responses for clients that accept it",
    loki3Default: "true",
  }),
  flagged("downstream_url", "string", {
    description: "Sends queries to this HTTP URL instead of a queue",
  }),
  flagged("tail_proxy_url", "string", {
    description: "URL of the querier that serves live tails",
  }),
  ...under(
    "tail_tls_config",
    ignoreAll(UNUSED_BY_FRONTEND, tls("frontend.tail-tls-config.", UNUSED_BY_FRONTEND)),
  ),
  flagged("log_query_request_headers", "string", {
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  flagged("instance_enable_ipv6", "bool", {
    ignored: IPV6_ALWAYS_ON,
    addedInLoki3: true,
  }),
  flagged("encoding", "string", {
    default: "json",
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  setting("address", "string", {
    flag: "frontend.instance-addr",
    description:
      "Address to which queriers send results; taken from the network interfaces unless set",
    undocumented: true,
  }),
  setting("port", "int", {
    default: "0",
    flag: "frontend.instance-port",
    description: "Port to which queriers send results; 0 for the gRPC port",
    undocumented: true,
  }),
  setting("support_parquet_encoding", "bool", {
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
];
