/**
 * Declares the settings of `ingester_client`: the gRPC connections from distributors and queriers
 * to ingesters.
 */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";

export const INGESTER_CLIENT: readonly KeyDefinition[] = [
  setting("pool_config.client_cleanup_period", "duration", {
    default: "15s",
    flag: "distributor.client-cleanup-period",
    description: "Interval between health checks of ingester connections",
  }),
  setting("pool_config.health_check_ingesters", "bool", {
    default: "true",
    flag: "distributor.health-check-ingesters",
    description: "Checks connections to ingesters periodically and drops those that fail",
  }),
  setting("pool_config.remote_timeout", "duration", {
    default: "1s",
    flag: "ingester.client.healthcheck-timeout",
    description: "Timeout of one health check",
  }),
  setting("remote_timeout", "duration", {
    default: "5s",
    flag: "ingester.client.timeout",
    description: "Timeout of a push to one ingester",
  }),
  ...under(
    "grpc_client_config",
    grpcClient("ingester.client.", "calls to ingesters use gRPC's default backoff"),
  ),
];
