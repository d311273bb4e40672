/**
 * Type-checks the settings of one of the agent's pipeline stages, such as `regex` or `json`,
 * against the stage's schema. Like promtail, it ignores unknown keys and reports all type errors at
 * once. The messages are promtail's, which is why they name Go types.
 */

import { toFreeFormScalar } from "../config/scalars.ts";
import type { YamlNode } from "../config/yaml.ts";
import { compareText } from "../lib/bytes/text.ts";
import { GoError } from "../lib/go/go-error.ts";
import { nearest } from "../lib/text/nearest.ts";
import { BadRequest } from "../model/errors.ts";

export type YamlValue = string | number | boolean | null | readonly YamlValue[] | YamlValueMap;
export interface YamlValueMap {
  readonly [key: string]: YamlValue;
}

export function toYamlValue(node: YamlNode): YamlValue {
  if (node.kind === "list") return node.items.map(toYamlValue);
  if (node.kind === "map") {
    return Object.fromEntries(node.entries.map(({ key, value }) => [key, toYamlValue(value)]));
  }
  return node.tag === "null" ? null : (toFreeFormScalar(node) as string | number | boolean);
}

export function isMap(value: YamlValue | undefined): value is YamlValueMap {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

interface SettingTypes {
  string: string;
  int: number;
  float64: number;
  bool: boolean;
  /** A map of strings, with null for a key without a value. */
  stringMap: ReadonlyMap<string, string | null>;
  any: YamlValue;
}

export type StageSchema = Readonly<Record<string, keyof SettingTypes>>;
export type Decoded<S extends StageSchema> = { readonly [K in keyof S]?: SettingTypes[S[K]] };

/** Returns the settings that are present. Throws GoError if any has the wrong type. */
export function decodeStage<const S extends StageSchema>(config: YamlValue, schema: S): Decoded<S> {
  if (config === null) return {};
  if (!isMap(config)) throw decodeError([`'' expected a map, got '${goTypeName(config)}'`]);
  const problems: string[] = [];
  const out: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(config)) {
    const name = Object.keys(schema).find(
      (candidate) => candidate.toLowerCase() === key.toLowerCase(),
    );
    if (name === undefined || value === null) continue;
    out[name] = decode(name, value, schema[name]!, problems);
  }
  if (problems.length > 0) throw decodeError(problems);
  return out as Decoded<S>;
}

/** Lists unknown keys for a warning; promtail does not treat them as errors. */
export function unknownSettings(config: YamlValue, schema: StageSchema): string[] {
  if (!isMap(config)) return [];
  const knownKeys = Object.keys(schema);
  return Object.keys(config)
    .filter((key) => !knownKeys.includes(key.toLowerCase()))
    .map((key) => {
      const suggestion = nearest(key, knownKeys);
      return suggestion === undefined
        ? `\`${key}\``
        : `\`${key}\`, did you mean \`${suggestion}\`?`;
    });
}

/** Decodes a stage whose whole configuration is a map of strings. */
export function decodeStringMap(config: YamlValue): ReadonlyMap<string, string | null> {
  if (config === null) return new Map();
  const problems: string[] = [];
  const stringMap = decode("", config, "stringMap", problems);
  if (problems.length > 0) throw decodeError(problems);
  return stringMap as ReadonlyMap<string, string | null>;
}

/** Decodes a stage whose whole configuration is a list of names. */
export function decodeNames(config: YamlValue): readonly string[] {
  if (config === null) return [];
  if (typeof config === "string") return [config];
  if (!Array.isArray(config)) {
    throw decodeError([`'': source data must be an array or slice, got ${goKindName(config)}`]);
  }
  const problems: string[] = [];
  const names = config.map((item: YamlValue, index) =>
    decode(`[${index}]`, item, "string", problems),
  );
  if (problems.length > 0) throw decodeError(problems);
  return names as string[];
}

function decode(
  name: string,
  value: YamlValue,
  kind: keyof SettingTypes,
  problems: string[],
): unknown {
  if (kind === "any") return value;
  if (kind === "stringMap") {
    if (!isMap(value)) {
      problems.push(`'${name}' expected a map, got '${goKindName(value)}'`);
      return new Map();
    }
    const entries = Object.entries(value).map(([key, item]) => [
      key,
      // Promtail's message has this placeholder instead of the key.
      item === null ? null : decode(`${name}[<interface {} Value>]`, item, "string", problems),
    ]);
    return new Map(entries as [string, string | null][]);
  }
  const actualType = typeof value;
  if (kind === "string" && actualType === "string") return value;
  if (kind === "bool" && actualType === "boolean") return value;
  if (kind === "float64" && actualType === "number") return value;
  if (kind === "int" && actualType === "number") return Math.trunc(value as number);
  const found = `got unconvertible type '${goTypeName(value)}', value: '${formatGoValue(value)}'`;
  problems.push(`'${name}' expected type '${kind}', ${found}`);
  return undefined;
}

function decodeError(problems: readonly string[]): GoError {
  const lines = [...problems].sort(compareText).map((problem) => `* ${problem}`);
  return new GoError(`${problems.length} error(s) decoding:\n\n${lines.join("\n")}`);
}

function goTypeName(value: YamlValue): string {
  if (Array.isArray(value)) return "[]interface {}";
  if (typeof value === "number") return Number.isInteger(value) ? "int" : "float64";
  if (typeof value === "boolean") return "bool";
  return typeof value === "string" ? "string" : "map[interface {}]interface {}";
}

function goKindName(value: YamlValue): string {
  return goTypeName(value)
    .replace("[]interface {}", "slice")
    .replace(/^map.*/, "map");
}

/** Formats a value like Go's %v: `map[regex:map[expression:(]]`. */
export function formatGoValue(value: YamlValue): string {
  if (value === null) return "<nil>";
  if (Array.isArray(value)) return `[${value.map(formatGoValue).join(" ")}]`;
  if (!isMap(value)) return String(value);
  const keys = Object.keys(value).sort(compareText);
  return `map[${keys.map((key) => `${key}:${formatGoValue(value[key]!)}`).join(" ")}]`;
}

/** Runs `parse`, and rewords its complaint about a setting as Promtail words it. */
export function rewordError<T>(parse: () => T, reword: (reason: string) => string): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof BadRequest ? new GoError(reword(error.message)) : error;
  }
}
