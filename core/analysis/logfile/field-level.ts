/** The level that the fields of a JSON or logfmt line name. The server and the file reader share it. */
import { LEVEL_NAMES } from "../../model/levels.ts";
import type { Limits } from "../../model/limits.ts";
import { firstOf, isJson, objectsOf, pairsOf, valueIn } from "./line-fields.ts";

/** The names that a level may go by, and how deep in a line of JSON they are looked for. */
export type LevelNames = Pick<Limits, "logLevelFields" | "logLevelFromJsonMaxDepth">;

/** `fallback` is the result where no field holds one of `values`. */
export function fieldLevel(
  line: string,
  names: LevelNames,
  fallback: string,
  values = LEVEL_NAMES,
): string {
  // Fast path: no need to parse a line in which nothing that looks like a field says otherwise.
  if (!maySayOtherwise(line, fallback, names.logLevelFields, values)) return fallback;
  const named = isJson(line) ? levelInJson(line, names) : levelInLogfmt(line, names.logLevelFields);
  return values.get(named?.toLowerCase() ?? "") ?? fallback;
}

/** By names of fields, what finds the word behind any of them; null for names that a line may write in several ways. */
const finders = new WeakMap<readonly string[], RegExp | null>();

function maySayOtherwise(
  line: string,
  level: string,
  fields: readonly string[],
  values: typeof LEVEL_NAMES,
): boolean {
  let finder = finders.get(fields);
  if (finder === undefined) {
    const arePlain = fields.every((name) => /^[\w.@-]+$/.test(name));
    // Their last letters find all of them, and sooner.
    const ends = [...new Set(fields.map((name) => name.slice(-3)))].join("|");
    finder = arePlain ? new RegExp(String.raw`(?:${ends})(?:"\s*:\s*"|="?)(\w*)`, "g") : null;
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
  let objects = objectsOf(line, depth);
  const repeats = (name: string) => line.includes(`"${name}"`, line.indexOf(`"${name}"`) + 1);
  if (objects.length > 0 && (line.includes("\\u") || fields.some(repeats)))
    objects = objectsOf(withoutRepeatedKeys(line), depth);
  return firstOf(fields, (name) => {
    const value = valueIn(objects, name);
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
  for (const [name, value] of pairsOf(line)) {
    const rank = fields.indexOf(name);
    if (rank === 0) return value;
    if (rank < 0 || rank >= best) continue;
    best = rank;
    level = value;
  }
  return level;
}
