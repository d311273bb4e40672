/**
 * Shell-style variable expansion for `-config.expand-env`. The whole text, including comments, is
 * expanded before YAML parsing, but invalid syntax in a comment is tolerated.
 *
 * `${VAR:text}` gives `text` if the variable is unset. Loki's documentation taught this form until
 * 2021.
 */

import { toLower, toUpper } from "../lib/go/letter-case.ts";
import { BadRequest } from "../model/errors.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Expands all variables in the text. Throws BadRequest for invalid syntax, such as a missing
 * closing brace.
 */
export function expandEnvironment(
  text: string,
  environment: Environment,
  onWarning: (warning: string) => void = () => {},
): string {
  return new Expander(text, environment, onWarning).expandAll();
}

/**
 * The operators, ordered so that longer ones such as `:-` are tried before their prefixes such as
 * `:`.
 */
const OPERATORS = [
  ":-",
  ":=",
  ":?",
  ":+",
  ":",
  "-",
  "?",
  "+",
  "=",
  "^^",
  "^",
  ",,",
  ",",
  "##",
  "#",
  "%%",
  "%",
  "//",
  "/#",
  "/%",
  "/",
];

/** A number from this size on is read as a default value rather than as a substring offset. */
const MAX_SUBSTRING_OFFSET = 1000;

/** Thrown for invalid syntax, and caught where the expansion began. */
const INVALID_SYNTAX = Symbol("invalid syntax");

class Expander {
  readonly #text: string;
  readonly #environment: Environment;
  readonly #onWarning: (warning: string) => void;
  #offset = 0;

  constructor(text: string, environment: Environment, onWarning: (warning: string) => void) {
    this.#onWarning = onWarning;
    this.#text = text;
    this.#environment = environment;
  }

  expandAll(): string {
    let expanded = "";
    while (this.#offset < this.#text.length) {
      const next = this.#text.indexOf("$", this.#offset);
      const stop = next < 0 ? this.#text.length : next;
      expanded += this.#text.slice(this.#offset, stop);
      this.#offset = stop;
      expanded += this.#expandDollar();
    }
    return expanded;
  }

  /** Expands `$$`, `${…}` or a literal dollar sign. */
  #expandDollar(): string {
    const start = this.#offset;
    if (!this.#text.startsWith("${", start)) {
      this.#offset += this.#text.startsWith("$$", start) ? 2 : 1;
      return this.#text.slice(start, start + 1);
    }
    const value = this.#tryExpand();
    const sourceText = this.#text.slice(start, this.#offset);
    // Do not expand a multi-line value in a comment: its later lines would be parsed as YAML.
    const wouldEndComment = /[\r\n]/.test(value + sourceText) && this.#isComment(start);
    if (value !== undefined && !wouldEndComment) return value;
    if (!this.#isComment(start)) throw unclosedBraceError(this.#text, start);
    // Inside a comment, keep the text unexpanded.
    this.#offset = start + 2;
    return "${";
  }

