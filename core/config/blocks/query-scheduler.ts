/** Declares the settings of the query scheduler, the queue between query frontends and queriers. */
import { type KeyDefinition, under, withFlagPrefix } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";
import { ring, undocumentedRingSizes } from "./kvstore.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const flagged = withFlagPrefix("query-scheduler.");

export const QUERY_SCHEDULER: readonly KeyDefinition[] = [
  flagged("max_outstanding_requests_per_tenant", "int", {
    default: "100",
    description: "Queue length per tenant; further requests get 429",
    loki3Default: "32000",
  }),
  flagged("max_queue_hierarchy_levels", "int", {
    default: "3",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  flagged("querier_forget_delay", "duration", {
    default: "0s",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  ...under(
    "grpc_client_config",
    grpcClient("query-scheduler.grpc-client-config.", UNUSED_BY_SCHEDULING),
  ),
  flagged("use_scheduler_ring", "bool", {
    description: "Frontends and queriers find schedulers through a ring",
  }),
  ...under("scheduler_ring", ring("query-scheduler.ring.")),
  ...under("scheduler_ring", undocumentedRingSizes("2")),
];
