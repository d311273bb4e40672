/** `index_gateway`: index queries for queriers. */
import { type KeyDefinition, under } from "../key-definition.ts";
import { ring } from "./kvstore.ts";

export const INDEX_GATEWAY: readonly KeyDefinition[] = [
  ["mode", "string", "simple", "index-gateway.mode"],
  ...under("ring", ring("index-gateway.ring.")),
  ["ring.num_tokens", "int", "128", "", { added: true, hidden: true }],
  ["ring.replication_factor", "int", "3", "replication-factor"],
];
