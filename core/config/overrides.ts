/**
 * Parses `runtime_config.file`: per-tenant limits and push logging options. The file is reloaded at
 * run time, so the parser keeps no state.
 */
import { quote } from "../lib/go/quote.ts";
import { assert } from "../model/errors.ts";
import type { SourcePosition } from "../model/source-position.ts";
import { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { type Problem, readBlock, toFreeFormValue } from "./file.ts";
import { ignoredAndDeprecatedWarnings } from "./ignored.ts";
import { buildKeyTree, KEYS, TREE } from "./keys.ts";
import {
  DEFAULT_PUSH_LOG_OPTIONS,
  type Overrides,
  type PushLogOptions,
} from "./override-values.ts";
import { unsupportedProblems } from "./unsupported.ts";
import { limitsProblems } from "./validate-limits.ts";
import type { Item, Layer } from "./value.ts";
import { findDuplicateKeys, readYaml, type YamlNode } from "./yaml.ts";

const LIMITS_BLOCK = TREE.children.get("limits_config");

/** Each definition is `[key, type, default, flag]`. These keys have no flags. */
const PUSH_LOG_BLOCK = buildKeyTree([
  ["log_stream_creation", "bool", "false", ""],
  ["log_push_request", "bool", "false", ""],
  ["log_push_request_streams", "bool", "false", ""],
  ["limited_log_push_errors", "bool", "true", ""],
]);

/** Keys of `limits_config` that cannot be overridden per tenant. */
const GLOBAL_ONLY_KEYS: ReadonlyMap<string, string> = new Map([
  ["limits_config.ingestion_rate_strategy", "one strategy applies to all tenants"],
  ["limits_config.per_tenant_override_config", "an overrides file cannot name another one"],
  ["limits_config.per_tenant_override_period", "the file of overrides is read for all tenants"],
]);

/**
 * Parses and merges override files; for each key, the last file wins. Throws a ConfigError with all
 * problems of the first invalid file.
 */
export function readOverrides(
  files: readonly { name: string; text: string }[],
  { isReadOnly = false } = {},
): Overrides {
  const merged = {
    limits: new Map<string, Layer>(),
    pushLogging: new Map<string, PushLogOptions>(),
  };
  const warnings: string[] = [];
  let defaultPushLogging = DEFAULT_PUSH_LOG_OPTIONS;
  for (const { name, text } of files) {
    const parser = new OverridesParser(merged, warnings, isReadOnly);
    parser.parseFile(text);
    defaultPushLogging = parser.defaultPushLogging ?? defaultPushLogging;
    if (parser.problems.length === 0) continue;
    const problems = parser.problems.map(({ line, column, text }) => {
      return { line, column, text: `line ${line}: ${text}` };
    });
    const list = problems.map(({ text }) => `  ${text}`).join("\n");
    throw new ConfigError("values", `${name}: yaml: unmarshal errors:\n${list}`, problems);
  }
  warnings.push(...ignoredKeyWarnings(merged.limits));
  const loggingTenants = [...merged.pushLogging].filter(([, item]) => enablesLogging(item));
  if (loggingTenants.length > 0 || enablesLogging(defaultPushLogging)) {
    const owners =
      loggingTenants.length === 0
        ? "default"
        : formatTenants(loggingTenants.map(([tenant]) => tenant));
    warnings.push(`push logging (${owners}) has no effect: lokits does not log pushes`);
  }
  return { ...merged, defaultPushLogging, warnings };
}

/**
 * Warns about ignored keys. Tenants with the same warning share one message, because there may be
 * thousands of tenants.
 */
function ignoredKeyWarnings(limits: ReadonlyMap<string, Layer>): string[] {
  const tenantsByWarning = new Map<string, string[]>();
  for (const [tenant, layer] of limits) {
    const keys = Array.from(layer.keys(), (path) => KEYS.get(path)!);
    for (const warning of ignoredAndDeprecatedWarnings([layer], keys)) {
      if (!tenantsByWarning.has(warning)) tenantsByWarning.set(warning, []);
      tenantsByWarning.get(warning)!.push(tenant);
    }
  }
  return Array.from(
    tenantsByWarning,
    ([warning, tenants]) => `overrides of ${formatTenants(tenants)}: ${warning}`,
  );
}

const MAX_NAMES = 5;

function formatTenants(tenants: readonly string[]): string {
  const omittedCount = tenants.length - MAX_NAMES;
  return (
    tenants.slice(0, MAX_NAMES).join(", ") + (omittedCount > 0 ? ` and ${omittedCount} more` : "")
  );
}

function enablesLogging(item: PushLogOptions): boolean {
  return item.logStreamCreation || item.logPushRequest || item.logPushRequestStreams;
}

class OverridesParser {
  readonly problems: Problem[] = [];
  defaultPushLogging: PushLogOptions | undefined;
  readonly #merged: { limits: Map<string, Layer>; pushLogging: Map<string, PushLogOptions> };
  readonly #warnings: string[];
  readonly #isReadOnly: boolean;

  constructor(
    merged: { limits: Map<string, Layer>; pushLogging: Map<string, PushLogOptions> },
    warnings: string[],
    isReadOnly: boolean,
  ) {
    this.#isReadOnly = isReadOnly;
    this.#merged = merged;
    this.#warnings = warnings;
  }

  parseFile(text: string): void {
    const { root, problems } = readYaml(text);
    this.problems.push(...problems);
    if (root === undefined) return;
    for (const [name, node] of this.#entries(root)) {
      if (name === "overrides") this.#parseOverrides(node);
      else if (name === "configs") {
        for (const [tenant, item] of this.#entries(node)) {
          this.#merged.pushLogging.set(tenant, this.#parsePushLogOptions(item));
        }
      } else if (name === "default") this.defaultPushLogging = this.#parsePushLogOptions(node);
      // This block migrates a ring between stores. It is accepted and ignored.
      else if (name === "multi_kv_config") {
        toFreeFormValue(node);
        this.#warnings.push("multi_kv_config has no effect: a ring has only one key-value store");
      } else this.#addProblem(node, `field ${name} not found in type runtime.Config`);
    }
  }

  #parseOverrides(node: YamlNode): void {
    assert(LIMITS_BLOCK?.kind === "block", "limits_config is no block");
    for (const [tenant, item] of this.#entries(node)) {
      if (item.kind === "scalar" && item.tag === "null") {
        this.#warnings.push(`the overrides of tenant ${tenant} are empty and skipped`);
        continue;
      }
      const { layer, problems } = readBlock(item, LIMITS_BLOCK);
      this.problems.push(...problems);
      const config = new Config([layer]);
      const keys = Array.from(layer.keys(), (path) => KEYS.get(path)!);
      const refusals = unsupportedProblems(config, { keys, isReadOnly: this.#isReadOnly });
      for (const problem of [...limitsProblems(config), ...refusals]) {
        this.#addProblem(item, `invalid override for tenant ${tenant}: ${problem}`);
      }
      const earlierOverrides = this.#merged.limits.get(tenant) ?? [];
      this.#merged.limits.set(tenant, new Map([...earlierOverrides, ...layer]));
      for (const path of layer.keys()) this.#warnIfGlobalOnly(tenant, path);
    }
  }

  #warnIfGlobalOnly(tenant: string, path: string): void {
    const reason = GLOBAL_ONLY_KEYS.get(path);
    if (reason !== undefined) {
      this.#warnings.push(`${path} of tenant ${tenant} has no effect: ${reason}`);
    }
  }

  #parsePushLogOptions(node: YamlNode): PushLogOptions {
    const { layer, problems } = readBlock(node, PUSH_LOG_BLOCK);
    this.problems.push(...problems);
    const item: Item = Object.fromEntries(layer);
    return {
      logStreamCreation: item["log_stream_creation"] === true,
      logPushRequest: item["log_push_request"] === true,
      logPushRequestStreams: item["log_push_request_streams"] === true,
      limitedLogPushErrors: item["limited_log_push_errors"] !== false,
    };
  }

  /**
   * Returns the entries of a map node. A null node has no entries, and any other node is reported
   * as an error.
   */
  #entries(node: YamlNode): [string, YamlNode][] {
    if (node.kind === "map") {
      for (const { key, position } of findDuplicateKeys(node)) {
        this.#addProblem(position, `key ${quote(key)} already set in map`);
      }
      return node.entries.map(({ key, value }) => [key, value]);
    }
    if (node.kind !== "scalar" || node.tag !== "null")
      this.#addProblem(node, "want a block of keys");
    return [];
  }

  #addProblem({ line, column }: SourcePosition, text: string): void {
    this.problems.push({ line, column, text });
  }
}
