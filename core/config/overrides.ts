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
import { ignoredAndDeprecatedWarnings, listFirstNames } from "./ignored.ts";
import { buildKeyTree, KEYS, TREE } from "./keys.ts";
import type { Overrides } from "./override-values.ts";
import { unsupportedProblems } from "./unsupported.ts";
import { limitsProblems } from "./validate-limits.ts";
import type { Layer } from "./value.ts";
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
  const merged: Merged = { limits: new Map(), logsPushes: new Map(), logsPushesByDefault: false };
  const warnings: string[] = [];
  for (const { name, text } of files) {
    const parser = new OverridesParser(merged, warnings, isReadOnly);
    parser.parseFile(text);
    if (parser.problems.length === 0) continue;
    const list = parser.problems.map(({ line, text }) => `  line ${line}: ${text}`).join("\n");
    throw new ConfigError("values", `${name}: yaml: unmarshal errors:\n${list}`);
  }
  warnings.push(...ignoredKeyWarnings(merged.limits));
  const loggingTenants = [...merged.logsPushes].flatMap(([tenant, isOn]) => (isOn ? [tenant] : []));
  if (loggingTenants.length > 0 || merged.logsPushesByDefault) {
    const owners = loggingTenants.length === 0 ? "default" : listFirstNames(loggingTenants);
    warnings.push(`push logging (${owners}) has no effect: lokits does not log pushes`);
  }
  return { limits: merged.limits, warnings };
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
      tenantsByWarning.getOrInsert(warning, []).push(tenant);
    }
  }
  return Array.from(
    tenantsByWarning,
    ([warning, tenants]) => `overrides of ${listFirstNames(tenants)}: ${warning}`,
  );
}

interface Merged {
  readonly limits: Map<string, Layer>;
  /** Whether a tenant asks for its pushes to be logged, which only causes a warning. */
  readonly logsPushes: Map<string, boolean>;
  logsPushesByDefault: boolean;
}

class OverridesParser {
  readonly problems: Problem[] = [];
  readonly #merged: Merged;
  readonly #warnings: string[];
  readonly #isReadOnly: boolean;

  constructor(merged: Merged, warnings: string[], isReadOnly: boolean) {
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
          this.#merged.logsPushes.set(tenant, this.#parsePushLogOptions(item));
        }
      } else if (name === "default")
        this.#merged.logsPushesByDefault = this.#parsePushLogOptions(node);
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

  /** Validates push logging options, and returns whether they turn any logging on. */
  #parsePushLogOptions(node: YamlNode): boolean {
    const { layer, problems } = readBlock(node, PUSH_LOG_BLOCK);
    this.problems.push(...problems);
    return [...layer].some(([key, value]) => key.startsWith("log_") && value === true);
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
