/**
 * Declares the settings of Loki's table manager. lokits has none, and accepts them only so that
 * existing files load. Changing one logs a warning.
 */
import { ignored, type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("table-manager.");

const NO_TABLE_MANAGER = "TSDB tables need no manager; see compactor and retention";

export const TABLE_MANAGER: readonly KeyDefinition[] = [
  setting("throughput_updates_disabled", "bool", {
    flag: "table-manager.throughput-update-disabled",
    ignored: NO_TABLE_MANAGER,
  }),
  flagged("retention_deletes_enabled", "bool", {
    ignored: NO_TABLE_MANAGER,
  }),
  flagged("retention_period", "span", {
    default: "0s",
    ignored: NO_TABLE_MANAGER,
  }),
  flagged("poll_interval", "duration", {
    default: "2m",
    ignored: NO_TABLE_MANAGER,
  }),
  setting("creation_grace_period", "duration", {
    default: "10m",
    flag: "table-manager.periodic-table.grace-period",
    ignored: NO_TABLE_MANAGER,
  }),
  ignored("index_tables_provisioning", "TSDB tables need no provisioning"),
  ignored("chunk_tables_provisioning", "TSDB tables need no provisioning"),
];
