/**
 * Declares the settings of the index gateway, which reads the stored index on behalf of queriers.
 */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { ring } from "./kvstore.ts";

export const INDEX_GATEWAY: readonly KeyDefinition[] = [
  setting("mode", "string", {
    default: "simple",
    flag: "index-gateway.mode",
    description:
      "`simple`: every gateway serves every tenant. `ring`: tenants are divided among gateways",
  }),
  ...under("ring", ring("index-gateway.ring.")),
  setting("ring.num_tokens", "int", {
    default: "128",
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
    addedInLoki3: true,
    undocumented: true,
  }),
  setting("ring.replication_factor", "int", {
    default: "3",
    flag: "replication-factor",
    description:
      "Number of ring members responsible for each key; for ingesters, the copies of each line",
  }),
];
