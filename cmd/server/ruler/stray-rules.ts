/** Finds the rules of a server that are not where its configuration has them now. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { hasRules } from "../../../core/server/roles/ruler.ts";
import { MARKER_FILE } from "../directory-marker.ts";
import { isInMemory, ruleStorageOpener } from "./rule-storage.ts";

const LIST_TIMEOUT_MS = 5000;

/** Throws if there are such rules and they cannot be moved, so that the start fails. */
export async function collectStrayRules(
  config: Config,
  objects: ObjectStore,
  telemetry: { readonly logger: Logger; readonly meter: Meter },
): Promise<void> {
  if (isInMemory(config)) return;
  const open = ruleStorageOpener(config)!;
  const folder = open.isShared ? findDefaultRuleFolder(config) : undefined;
  if (folder !== undefined) {
    const { moveRuleFolder } = await import("./move-rules.ts");
    await moveRuleFolder(folder, await open(telemetry), telemetry.logger);
  }
  // As in Loki, the rules of `common.storage` are not below `object_prefix`.
  const readsStore =
    open.isInStore || (open.isShared && !/[^/]/.test(config.text("storage_config.object_prefix")));
  if (readsStore || !config.hasDefaultRuleStorage || config.hasForeignBucket) return;
  // A server must start during an outage. The next start looks again.
  if (!(await hasRules({ objects }, AbortSignal.timeout(LIST_TIMEOUT_MS)).catch(() => false)))
    return;
  const { moveStoredRules } = await import("./move-rules.ts");
  await moveStoredRules(objects, await open(telemetry), telemetry.logger);
}

/** Returns the folder in which a default server has kept its rules, if any are there. */
export function findDefaultRuleFolder(config: Config): string | undefined {
  const dataDir = config.text("common.path_prefix");
  if (!config.isDefaultServer && !existsSync(join(dataDir, MARKER_FILE))) return undefined;
  const folder = join(dataDir, "rules");
  if (!existsSync(folder)) return undefined;
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries.some((entry) => !entry.isDirectory()) ? folder : undefined;
}
