/** Highlights a query's matches in a line and colours the line by level. */
import { labelValue } from "../../core/lib/labels/labels.ts";
import { compileRegex, type Regex } from "../../core/lib/regex/regex.ts";
import { escapeRegex } from "../../core/lib/text/escape-regex.ts";
import type { LogExpr } from "../../core/logql/syntax/ast.ts";
import { DETECTED_LEVEL } from "../../core/model/levels.ts";
import type { OutputEntry } from "./output.ts";

/** Lines with more characters than this are printed without highlighting. */
const MAX_LINE_LENGTH = 10_000;

/** Turns bold and inverse text on, and off again without changing the colour. */
const MATCH_START = "\x1b[1;7m";
const MATCH_END = "\x1b[22;27m";
const DEFAULT_COLOUR = "\x1b[39m";

const RED = 31;
const YELLOW = 33;
const GREY = 90;
const LEVEL_COLOURS = new Map([
  ["critical", RED],
  ["fatal", RED],
  ["error", RED],
  ["warn", YELLOW],
  ["warning", YELLOW],
  ["debug", GREY],
  ["trace", GREY],
]);

export class Highlighter {
  readonly #patterns: readonly Regex[];

  /** `patterns` are the regular expressions to highlight. */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns.map((pattern) => compileRegex(pattern));
  }

  /**
   * Adds ANSI colours to the line, unless it already contains escape sequences. A context line
   * (`match` is false) gets only its level's colour.
   */
  paint({ line, labels, match }: OutputEntry): string {
    if (line.length > MAX_LINE_LENGTH || line.includes("\x1b")) return line;
    const marked = match === false ? line : this.highlight(line);
    const level = labelValue(labels, DETECTED_LEVEL) || labelValue(labels, "level");
    const colour = LEVEL_COLOURS.get(level.toLowerCase());
    return colour === undefined ? marked : `\x1b[${colour}m${marked}${DEFAULT_COLOUR}`;
  }

  matches(line: string): boolean {
    return this.highlight(line) !== line;
  }

  /** Marks the matches, and nothing else. */
  highlight(line: string): string {
    if (line.length > MAX_LINE_LENGTH) return line;
    const matches = this.#patterns
      .flatMap((pattern) => pattern.findAll(line))
      .filter(({ start, end }) => end > start)
      .sort((a, b) => a.start - b.start);
    let out = "";
    let offset = 0;
    for (const { start, end } of matches) {
      // Matches may overlap, so skip whatever is already highlighted.
      if (end <= offset) continue;
      const from = Math.max(start, offset);
      out += line.slice(offset, from) + MATCH_START + line.slice(from, end) + MATCH_END;
      offset = end;
    }
    return out + line.slice(offset);
  }
}

/** Returns a regular expression for each positive line filter of the query. */
export function getHighlightPatterns({ stages }: LogExpr): string[] {
  return stages.flatMap((stage) => {
    if (stage.kind !== "line-filter" || stage.ip) return [];
    const texts = [stage.match, ...stage.or.map(({ match }) => match)].filter(
      (text) => text !== "" && text.isWellFormed(),
    );
    if (stage.op === "|~") return texts;
    return stage.op === "|=" ? texts.map(escapeRegex) : [];
  });
}
