/**
 * Reads the log level from a level field of a JSON or logfmt line. Used by both the server and the
 * log file reader.
 */
import { LEVEL_NAMES } from "../../model/levels.ts";
import type { Limits } from "../../model/limits.ts";
import {
  findValue,
  firstNonEmpty,
  isJson,
  parseJsonObjects,
  scanLogfmtPairs,
} from "./line-fields.ts";

/** The names of level fields, and the depth to which JSON is searched for them. */
export type LevelFieldSettings = Pick<Limits, "logLevelFields" | "logLevelFromJsonMaxDepth">;

/** Returns the level in the line's level field, or `fallback` if it is missing or unknown. */
export function fieldLevel(
  line: string,
  settings: LevelFieldSettings,
  fallback: string,
  levelsBySpelling = LEVEL_NAMES,
): string {
  // Fast path: skip parsing if a regex scan shows that the result can only be the fallback.
  if (!mayHaveOtherLevel(line, fallback, settings.logLevelFields, levelsBySpelling))
    return fallback;
  const fieldValue = isJson(line)
    ? levelInJson(line, settings)
    : levelInLogfmt(line, settings.logLevelFields);
  return levelsBySpelling.get(fieldValue?.toLowerCase() ?? "") ?? fallback;
}

/**
 * For each list of field names, a cached regex that captures their values. It is null if a name has
 * special characters, which a line might escape.
 */
const valueRegexCache = new WeakMap<readonly string[], RegExp | null>();

function mayHaveOtherLevel(
  line: string,
  level: string,
  fields: readonly string[],
  levelsBySpelling: typeof LEVEL_NAMES,
): boolean {
  let valueRegex = valueRegexCache.get(fields);
  if (valueRegex === undefined) {
    const arePlain = fields.every((name) => /^[\w.@-]+$/.test(name));
    // Matching only the last three characters of the names is faster and misses none.
    const suffixes = [...new Set(fields.map((name) => name.slice(-3)))].join("|");
    valueRegex = arePlain
      ? new RegExp(String.raw`(?:${suffixes})(?:"\s*:\s*"|="?)(\w*)`, "g")
      : null;
    valueRegexCache.set(fields, valueRegex);
  }
  // A `\u` escape could hide a name or value from the regex, so such a line must be parsed.
  if (valueRegex === null || line.includes("\\u")) return true;
  valueRegex.lastIndex = 0;
  for (let found = valueRegex.exec(line); found !== null; found = valueRegex.exec(line)) {
    if ((levelsBySpelling.get(found[1]!.toLowerCase()) ?? level) !== level) return true;
    // Resume inside the match, since the captured value may itself be the name of a level field.
    valueRegex.lastIndex = found.index + 1;
  }
  return false;
}

function levelInJson(line: string, settings: LevelFieldSettings): string | undefined {
  const { logLevelFields: fields, logLevelFromJsonMaxDepth: depth } = settings;
  let objects = parseJsonObjects(line, depth);
  const repeats = (name: string) => line.includes(`"${name}"`, line.indexOf(`"${name}"`) + 1);
  // Parse again if a level field may occur twice. A `\u` escape could disguise a repeated name.
  if (objects.length > 0 && (line.includes("\\u") || fields.some(repeats)))
    objects = parseJsonObjects(withoutRepeatedKeys(line), depth);
  return firstNonEmpty(fields, (name) => {
    const value = findValue(objects, name);
    return typeof value === "string" ? value : "";
  });
}

/**
 * Replaces duplicate keys in valid JSON with "", so that the first value wins as in LogQL's `|
 * json`. `JSON.parse` would keep the last.
 */
function withoutRepeatedKeys(json: string): string {
  const keysByDepth: Set<string>[] = [];
  // The regex matches a brace or a string. A string followed by a colon is a key.
  return json.replace(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]/g, (token, text: string, colon?: string) => {
    if (token === "{") keysByDepth.push(new Set());
    if (token === "}") keysByDepth.pop();
    if (colon === undefined) return token;
    const keys = keysByDepth.at(-1)!;
    const key: string = JSON.parse(text);
    if (keys.has(key)) return '"":';
    keys.add(key);
    return token;
  });
}

/**
 * Returns the level field's value. If the line has several, the one listed first in `fields` wins.
 */
function levelInLogfmt(line: string, fields: readonly string[]): string | undefined {
  let level: string | undefined;
  let bestRank = fields.length;
  for (const [name, value] of scanLogfmtPairs(line)) {
    const rank = fields.indexOf(name);
    if (rank === 0) return value;
    if (rank < 0 || rank >= bestRank) continue;
    bestRank = rank;
    level = value;
  }
  return level;
}
