/** Validates the ruler's configuration at start, so that errors appear before the first alert. */

import type { Config } from "../../../core/config/config.ts";
import { ConfigError } from "../../../core/config/config-error.ts";
import { rolesOf, splitTargets } from "../../../core/config/targets.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import { ruleStorageOpener } from "./rule-storage.ts";

const RECEIVER_KEYS = ["alertmanager_url", "webhook_url", "remote_write.enabled"];
const OTHER_VALIDATED_KEYS = [
  "external_labels",
  "alert_relabel_configs",
  "evaluation_interval",
  "poll_interval",
  "evaluation.mode",
];

/**
 * Returns warnings about the ruler's configuration, or throws ConfigError. With `isVerifying`
 * (`-verify-config`), it also throws in cases where the server would start but evaluate no rules.
 */
export async function checkRuler(config: Config, { isVerifying = false } = {}): Promise<string[]> {
  const setsAny = (keys: readonly string[]) =>
    keys.some((key) => !config.isDefault(`ruler.${key}`));
  if (ruleStorageOpener(config) === undefined) {
    if (!setsAny(RECEIVER_KEYS)) return [];
    const text =
      "the ruler is not started: ruler.storage has neither a local directory nor an s3, gcs or azure bucket";
    if (isVerifying && includesRuler(config)) throw new ConfigError("values", text);
    return [text];
  }
  // Import the ruler's code only if there is a setting to validate.
  if (!setsAny([...RECEIVER_KEYS, ...OTHER_VALIDATED_KEYS])) return [];
  const { rulerSettings, readTenantSettings } = await import("../../../core/ruler/settings.ts");
  try {
    rulerSettings(config);
    const { writeTargets } = readTenantSettings(config);
    if (
      config.text("ruler.evaluation.mode") === "remote" &&
      config.text("ruler.evaluation.query_frontend.address") === ""
    ) {
      throw new BadRequest(
        "ruler.evaluation.mode is remote, and ruler.evaluation.query_frontend.address is not set",
      );
    }
    const { keysWithoutEffect } = await import("../../../core/ruler/send/remote-write-keys.ts");
    for (const { name, endpoint } of writeTargets) {
      const key = keysWithoutEffect(endpoint.http).find(
        (key) => key.endsWith("min_version") && endpoint.http[key] === "TLS13",
      );
      if (key === undefined) continue;
      const text = `ruler.remote_write.clients.${name}.${key} TLS13 is not supported: enforce it on the server`;
      throw new ConfigError("values", text);
    }
    return writeTargets.flatMap(({ name, endpoint }) =>
      keysWithoutEffect(endpoint.http).map(
        (key) => `ruler.remote_write.clients.${name}.${key} has no effect`,
      ),
    );
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    const text = `invalid ruler config: ${error.message}`;
    throw new ConfigError("values", text);
  }
}

function includesRuler(config: Config): boolean {
  const targets = splitTargets(config.text("target"));
  return rolesOf(targets, { legacy: config.bool("legacy_read_target") }).includes("ruler");
}