  /** Returns undefined for invalid syntax. */
  #tryExpand(): string | undefined {
    try {
      return this.#expandVariable();
    } catch (error) {
      if (error === INVALID_SYNTAX) return undefined;
      throw error;
    }
  }

  /**
   * Reports whether a comment starts earlier in the line. A quoted `#` also counts, which is
   * harmless.
   */
  #isComment(offset: number): boolean {
    const line = this.#text.lastIndexOf("\n", offset - 1) + 1;
    return /(^|\s)#/.test(this.#text.slice(line, offset));
  }

  /** Reads an argument up to its closing brace or slash, which is not consumed. */
  #readUntil(end: "}" | "/"): string {
    let expanded = "";
    while (this.#offset < this.#text.length) {
      const nextTwoChars = this.#text.slice(this.#offset, this.#offset + 2);
      if (nextTwoChars[0] === "}" || nextTwoChars[0] === end) return expanded;
      if (nextTwoChars === "${") expanded += this.#expandVariable();
      else if (nextTwoChars === "$$" || (nextTwoChars === "\\/" && end === "/")) {
        expanded += nextTwoChars[1];
        this.#offset += 2;
      } else {
        expanded += nextTwoChars[0];
        this.#offset++;
      }
    }
    throw INVALID_SYNTAX;
  }

  #expandVariable(): string {
    // Skip the opening `${`. Spaces around the name are allowed.
    this.#offset += 2;
    this.#consumePattern(/ */y);
    const isLengthQuery = this.#consume("#");
    const name = this.#consumePattern(/[A-Za-z0-9_]+/y);
    this.#consumePattern(/ *(?=\})/y);
    if (name === "") throw INVALID_SYNTAX;
    const value = this.#environment[name];
    const expanded = isLengthQuery
      ? String([...(value ?? "")].length)
      : this.#applyOperator(name, value);
    if (!this.#consume("}")) throw INVALID_SYNTAX;
    return expanded;
  }

  #applyOperator(name: string, rawValue: string | undefined): string {
    const value = rawValue ?? "";
    if (this.#text[this.#offset] === "}") return value;
    // Match `:offset` or `:offset:length` directly before the closing brace.
    const range = this.#consumePattern(/:\d+(:\d+)?(?=\})/y);
    if (range !== "") return this.#substring(name, rawValue, range);
    const operator = OPERATORS.find((text) => this.#consume(text));
    switch (operator) {
      case ":-":
      case ":=":
      case "=": {
        const fallback = this.#readUntil("}");
        return value === "" ? fallback : value;
      }
      // The argument of `?` is an error message, and that of `+` an alternative. Neither is a
      // default.
      case ":?":
      case "?": {
        const message = this.#readUntil("}");
        if (value === "") this.#warn(`${name} has no value: ${message}`);
        return value;
      }
      case ":+":
      case "+":
        // Unlike in a shell, the alternative is discarded.
        this.#readUntil("}");
        return value;
      case ":":
      case "-": {
        const fallback = this.#readUntil("}");
        // A default that spans lines is treated as a missing closing brace.
        if (/[\r\n]/.test(fallback)) throw INVALID_SYNTAX;
        return rawValue ?? fallback;
      }
      case "^":
        return toUpper(value.slice(0, 1)) + value.slice(1);
      case "^^":
        return toUpper(value);
      case ",":
        return toLower(value.slice(0, 1)) + value.slice(1);
      case ",,":
        return toLower(value);
      case undefined:
        throw INVALID_SYNTAX;
      default:
        return this.#edit(operator, value);
    }
  }

  /**
   * `${NAME:1:2}` is a substring. `${PORT:3100}` has the same syntax, but is a default if the
   * variable is unset or the offset is implausibly large.
   */
  #substring(name: string, rawValue: string | undefined, range: string): string {
    const [, start = 0, size] = range.split(":").map(Number);
    const chars = [...(rawValue ?? "")];
    if (size !== undefined) return chars.slice(start, start + size).join("");
    if (rawValue === undefined || start >= MAX_SUBSTRING_OFFSET) return rawValue ?? range.slice(1);
    if (start > 0 && start >= chars.length) {
      this.#warn(
        `\${${name}${range}} selects an empty substring; for a default, write \${${name}:-${start}}`,
      );
    }
    return chars.slice(start).join("");
  }

  #warn(text: string): void {
    this.#onWarning(`line ${lineNumberAt(this.#text, this.#offset)}: ${text}`);
  }

  /** Reads the arguments of a strip (`#`, `%`) or replace (`/`) operator and applies it. */
  #edit(operator: string, value: string): string {
    const argument = this.#readUntil(operator.startsWith("/") ? "/" : "}");
    const replacement = operator.startsWith("/") && this.#consume("/") ? this.#readUntil("}") : "";
    return applyEdit(value, { operator, argument, replacement });
  }

  #consume(text: string): boolean {
    if (!this.#text.startsWith(text, this.#offset)) return false;
    this.#offset += text.length;
    return true;
  }

  #consumePattern(pattern: RegExp): string {
    pattern.lastIndex = this.#offset;
    const text = pattern.exec(this.#text)?.[0] ?? "";
    this.#offset += text.length;
    return text;
  }
}

