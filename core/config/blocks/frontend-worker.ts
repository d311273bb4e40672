/**
 * Declares the settings of `frontend_worker`: how a querier connects to the query frontend or
 * scheduler from which it takes queries.
 */
import { ignoreAll, type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

export const FRONTEND_WORKER: readonly KeyDefinition[] = [
  setting("frontend_address", "string", {
    flag: "querier.frontend-address",
    description: "gRPC address of the frontends from which a querier takes work",
  }),
  setting("scheduler_address", "string", {
    flag: "querier.scheduler-address",
    description: "gRPC address of the schedulers from which a querier takes work",
  }),
  setting("dns_lookup_duration", "duration", {
    default: "3s",
    flag: "querier.dns-lookup-period",
    description: "How often the frontend or scheduler address is resolved",
  }),
  setting("parallelism", "int", {
    default: "10",
    flag: "querier.worker-parallelism",
    ignored: UNUSED_BY_SCHEDULING,
    removedInLoki3: true,
  }),
  setting("match_max_concurrent", "bool", {
    default: "true",
    flag: "querier.worker-match-max-concurrent",
    ignored: UNUSED_BY_SCHEDULING,
    removedInLoki3: true,
  }),
  setting("id", "string", {
    flag: "querier.id",
    description: "This querier's name in the queue; the host name unless set",
  }),
  ...under("grpc_client_config", grpcClient("querier.frontend-client.", UNUSED_BY_SCHEDULING)),
  ...under(
    "query_frontend_grpc_client",
    ignoreAll(
      UNUSED_BY_SCHEDULING,
      grpcClient("querier.frontend-grpc-client.", UNUSED_BY_SCHEDULING),
    ),
  ),
  ...under(
    "query_scheduler_grpc_client",
    ignoreAll(
      UNUSED_BY_SCHEDULING,
      grpcClient("querier.scheduler-grpc-client.", UNUSED_BY_SCHEDULING),
    ),
  ),
];
