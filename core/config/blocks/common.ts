/**
 * Declares the settings of the `common` block. Users set storage, paths and the ring here once, and
 * the defaults of the individual components are derived from them.
 */

import { ignored, type KeyDefinition, setting, under, withFlagPrefix } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { congestionControl, hedging } from "./hedging.ts";
import { ring } from "./kvstore.ts";
import { OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { BOS } from "./s3-compatible.ts";

const flagged = withFlagPrefix("common.");

const UNSUPPORTED_PROVIDER = "use the service's S3 API, configured as s3";

export const COMMON: readonly KeyDefinition[] = [
  flagged("path_prefix", "string", {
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
    flag: "common.storage.filesystem.chunk-directory",
    description: "Directory that serves as the object store",
  }),
  flagged("storage.filesystem.rules_directory", "string", {
    description: "Directory of rule files, with one subdirectory per tenant",
  }),
  ...under("storage.hedging", hedging("common.storage.")),
  ignored("storage.cos", UNSUPPORTED_PROVIDER),
  setting("persist_tokens", "bool", {
    description:
      "Saves ring tokens in the data directory, so that a restarted member keeps its position",
  }),
  setting("replication_factor", "int", {
    default: "3",
    description: "Number of ingesters that receive each line",
  }),
  ...under("ring", ring("common.storage.ring.")),
  setting("instance_interface_names", "strings", {
    description: "Network interfaces searched for the address to advertise",
  }),
  setting("instance_addr", "string", {
    description:
      "Address advertised to other members; taken from the network interfaces unless set",
  }),
  flagged("compactor_address", "string", {
    description: "HTTP URL of the compactor, from which other roles fetch delete requests",
  }),
  flagged("compactor_grpc_address", "string", {
    description: "gRPC address of the compactor; preferred to `compactor_address`",
  }),
  ...under("storage.congestion_control", congestionControl("common.storage.congestion-control.")),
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
  flagged("scratch_path", "string", {
    ignored: "lokits needs no scratch directory",
    addedInLoki3: true,
  }),
];
