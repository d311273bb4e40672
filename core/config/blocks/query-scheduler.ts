/** Declares the settings of the query scheduler, the queue between query frontends and queriers. */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";
import { ring, undocumentedRingSizes } from "./kvstore.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

export const QUERY_SCHEDULER: readonly KeyDefinition[] = [
  setting("max_outstanding_requests_per_tenant", "int", {
    default: "100",
    flag: "query-scheduler.max-outstanding-requests-per-tenant",
    description: "Queue length per tenant; further requests get 429",
    loki3Default: "32000",
  }),
  setting("max_queue_hierarchy_levels", "int", {
    default: "3",
    flag: "query-scheduler.max-queue-hierarchy-levels",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  setting("querier_forget_delay", "duration", {
    default: "0s",
    flag: "query-scheduler.querier-forget-delay",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  ...under(
    "grpc_client_config",
    grpcClient("query-scheduler.grpc-client-config.", UNUSED_BY_SCHEDULING),
  ),
  setting("use_scheduler_ring", "bool", {
    flag: "query-scheduler.use-scheduler-ring",
    description: "Frontends and queriers find schedulers through a ring",
  }),
  ...under("scheduler_ring", ring("query-scheduler.ring.")),
  ...under("scheduler_ring", undocumentedRingSizes("2")),
];
