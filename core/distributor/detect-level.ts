/**
 * Loki 3's `detected_level`: structured metadata that says how bad a line is, from the labels, the
 * metadata or the line itself (spec logql §15).
 */
import type { Steps } from "../concurrency/steps.ts";
import { labelValue } from "../labels/labels.ts";
import type { Block } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES, LEVEL_WORDS } from "../model/levels.ts";
import type { Limits } from "../model/limits.ts";
import { addMetadata, withOnePair } from "./added-metadata.ts";
import { firstOf, isJson, lineEnd, lineOf, objectsOf, pairsOf, valueIn } from "./line-fields.ts";
import { plainLevel } from "./plain-level.ts";

/** Where the number of a level from OpenTelemetry is kept, and the levels in their order. */
const SEVERITY_NUMBER = "severity_number";
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** A word for a level between the bounds of a word, anywhere in a line. */
const WORD = new RegExp(
  String.raw`(?:^|[\s[({"=])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[ \t\n[\](){}:,!"=])`,
  "i",
);

/** The names that a level may go by, and how deep in a line of JSON they are looked for. */
export type LevelNames = Pick<Limits, "logLevelFields" | "logLevelFromJsonMaxDepth">;

/** The rows with a level for each, in metadata. */
export function withLevels(block: Block, labels: Labels, names: LevelNames): Steps<Block> {
  const fields = names.logLevelFields;
  const ofStream = firstOf(fields, (name) => labelValue(labels, name));
  // Fast path: most senders give no metadata.
  if (block.metadata === undefined) {
    const level = ofStream === undefined ? undefined : normalLevel(ofStream);
    return withOnePair(block, DETECTED_LEVEL, (row) => level ?? levelOfRow(block, row, names));
  }
  return addMetadata(block, (row, own) => {
    const level =
      own(DETECTED_LEVEL) ??
      ofStream ??
      firstOf(fields, (name) => own(name) ?? "") ??
      levelOfSeverity(own(SEVERITY_NUMBER)) ??
      levelOfRow(block, row, names);
    return [[DETECTED_LEVEL, normalLevel(level)]];
  });
}

function levelOfRow(block: Block, row: number, names: LevelNames): string {
  const plain = plainLevel(block.text, block.starts[row]!, lineEnd(block, row));
  return plain ?? detectLevel(lineOf(block, row), names);
}

/** OpenTelemetry's numbers: four for each level, from 1 on. */
function levelOfSeverity(text: string | undefined): string | undefined {
  if (text === undefined || !/^\d{1,2}$/.test(text)) return undefined;
  const number = Number(text);
  return number === 0 ? "unknown" : SEVERITIES[Math.floor((number - 1) / 4)];
}

/** The level that a name stands for; a name that we do not know stays as it is. */
function normalLevel(name: string): string {
  return LEVEL_NAMES.get(name) ?? LEVEL_NAMES.get(name.toLowerCase()) ?? name;
}

/** What a line says of itself: its fields if it is JSON or logfmt, else the first word that is a level. */
export function detectLevel(line: string, names: LevelNames): string {
  const word = WORD.exec(line)?.[1];
  const ofWord = word === undefined ? "unknown" : normalLevel(word);
  // Fast path: no need to parse a line in which nothing that looks like a field says otherwise.
  if (!maySayOtherwise(line, ofWord, names.logLevelFields)) return ofWord;
  const named = isJson(line) ? levelInJson(line, names) : levelInLogfmt(line, names.logLevelFields);
  return LEVEL_NAMES.get(named?.toLowerCase() ?? "") ?? ofWord;
}

/** By names of fields, what finds the word behind any of them; null for names that a line may write in several ways. */
const finders = new WeakMap<readonly string[], RegExp | null>();

function maySayOtherwise(line: string, level: string, fields: readonly string[]): boolean {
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
    if ((LEVEL_NAMES.get(found[1]!.toLowerCase()) ?? level) !== level) return true;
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
