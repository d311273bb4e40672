/** The level of an unwrapped line: a level field decides, then the code of a known format, then the first level word. */
import { LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../model/levels.ts";
import { fieldLevel, type LevelNames } from "./field-level.ts";
import { LEVEL_FORMS } from "./formats.ts";

export const FILE_LEVEL_FIELDS = [...LEVEL_FIELDS, "levelname", "level_name", "LogLevel"];
const FIELDS: LevelNames = { logLevelFields: FILE_LEVEL_FIELDS, logLevelFromJsonMaxDepth: 2 };

/** Beyond `LEVEL_WORDS`, a name counts only in a field, in capitals or in brackets. */
const NAMES: ReadonlyMap<string, string> = new Map([
  ...LEVEL_NAMES,
  ["notice", "info"],
  ["severe", "error"],
  ["crit", "critical"],
  ["emerg", "fatal"],
  ["emergency", "fatal"],
  ["panic", "fatal"],
  ["ftl", "fatal"],
]);
const WORD = new RegExp(String.raw`\b(?:${[...NAMES.keys()].join("|")})\b`, "gi");
const OPENING = ' \t\n\r[({"=,;|';
const CLOSING = ' \t\n\r[](){}:,!"=;|';
/** Words are looked for in so many characters. */
const WORDS_WITHIN = 512;

/** Empty when the line has no level. */
export function messageLevel(message: string): string {
  return fieldLevel(message.trim(), FIELDS, formatLevel(message) ?? wordLevel(message), NAMES);
}

/** Like `messageLevel`, without the guess from words. */
export function declaredLevel(message: string): string {
  return fieldLevel(message.trim(), FIELDS, formatLevel(message) ?? "", NAMES);
}

/** The level that a name such as `WRN` stands for. */
export function levelByName(name: string): string | undefined {
  return NAMES.get(name.toLowerCase());
}

function formatLevel(message: string): string | undefined {
  const isObject = message.charCodeAt(0) === 0x7b;
  for (const { pattern, level, isJson = false } of LEVEL_FORMS) {
    const match = isJson === isObject ? pattern.exec(message) : null;
    if (match !== null) return level(match[1]!);
  }
  return undefined;
}

function wordLevel(message: string): string {
  const text = message.length > WORDS_WITHIN ? message.slice(0, WORDS_WITHIN) : message;
  WORD.lastIndex = 0;
  for (let match = WORD.exec(text); match !== null; match = WORD.exec(text)) {
    const word = match[0];
    const name = word.toLowerCase();
    const before = message[match.index - 1] ?? " ";
    const after = message[WORD.lastIndex] ?? " ";
    if (!CLOSING.includes(after)) continue;
    const isAlone = OPENING.includes(before);
    if (isAlone && LEVEL_WORDS.has(name)) return NAMES.get(name)!;
    // `[crit]`, `[proxy:error]`, `SEVERE`, `:ERROR:`, `production.ERROR:`
    const isBracketed = after === "]" && "[:".includes(before);
    const isDelimited = isAlone || (after === ":" && ":.".includes(before));
    if (isBracketed || (isDelimited && word === word.toUpperCase())) return NAMES.get(name)!;
  }
  return "";
}
