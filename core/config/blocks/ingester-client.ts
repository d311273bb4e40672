/** `ingester_client`: connections to ingesters. */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";

export const INGESTER_CLIENT: readonly KeyDefinition[] = [
  setting(
    "pool_config.client_cleanup_period",
    "duration",
    "15s",
    "distributor.client-cleanup-period",
    { description: "Interval of those health checks" },
  ),
  setting(
    "pool_config.health_check_ingesters",
    "bool",
    "true",
    "distributor.health-check-ingesters",
    { description: "Checks connections to ingesters periodically and drops those that fail" },
  ),
  setting("pool_config.remote_timeout", "duration", "1s", "ingester.client.healthcheck-timeout", {
    description: "Timeout of one health check",
  }),
  setting("remote_timeout", "duration", "5s", "ingester.client.timeout", {
    description: "Timeout of a push to one ingester",
  }),
  ...under(
    "grpc_client_config",
    grpcClient("ingester.client.", "calls to ingesters use gRPC's default backoff"),
  ),
];