function lineNumberAt(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}

/** The message shows only the variable's name, never a value. */
function unclosedBraceError(text: string, start: number): BadRequest {
  const [shown] = /\$\{ *#?\w*/.exec(text.slice(start))!;
  return new BadRequest(`missing closing brace: line ${lineNumberAt(text, start)} has ${shown}`);
}

// The shell's `#`, `%` and `/` operators, which strip or replace part of a variable's value.

export interface Edit {
  readonly operator: string;
  readonly argument: string;
  readonly replacement: string;
}

function applyEdit(value: string, { operator, argument, replacement }: Edit): string {
  switch (operator) {
    case "#":
      return value.slice(prefixSize(value, argument, "shortest"));
    case "##":
      return value.slice(prefixSize(value, argument, "longest"));
    case "%":
      return value.slice(0, suffixStart(value, argument, "shortest"));
    case "%%":
      return value.slice(0, suffixStart(value, argument, "longest"));
    case "//":
      return argument === "" ? value : value.replaceAll(argument, () => replacement);
    case "/#":
      return value.startsWith(argument) ? replacement + value.slice(argument.length) : value;
    case "/%":
      return value.endsWith(argument)
        ? value.slice(0, value.length - argument.length) + replacement
        : value;
    default:
      return argument === "" ? value : value.replace(argument, () => replacement);
  }
}

type MatchMode = "shortest" | "longest";

/** Returns the length of the prefix that the shell pattern matches, or 0. */
function prefixSize(value: string, pattern: string, mode: MatchMode): number {
  const sizes = Array.from({ length: value.length + 1 }, (_, size) => size);
  if (mode === "longest") sizes.reverse();
  return sizes.find((size) => matchesPattern(value.slice(0, size), pattern)) ?? 0;
}

function suffixStart(value: string, pattern: string, mode: MatchMode): number {
  const starts = Array.from({ length: value.length + 1 }, (_, start) => start);
  if (mode === "shortest") starts.reverse();
  return starts.find((start) => matchesPattern(value.slice(start), pattern)) ?? value.length;
}

/**
 * Matches a glob with `*` and `?`. It backtracks only to the last star, which avoids exponential
 * time.
 */
function matchesPattern(text: string, pattern: string): boolean {
  let textIndex = 0;
  let patternIndex = 0;
  let lastStarIndex = -1;
  let starMatchEnd = 0;
  while (textIndex < text.length) {
    if (pattern[patternIndex] === "*") {
      lastStarIndex = patternIndex++;
      starMatchEnd = textIndex;
    } else if (pattern[patternIndex] === "?" || pattern[patternIndex] === text[textIndex]) {
      patternIndex++;
      textIndex++;
    } else if (lastStarIndex >= 0) {
      patternIndex = lastStarIndex + 1;
      textIndex = ++starMatchEnd;
    } else return false;
  }
  // The text is used up, so only stars may remain in the pattern.
  return /^\**$/.test(pattern.slice(patternIndex));
}

// Warns about variables in a file that is loaded without `-config.expand-env`.

const VARIABLE = /\$\{[A-Za-z_]\w*/;

/** The hint that Loki appends to every parse error. */
export const EXPAND_HINT =
  ". Use `-config.expand-env=true` flag if you want to expand environment variables in your config file";

/**
 * Warns that a file uses variables although expansion is off. The warning names the first variable
 * outside a comment line.
 */
export function unexpandedWarnings(name: string, text: string): string[] {
  const lines = text.split("\n");
  const lineIndex = lines.findIndex((line) => VARIABLE.test(line) && !/^\s*#/.test(line));
  if (lineIndex < 0) return [];
  const [variable] = VARIABLE.exec(lines[lineIndex]!)!;
  return [
    `${name}:${lineIndex + 1}: ${variable}} and other variables are not expanded${EXPAND_HINT}`,
  ];
}
