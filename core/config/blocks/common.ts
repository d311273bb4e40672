/** `common`: settings from which the defaults of many other blocks are derived. */
import { ignored, type KeyDefinition, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { ring } from "./kvstore.ts";
import { OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { BOS } from "./s3-compatible.ts";

const NO_CLIENT = "use the service's S3 API, configured as s3";

export const COMMON: readonly KeyDefinition[] = [
  ["path_prefix", "string", "", "common.path-prefix"],
  ...under("storage.s3", s3("common.storage.")),
  ...under("storage.gcs", gcs("common.storage.")),
  ...under("storage.azure", azure("common.storage.")),
  ignored("storage.alibabacloud", NO_CLIENT),
  ...under("storage.bos", BOS),
  ignored("storage.swift", NO_CLIENT),
  [
    "storage.filesystem.chunks_directory",
    "string",
    "",
    "common.storage.filesystem.chunk-directory",
  ],
  ["storage.filesystem.rules_directory", "string", "", "common.storage.filesystem.rules-directory"],
  ["storage.hedging.at", "duration", "0s", "common.storage.hedge-requests-at"],
  ["storage.hedging.up_to", "int", "2", "common.storage.hedge-requests-up-to"],
  ["storage.hedging.max_per_second", "int", "5", "common.storage.hedge-max-per-second"],
  ignored("storage.cos", NO_CLIENT),
  ["persist_tokens", "bool", "false", ""],
  ["replication_factor", "int", "3", ""],
  ...under("ring", ring("common.storage.ring.")),
  ["instance_interface_names", "strings", [], ""],
  ["instance_addr", "string", "", ""],
  ["compactor_address", "string", "", "common.compactor-address"],
  ["compactor_grpc_address", "string", "", "common.compactor-grpc-address"],
  [
    "storage.congestion_control.enabled",
    "bool",
    "false",
    "common.storage.congestion-control.enabled",
    { added: true },
  ],
  [
    "storage.congestion_control.controller.strategy",
    "string",
    "",
    "common.storage.congestion-control.strategy",
    { added: true },
  ],
  [
    "storage.congestion_control.controller.aimd.start",
    "int",
    "2000",
    "common.storage.congestion-control.strategy.aimd.start",
    { added: true },
  ],
  [
    "storage.congestion_control.controller.aimd.upper_bound",
    "int",
    "10000",
    "common.storage.congestion-control.strategy.aimd.upper-bound",
    { added: true },
  ],
  [
    "storage.congestion_control.controller.aimd.backoff_factor",
    "float",
    "0.5",
    "common.storage.congestion-control.strategy.aimd.backoff-factor",
    { added: true },
  ],
  [
    "storage.congestion_control.retry.strategy",
    "string",
    "",
    "common.storage.congestion-control.retry.strategy",
    { added: true },
  ],
  [
    "storage.congestion_control.retry.limit",
    "int",
    "2",
    "common.storage.congestion-control.retry.strategy.limited.limit",
    { added: true },
  ],
  ["storage.congestion_control.hedging.config.at", "duration", undefined, "", { added: true }],
  ["storage.congestion_control.hedging.config.up_to", "int", undefined, "", { added: true }],
  [
    "storage.congestion_control.hedging.config.max_per_second",
    "int",
    undefined,
    "",
    { added: true },
  ],
  [
    "storage.congestion_control.hedging.strategy",
    "string",
    "",
    "common.storage.congestion-control.hedge.strategy",
    { added: true },
  ],
  ...under("storage.object_store", OBJECT_STORE),
  ["ring.num_tokens", "int", "128", "common.storage.ring.num-tokens", { added: true }],
  [
    "ring.replication_factor",
    "int",
    "3",
    "common.storage.ring.replication-factor",
    { added: true },
  ],
  ["scratch_path", "string", "", "common.scratch-path", { added: true }],
];
