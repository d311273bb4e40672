/**
 * Declares the settings of the `common` block. Users set storage, paths and the ring here once, and
 * the defaults of the individual components are derived from them.
 */
import { ignored, type KeyDefinition, setting, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { ring } from "./kvstore.ts";
import { OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { BOS } from "./s3-compatible.ts";
import { NO_HEDGING } from "./shared-reasons.ts";

const UNSUPPORTED_PROVIDER = "use the service's S3 API, configured as s3";

export const COMMON: readonly KeyDefinition[] = [
  setting("path_prefix", "string", {
    default: "",
    flag: "common.path-prefix",
    description:
      "Data directory. The WAL, index cache and working directories default to paths below it",
  }),
  ...under("storage.s3", s3("common.storage.")),
  ...under("storage.gcs", gcs("common.storage.")),
  ...under("storage.azure", azure("common.storage.")),
  ignored("storage.alibabacloud", UNSUPPORTED_PROVIDER),
  ...under("storage.bos", BOS),
  ignored("storage.swift", UNSUPPORTED_PROVIDER),
  setting("storage.filesystem.chunks_directory", "string", {
    default: "",
    flag: "common.storage.filesystem.chunk-directory",
    description: "Directory that serves as the object store",
  }),
  setting("storage.filesystem.rules_directory", "string", {
    default: "",
    flag: "common.storage.filesystem.rules-directory",
    description: "Directory of rule files, with one subdirectory per tenant",
  }),
  setting("storage.hedging.at", "duration", {
    default: "0s",
    flag: "common.storage.hedge-requests-at",
    ignored: NO_HEDGING,
  }),
  setting("storage.hedging.up_to", "int", {
    default: "2",
    flag: "common.storage.hedge-requests-up-to",
    ignored: NO_HEDGING,
  }),
  setting("storage.hedging.max_per_second", "int", {
    default: "5",
    flag: "common.storage.hedge-max-per-second",
    ignored: NO_HEDGING,
  }),
  ignored("storage.cos", UNSUPPORTED_PROVIDER),
  setting("persist_tokens", "bool", {
    default: "false",
    description:
      "Saves ring tokens in the data directory, so that a restarted member keeps its position",
  }),
  setting("replication_factor", "int", {
    default: "3",
    description: "Number of ingesters that receive each line",
  }),
  ...under("ring", ring("common.storage.ring.")),
  setting("instance_interface_names", "strings", {
    default: [],
    description: "Network interfaces searched for the address to advertise",
  }),
  setting("instance_addr", "string", {
    default: "",
    description:
      "Address advertised to other members; taken from the network interfaces unless set",
  }),
  setting("compactor_address", "string", {
    default: "",
    flag: "common.compactor-address",
    description: "HTTP URL of the compactor, from which other roles fetch delete requests",
  }),
  setting("compactor_grpc_address", "string", {
    default: "",
    flag: "common.compactor-grpc-address",
    description: "gRPC address of the compactor; preferred to `compactor_address`",
  }),
  setting("storage.congestion_control.enabled", "bool", {
    default: "false",
    flag: "common.storage.congestion-control.enabled",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.controller.strategy", "string", {
    default: "",
    flag: "common.storage.congestion-control.strategy",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.controller.aimd.start", "int", {
    default: "2000",
    flag: "common.storage.congestion-control.strategy.aimd.start",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.controller.aimd.upper_bound", "int", {
    default: "10000",
    flag: "common.storage.congestion-control.strategy.aimd.upper-bound",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.controller.aimd.backoff_factor", "float", {
    default: "0.5",
    flag: "common.storage.congestion-control.strategy.aimd.backoff-factor",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.retry.strategy", "string", {
    default: "",
    flag: "common.storage.congestion-control.retry.strategy",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.retry.limit", "int", {
    default: "2",
    flag: "common.storage.congestion-control.retry.strategy.limited.limit",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.hedging.config.at", "duration", {
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.hedging.config.up_to", "int", {
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.hedging.config.max_per_second", "int", {
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  setting("storage.congestion_control.hedging.strategy", "string", {
    default: "",
    flag: "common.storage.congestion-control.hedge.strategy",
    ignored: NO_HEDGING,
    addedInLoki3: true,
  }),
  ...under("storage.object_store", OBJECT_STORE),
  setting("ring.num_tokens", "int", {
    default: "128",
    flag: "common.storage.ring.num-tokens",
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
    addedInLoki3: true,
  }),
  setting("ring.replication_factor", "int", {
    default: "3",
    flag: "common.storage.ring.replication-factor",
    description:
      "Number of ring members responsible for each key; for ingesters, the copies of each line",
    addedInLoki3: true,
  }),
  setting("scratch_path", "string", {
    default: "",
    flag: "common.scratch-path",
    ignored: "lokits needs no scratch directory",
    addedInLoki3: true,
  }),
];
