/**
 * Applies `limits_config.otlp_config`, which decides whether an OpenTelemetry attribute becomes a
 * label, becomes structured metadata, or is dropped.
 */

import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import type { OtlpAction, OtlpConfig, OtlpRule } from "../../model/limits.ts";

export interface OtlpRules {
  readonly resource: AttributeRules;
  readonly scope: AttributeRules;
  readonly log: AttributeRules;
  readonly severityTextAsLabel: boolean;
}

/** Compiles a tenant's rules, or returns the cached result for the same configuration. */
export function compileOtlpRules(config: OtlpConfig): OtlpRules {
  let rules = COMPILED_RULES.get(config);
  if (rules === undefined) {
    rules = {
      resource: new AttributeRules(config.resource),
      scope: new AttributeRules(config.scope),
      log: new AttributeRules(config.log),
      severityTextAsLabel: config.severityTextAsLabel,
    };
    COMPILED_RULES.set(config, rules);
  }
  return rules;
}

/** Keyed by the configuration object, which is replaced only when the limits are reloaded. */
const COMPILED_RULES = new WeakMap<OtlpConfig, OtlpRules>();

export class AttributeRules {
  readonly #rules: readonly Rule[];
  readonly #cache = new Map<string, OtlpAction>();

  constructor(rules: readonly OtlpRule[]) {
    this.#rules = rules.map(({ action, attributes, regex }) => ({
      action,
      names: new Set(attributes),
      regex: regex === "" ? undefined : compileRegex(regex, { anchored: true }),
    }));
  }

  /**
   * Returns the action of the first rule that matches by name or regex. If none matches, the
   * attribute becomes structured metadata.
   */
  actionFor(name: string): OtlpAction {
    if (this.#rules.length === 0) return "structured_metadata";
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    const rule = this.#rules.find(({ names, regex }) => names.has(name) || regex?.test(name));
    const action = rule?.action ?? "structured_metadata";
    if (this.#cache.size < MAX_CACHED_NAMES && name.length <= MAX_CACHED_NAME_LENGTH)
      this.#cache.set(name, action);
    return action;
  }
}

interface Rule {
  readonly action: OtlpAction;
  readonly names: ReadonlySet<string>;
  readonly regex: Regex | undefined;
}

/** Limits on the number and length of cached names. */
const MAX_CACHED_NAMES = 4096;
const MAX_CACHED_NAME_LENGTH = 256;
