/** How bad a line is: from what it brings along, else from its text, as `core/distributor/detect-level.ts` finds it. */
import { DETECTED_LEVEL, LEVEL_NAMES, LEVEL_WORDS } from "../../../core/model/levels.ts";

/** As the page tells them apart. */
export const SHOWN_LEVELS = ["error", "warn", "info", "debug", "none"] as const;
export type Level = (typeof SHOWN_LEVELS)[number];

export const LEVEL_LABELS = [DETECTED_LEVEL, "level", "severity", "lvl", "log_level"];
/** So much of a line is looked at. */
const LOOK_LENGTH = 512;
export const LEVEL_FIELD = /["\s,{](?:level|severity|lvl)"?\s*[=:]\s*"?([a-zA-Z]{3,11})\b/i;
const WORD = new RegExp(
  String.raw`(?:^|[\s[({"=|;,])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[\s[\](){}:,!"=|;])`,
  "i",
);

export function levelOf(
  text: string,
  ...labels: readonly Readonly<Record<string, string>>[]
): Level {
  for (const set of labels) {
    for (const name of LEVEL_LABELS) {
      const value = set[name];
      if (value !== undefined) return levelNamed(value);
    }
  }
  const start = text.slice(0, LOOK_LENGTH).replace(/\x1b\[[\d;]*m/g, "");
  const named = LEVEL_FIELD.exec(` ${start}`)?.[1] ?? WORD.exec(start)?.[1];
  return named === undefined ? "none" : levelNamed(named);
}

export function levelNamed(name: string): Level {
  const level = LEVEL_NAMES.get(name.toLowerCase());
  if (level === undefined) return "none";
  if (level === "critical" || level === "fatal") return "error";
  return level === "trace" ? "debug" : (level as Level);
}

export const LETTERS = { error: "E", warn: "W", info: "I", debug: "D", none: "" } as const;
