/** `frontend`: the query frontend. */
import { ignoreAll, type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { IPV6_ALWAYS_ON } from "./shared-reasons.ts";

const UNUSED_BY_FRONTEND = "the query frontend does not use it";

export const FRONTEND: readonly KeyDefinition[] = [
  setting("log_queries_longer_than", "duration", "0s", "frontend.log-queries-longer-than", {
    description: "Logs queries slower than this; 0 logs none",
  }),
  setting("max_body_size", "int", "10485760", "frontend.max-body-size", {
    description: "Largest query request body, in bytes",
  }),
  setting("query_stats_enabled", "bool", "false", "frontend.query-stats-enabled", {
    ignored: UNUSED_BY_FRONTEND,
  }),
  setting(
    "max_outstanding_per_tenant",
    "int",
    "2048",
    "querier.max-outstanding-requests-per-tenant",
    { description: "Queue length per tenant without a scheduler; further requests get 429" },
  ),
  setting("querier_forget_delay", "duration", "0s", "query-frontend.querier-forget-delay", {
    ignored: UNUSED_BY_FRONTEND,
  }),
  setting("scheduler_address", "string", "", "frontend.scheduler-address", {
    description: "gRPC address of the query schedulers",
  }),
  setting(
    "scheduler_dns_lookup_period",
    "duration",
    "10s",
    "frontend.scheduler-dns-lookup-period",
    { description: "How often that address is resolved" },
  ),
  setting("scheduler_worker_concurrency", "int", "5", "frontend.scheduler-worker-concurrency", {
    description: "Parallel streams to each scheduler",
  }),
  ...under("grpc_client_config", grpcClient("frontend.grpc-client-config.", UNUSED_BY_FRONTEND)),
  setting("graceful_shutdown_timeout", "duration", "5m", "frontend.graceful-shutdown-timeout", {
    ignored: UNUSED_BY_FRONTEND,
  }),
  setting("instance_interface_names", "strings", [], "frontend.instance-interface-names", {
    description: "Network interfaces searched for the address to advertise",
  }),
  setting("compress_responses", "bool", "false", "querier.compress-http-responses", {
    description: "Compresses HTTP responses for clients that accept it",
    newer: "true",
  }),
  setting("downstream_url", "string", "", "frontend.downstream-url", {
    description: "Sends queries to this HTTP URL instead of a queue",
  }),
  setting("tail_proxy_url", "string", "", "frontend.tail-proxy-url", {
    description: "URL of the querier that serves live tails",
  }),
  ...under(
    "tail_tls_config",
    ignoreAll(UNUSED_BY_FRONTEND, tls("frontend.tail-tls-config.", UNUSED_BY_FRONTEND)),
  ),
  setting("log_query_request_headers", "string", "", "frontend.log-query-request-headers", {
    ignored: UNUSED_BY_FRONTEND,
    added: true,
  }),
  setting("instance_enable_ipv6", "bool", "false", "frontend.instance-enable-ipv6", {
    ignored: IPV6_ALWAYS_ON,
    added: true,
  }),
  setting("encoding", "string", "json", "frontend.encoding", {
    ignored: UNUSED_BY_FRONTEND,
    added: true,
  }),
  setting("address", "string", "", "frontend.instance-addr", {
    description:
      "Address to which queriers send results; taken from the network interfaces unless set",
    hidden: true,
  }),
  setting("port", "int", "0", "frontend.instance-port", {
    description: "Port to which queriers send results; 0 for the gRPC port",
    hidden: true,
  }),
  setting("support_parquet_encoding", "bool", "false", "", {
    ignored: UNUSED_BY_FRONTEND,
    added: true,
  }),
];
