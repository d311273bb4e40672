/** `table_manager`: accepted but ignored, since TSDB tables need no manager. */
import { ignored, type KeyDefinition, setting } from "../key-definition.ts";

const NO_TABLE_MANAGER = "tables of tsdb need no manager; see compactor and retention";

export const TABLE_MANAGER: readonly KeyDefinition[] = [
  setting(
    "throughput_updates_disabled",
    "bool",
    "false",
    "table-manager.throughput-update-disabled",
    { ignored: NO_TABLE_MANAGER },
  ),
  setting("retention_deletes_enabled", "bool", "false", "table-manager.retention-deletes-enabled", {
    ignored: NO_TABLE_MANAGER,
  }),
  setting("retention_period", "span", "0s", "table-manager.retention-period", {
    ignored: NO_TABLE_MANAGER,
  }),
  setting("poll_interval", "duration", "2m", "table-manager.poll-interval", {
    ignored: NO_TABLE_MANAGER,
  }),
  setting("creation_grace_period", "duration", "10m", "table-manager.periodic-table.grace-period", {
    ignored: NO_TABLE_MANAGER,
  }),
  ignored("index_tables_provisioning", "tables of tsdb need no provisioning"),
  ignored("chunk_tables_provisioning", "tables of tsdb need no provisioning"),
];
