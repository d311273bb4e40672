/**
 * Where attributes of OpenTelemetry go: into labels, into structured metadata, or nowhere
 * (`limits_config.otlp_config`).
 */

import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import type { OtlpAction, OtlpConfig, OtlpRule } from "../../model/limits.ts";

export interface OtlpRules {
  readonly resource: AttributeRules;
  readonly scope: AttributeRules;
  readonly log: AttributeRules;
  readonly severityTextAsLabel: boolean;
}

/** The rules of a tenant, made once for each configuration. */
export function otlpRulesOf(config: OtlpConfig): OtlpRules {
  let rules = RULES.get(config);
  if (rules === undefined) {
    rules = {
      resource: new AttributeRules(config.resource),
      scope: new AttributeRules(config.scope),
      log: new AttributeRules(config.log),
      severityTextAsLabel: config.severityTextAsLabel,
    };
    RULES.set(config, rules);
  }
  return rules;
}

/** Limits are objects that stay until they are reloaded. */
const RULES = new WeakMap<OtlpConfig, OtlpRules>();

export class AttributeRules {
  readonly #rules: readonly Rule[];
  /** What was decided of names that came. */
  readonly #known = new Map<string, OtlpAction>();

  constructor(rules: readonly OtlpRule[]) {
    this.#rules = rules.map(({ action, attributes, regex }) => ({
      action,
      names: new Set(attributes),
      regex: regex === "" ? undefined : compileRegex(regex, { anchored: true }),
    }));
  }

  /** What the first rule says that fits an attribute, by its name or its pattern. */
  of(name: string): OtlpAction {
    if (this.#rules.length === 0) return "structured_metadata";
    const known = this.#known.get(name);
    if (known !== undefined) return known;
    const rule = this.#rules.find(({ names, regex }) => names.has(name) || regex?.test(name));
    const action = rule?.action ?? "structured_metadata";
    if (this.#known.size < KNOWN_MAX && name.length <= NAME_MAX) this.#known.set(name, action);
    return action;
  }
}

interface Rule {
  readonly action: OtlpAction;
  readonly names: ReadonlySet<string>;
  readonly regex: Regex | undefined;
}

/** Names that are remembered, and characters of one. */
const KNOWN_MAX = 4096;
const NAME_MAX = 256;
