/** The level that the fields of a JSON or logfmt line name. The server and the file reader share it. */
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
export type LevelNames = Pick<Limits, "logLevelFields" | "logLevelFromJsonMaxDepth">;

/** `fallback` is the result where no field holds one of `values`. */
export function fieldLevel(
  line: string,
  names: LevelNames,
  fallback: string,
  values = LEVEL_NAMES,
): string {
  // Fast path: skip parsing if nothing that looks like a level field differs from the fallback.
  if (!mayHaveOtherLevel(line, fallback, names.logLevelFields, values)) return fallback;
  const named = isJson(line) ? levelInJson(line, names) : levelInLogfmt(line, names.logLevelFields);
  return values.get(named?.toLowerCase() ?? "") ?? fallback;
}

/**
 * Caches a regex for the values of each list of fields; null if a name could be escaped in a line.
 */
const finders = new WeakMap<readonly string[], RegExp | null>();

function mayHaveOtherLevel(
  line: string,
  level: string,
  fields: readonly string[],
  values: typeof LEVEL_NAMES,
): boolean {
  let finder = finders.get(fields);
  if (finder === undefined) {
    const arePlain = fields.every((name) => /^[\w.@-]+$/.test(name));
    // Matching only the last three characters of the names is faster and misses none.
    const suffixes = [...new Set(fields.map((name) => name.slice(-3)))].join("|");
    finder = arePlain ? new RegExp(String.raw`(?:${suffixes})(?:"\s*:\s*"|="?)(\w*)`, "g") : null;
    finders.set(fields, finder);
  }
  if (finder === null || line.includes("\\u")) return true;
  finder.lastIndex = 0;
  for (let found = finder.exec(line); found !== null; found = finder.exec(line)) {
    if ((values.get(found[1]!.toLowerCase()) ?? level) !== level) return true;
    finder.lastIndex = found.index + 1;
  }
  return false;
}

function levelInJson(line: string, names: LevelNames): string | undefined {
  const { logLevelFields: fields, logLevelFromJsonMaxDepth: depth } = names;
  let objects = parseJsonObjects(line, depth);
  const repeats = (name: string) => line.includes(`"${name}"`, line.indexOf(`"${name}"`) + 1);
  if (objects.length > 0 && (line.includes("\\u") || fields.some(repeats)))
    objects = parseJsonObjects(withoutRepeatedKeys(line), depth);
  return firstNonEmpty(fields, (name) => {
    const value = findValue(objects, name);
    return typeof value === "string" ? value : "";
  });
}

/** Blanks the repeated keys of valid JSON: `JSON.parse` keeps the last value of a key, `| json` the first. */
function withoutRepeatedKeys(json: string): string {
  const open: Set<string>[] = [];
  return json.replace(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]/g, (token, text: string, colon?: string) => {
    if (token === "{") open.push(new Set());
    if (token === "}") open.pop();
    if (colon === undefined) return token;
    const keys = open.at(-1)!;
    const key: string = JSON.parse(text);
    if (keys.has(key)) return '"":';
    keys.add(key);
    return token;
  });
}

/** The order of `fields` decides, not the order in the line. */
function levelInLogfmt(line: string, fields: readonly string[]): string | undefined {
  let level: string | undefined;
  let best = fields.length;
  for (const [name, value] of scanLogfmtPairs(line)) {
    const rank = fields.indexOf(name);
    if (rank === 0) return value;
    if (rank < 0 || rank >= best) continue;
    best = rank;
    level = value;
  }
  return level;
}
