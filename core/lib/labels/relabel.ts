/** Prometheus relabelling: a sequence of rules that change, keep or drop a target's labels. */
// Prometheus defines hashmod in terms of MD5.
import { md5 } from "../bytes/digest.ts";
import { utf8 } from "../bytes/text.ts";
import { GoError } from "../go/go-error.ts";
import { toLower, toUpper } from "../go/letter-case.ts";
import { quote } from "../go/quote.ts";
import { compileRegex, type Regex } from "../regex/regex.ts";

/** A target's labels by name. No value is empty. */
export type TargetLabels = ReadonlyMap<string, string>;

const ACTIONS = [
  "replace",
  "keep",
  "drop",
  "keepequal",
  "dropequal",
  "hashmod",
  "labelmap",
  "labeldrop",
  "labelkeep",
  "lowercase",
  "uppercase",
] as const;
type Action = (typeof ACTIONS)[number];

/** A rule as written in the configuration, before defaults are applied. */
export interface RelabelConfig {
  readonly source_labels?: readonly string[];
  readonly separator?: string;
  readonly regex?: string;
  readonly modulus?: number;
  readonly target_label?: string;
  readonly replacement?: string;
  readonly action?: string;
}

export interface RelabelRule {
  readonly action: Action;
  readonly source: readonly string[];
  readonly separator: string;
  readonly regex: Regex;
  readonly modulus: bigint;
  readonly target: string;
  readonly replacement: string;
}

const LABEL_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/;
/** A label name that may contain capture group references. */
const LABEL_NAME_TEMPLATE = compileRegex("^(?:(?:[a-zA-Z_]|\\$(?:\\{\\w+\\}|\\w+))+\\w*)+$");

/** Throws GoError with Prometheus' messages. */
export function compileRelabel(config: RelabelConfig): RelabelRule {
  const action = (config.action ?? "replace").toLowerCase() as Action;
  if (!ACTIONS.includes(action)) {
    throw new GoError(`unknown relabel action ${quote(config.action ?? "")}`);
  }
  const regex = compileRegex(config.regex ?? "(.*)", { anchored: true });
  const { modulus = 0, target_label: target = "", replacement = "$1" } = config;
  const source = config.source_labels ?? [];
  for (const name of source) if (!LABEL_NAME.test(name)) throw invalidName(name);
  if (modulus === 0 && action === "hashmod") {
    throw new GoError("relabel configuration for hashmod requires non-zero modulus");
  }
  const targetActions = ["replace", "hashmod", "lowercase", "uppercase", "keepequal", "dropequal"];
  if (targetActions.includes(action) && target === "") {
    throw new GoError(`relabel configuration for ${action} action requires 'target_label' value`);
  }
  const invalidTarget = () =>
    new GoError(`${quote(target)} is invalid 'target_label' for ${action} action`);
  if (action === "replace" && !LABEL_NAME_TEMPLATE.test(target)) throw invalidTarget();
  const needsPlainTarget = action !== "replace" && targetActions.includes(action);
  if (needsPlainTarget && !LABEL_NAME.test(target)) throw invalidTarget();
  const changesCase = action === "lowercase" || action === "uppercase";
  if (changesCase && replacement !== "$1") {
    throw new GoError(`'replacement' can not be set for ${action} action`);
  }
  if (action === "labelmap" && !LABEL_NAME_TEMPLATE.test(replacement)) {
    throw new GoError(`${quote(replacement)} is invalid 'replacement' for labelmap action`);
  }
  const hasAny = (names: readonly (keyof RelabelConfig)[]) =>
    names.some((name) => config[name] !== undefined);
  if (
    (action === "keepequal" || action === "dropequal") &&
    hasAny(["regex", "modulus", "separator", "replacement"])
  ) {
    throw new GoError(
      `${action} action requires only 'source_labels' and \`target_label\`, and no other fields`,
    );
  }
  if (
    (action === "labeldrop" || action === "labelkeep") &&
    hasAny(["source_labels", "target_label", "modulus", "separator", "replacement"])
  ) {
    throw new GoError(`${action} action requires only 'regex', and no other fields`);
  }
  const separator = config.separator ?? ";";
  return { action, source, separator, regex, modulus: BigInt(modulus), target, replacement };
}

function invalidName(name: string): GoError {
  return new GoError(`${quote(name)} is not a valid label name`);
}

/**
 * Applies the rules in order. Returns the resulting labels, or undefined if a rule drops the
 * target.
 */
export function relabel(
  labels: TargetLabels,
  rules: readonly RelabelRule[],
): TargetLabels | undefined {
  const out = new Map(labels);
  return rules.every((rule) => apply(rule, out)) ? out : undefined;
}

/** Applies one rule in place. Returns false if it drops the target. */
function apply(rule: RelabelRule, labels: Map<string, string>): boolean {
  const { action, regex, target } = rule;
  const value = rule.source.map((name) => labels.get(name) ?? "").join(rule.separator);
  const set = (name: string, text: string) => {
    if (text === "") labels.delete(name);
    else labels.set(name, text);
  };
  switch (action) {
    case "keep":
      return regex.test(value);
    case "drop":
      return !regex.test(value);
    case "keepequal":
      return (labels.get(target) ?? "") === value;
    case "dropequal":
      return (labels.get(target) ?? "") !== value;
    case "replace": {
      const groups = regex.exec(value);
      if (groups === undefined) return true;
      const name = expand(target, regex, groups);
      if (LABEL_NAME.test(name)) set(name, expand(rule.replacement, regex, groups));
      return true;
    }
    case "lowercase":
      set(target, toLower(value));
      return true;
    case "uppercase":
      set(target, toUpper(value));
      return true;
    case "hashmod": {
      const hash = md5(utf8(value));
      // Like Prometheus, this uses the last eight bytes of the hash.
      const last = new DataView(hash.buffer, hash.byteOffset + 8, 8).getBigUint64(0);
      set(target, `${last % rule.modulus}`);
      return true;
    }
    case "labelmap":
      for (const [name, text] of [...labels]) {
        const groups = regex.exec(name);
        if (groups !== undefined) set(expand(rule.replacement, regex, groups), text);
      }
      return true;
    case "labeldrop":
      for (const name of [...labels.keys()]) if (regex.test(name)) labels.delete(name);
      return true;
    case "labelkeep":
      for (const name of [...labels.keys()]) if (!regex.test(name)) labels.delete(name);
      return true;
  }
}

/** Expands `$1`, `${1}`, `${name}` and `$$` like Go's Regexp.Expand. */
function expand(text: string, regex: Regex, groups: readonly (string | undefined)[]): string {
  if (!text.includes("$")) return text;
  return text.replace(/\$(?:\$|\{(\w+)\}|(\w+))/g, (_, braced?: string, bare?: string) => {
    const name = braced ?? bare;
    if (name === undefined) return "$";
    const group = /^\d+$/.test(name) ? Number(name) : regex.groupNames.lastIndexOf(name);
    return groups[group] ?? "";
  });
}
