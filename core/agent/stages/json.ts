/** `json`: values of an object, found by JMESPath. */
import { GoError } from "../../golang/go-error.ts";
import { escapeHtmlInJson } from "../../golang/json-text.ts";
import type { ExtractedValue } from "../entry.ts";
import { countDropped, type SimpleStage, type StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { compileSearch, type JsonObject } from "./jmespath.ts";
import { checkSource, textFrom } from "./source.ts";

export const JSON_SHAPE = {
  expressions: "texts",
  source: "string",
  drop_malformed: "bool",
} as const;

export function jsonStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const settings = decodeStage(config, JSON_SHAPE);
  const { expressions, source, drop_malformed: drops = false } = settings;
  if (expressions === undefined || expressions.size === 0) {
    throw new GoError("JMES expression is required");
  }
  checkSource(source);
  const searches = [...expressions].map(([name, expression]) => ({
    name,
    search: compileSearch(expression || name),
  }));
  return (entry) => {
    const text = textFrom(entry, source);
    if (text === undefined) return true;
    const object = objectIn(text);
    if (object === undefined) {
      if (drops) countDropped(deps, "json_error");
      return !drops;
    }
    for (const { name, search } of searches) entry.setExtracted(name, foundOf(search(object)));
    return true;
  };
}

/** undefined when the text is no JSON object. */
function objectIn(text: string): JsonObject | undefined {
  // Fast path: an exception costs as much as reading a long line.
  if (!/^[ \t\r\n]*[{n]/.test(text)) return undefined;
  try {
    const value = JSON.parse(text) as JsonObject | readonly unknown[] | null;
    if (value === null) return {};
    return Array.isArray(value) ? undefined : (value as JsonObject);
  } catch {
    return undefined;
  }
}

/** Numbers, texts and booleans stay what they are; lists and objects become JSON. */
function foundOf(value: unknown): ExtractedValue {
  switch (typeof value) {
    case "string":
      // Half of a surrogate pair is no character.
      return value.toWellFormed();
    case "number":
    case "boolean":
      return value;
    default:
      return value == null ? null : escapeHtmlInJson(JSON.stringify(value));
  }
}
