/**
 * Reads `limits_config.otlp_config`: the rules by which the attributes of OpenTelemetry logs become
 * stream labels, become structured metadata or are dropped. The default rule comes before a
 * tenant's own rules.
 */
import type { Config } from "../../config/config.ts";
import { compileRegex } from "../../lib/regex/regex.ts";
import { BadRequest } from "../../model/errors.ts";
import type { OtlpAction, OtlpConfig, OtlpRule } from "../../model/limits.ts";

/** Throws BadRequest for an invalid regex. */
export function readOtlpConfig(config: Config): OtlpConfig {
  const keyPath = (key: string) => `limits_config.otlp_config.${key}`;
  const rules = (key: string) =>
    config.items(keyPath(key)).map((item) => parseRule(item, keyPath(key)));
  const tenantRules = rules("resource_attributes.attributes_config");
  return {
    resource: config.bool(keyPath("resource_attributes.ignore_defaults"))
      ? tenantRules
      : [defaultRule(config), ...tenantRules],
    scope: rules("scope_attributes"),
    log: rules("log_attributes"),
    severityTextAsLabel: config.bool(keyPath("severity_text_as_label")),
  };
}

function defaultRule(config: Config): OtlpRule {
  const key = "distributor.otlp_config.default_resource_attributes_as_index_labels";
  return { action: "index_label", attributes: config.list(key), regex: "" };
}

function parseRule(item: ReturnType<Config["items"]>[number], path: string): OtlpRule {
  const { action, attributes, regex } = item;
  const pattern = String(regex ?? "");
  try {
    // Compiling only validates the pattern.
    compileRegex(pattern, { anchored: true });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new BadRequest(`${path} has an invalid regex: ${reason}`, { cause: error });
  }
  return {
    action: action as OtlpAction,
    attributes: (attributes ?? []) as readonly string[],
    regex: pattern,
  };
}
