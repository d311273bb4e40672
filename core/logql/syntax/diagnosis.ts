/** The heuristics behind advice.ts. They need no parser, so the web UI can load them too. */
import { nearest } from "../../lib/text/nearest.ts";
import { describeConfusable, isConfusableQuote, isConfusableSpace } from "./confusables.ts";
import type { ParseError } from "./errors.ts";
import { lex } from "./lexer.ts";
import {
  EXTENSION_FUNCTIONS,
  FUNCTIONS,
  IDENTIFIER,
  NUMBER,
  TOKEN_NAMES,
  type Token,
  tokenKind,
} from "./tokens.ts";

/** `offset` is that of a syntax error, and undefined for any other. */
export function diagnoseQuery(
  text: string,
  error: Pick<ParseError, "message" | "offset">,
): Advice | undefined {
  return new Diagnosis(text, error).findAdvice();
}

/** Returns the fix for a valid query that cannot give what its author wants. */
export function findQuantileMistake(text: string): string | undefined {
  const written = /\bquantile_over_time\s*\(\s*(\d+(?:\.\d+)?)\s*,/i.exec(text)?.[1];
  if (!(Number(written) > 1)) return undefined;
  return `a quantile is between 0 and 1: write quantile_over_time(0.${written!.replace(".", "").padStart(2, "0")}, …)`;
}

const STAGES =
  "json logfmt regexp pattern unpack line_format label_format unwrap decolorize drop keep distinct".split(
    " ",
  );
const FUNCTION_NAMES = [...FUNCTIONS.keys(), ...EXTENSION_FUNCTIONS.keys()];
const RANGE_FUNCTION = /^(rate|rate_counter|bytes_rate|\w+_over_time)$/i;
const AGGREGATES = /^(sum|avg|max|min|count|stddev|stdvar|topk|bottomk|sort|sort_desc)$/i;
const PROMQL_EQUIVALENTS: Readonly<Record<string, string>> = {
  increase: "count_over_time",
  delta: "count_over_time",
  irate: "rate",
};
const PIPE = tokenKind("|");
const OPEN = tokenKind("(");
const RANGE = tokenKind("RANGE");

/**
 * Tries a series of heuristics on the tokens around a parse error. Each `#check…` method returns
 * advice, or undefined if its kind of mistake does not apply.
 */
class Diagnosis {
  readonly #text: string;
  readonly #message: string;
  readonly #offset: number | undefined;
  readonly #tokens: readonly Token[];
  /** The index of the token at the error, or -1. */
  readonly #errorIndex: number;

  constructor(text: string, { message, offset }: Pick<ParseError, "message" | "offset">) {
    this.#text = text;
    this.#message = message;
    this.#offset = offset;
    this.#tokens = lex(text, { approxTopk: true }).tokens;
    this.#errorIndex = this.#tokens.findIndex((token) => token.offset === offset);
  }

  findAdvice(): Advice | undefined {
    const offset = this.#offset;
    if (offset === undefined || this.#text.trim() === "")
      return getSemanticAdvice(this.#text, this.#message, this.#tokens);
    return (
      this.#checkConfusable(offset) ??
      this.#checkCommonMistake(offset) ??
      this.#checkString(offset) ??
      this.#checkRange(offset) ??
      this.#checkWord() ??
      this.#checkEnd() ??
      this.#highlight(offset, undefined)
    );
  }

  #highlight(offset: number, fix: string | undefined): Advice {
    return highlightAt(this.#text, offset, fix);
  }

  #tokenNearError(distance: number): Token | undefined {
    return this.#errorIndex < 0 ? undefined : this.#tokens[this.#errorIndex + distance];
  }

  /** Finds a confusable character at the error, or the last one before it outside strings. */
  #checkConfusable(offset: number): Advice | undefined {
    const confusableToken = this.#tokens
      .slice(0, this.#errorIndex < 0 ? undefined : this.#errorIndex + 1)
      .findLast(({ kind, text }) => kind === IDENTIFIER && describeConfusable(text) !== undefined);
    const start = confusableToken?.offset ?? offset;
    const char = String.fromCodePoint(this.#text.codePointAt(start) ?? 0x20);
    const name = describeConfusable(char);
    if (name === undefined) return undefined;
    // The description of a character such as `≥` names its ASCII spelling.
    const replacement = /one character for (\S+)/.exec(name)?.[1];
    if (replacement !== undefined) return this.#highlight(start, `write ${replacement}`);
    let fix = "use the ASCII character";
    if (isConfusableQuote(char)) fix = 'use double quotes, "…"';
    else if (isConfusableSpace(char)) fix = "delete it or use a plain space";
    return this.#highlight(start, `this is ${name}: ${fix}`);
  }

  /** Recognizes syntax of other languages, starting up to two tokens before the error. */
  #checkCommonMistake(offset: number): Advice | undefined {
    const tokens = [-2, -1].map((distance) => this.#tokenNearError(distance)?.offset ?? offset);
    return findCommonMistake(this.#text, offset, [...tokens, offset]);
  }

  /** Handles invalid or unquoted strings. */
  #checkString(offset: number): Advice | undefined {
    const rest = this.#text.slice(offset);
    if (rest.startsWith("'")) {
      const [all, inner = ""] = /^'([^']*)'?/.exec(rest)!;
      const end = offset + all.length;
      return { start: offset, end, fix: `use double quotes: ${JSON.stringify(inner)}` };
    }
    if (this.#message.includes("literal not terminated")) {
      return this.#highlight(offset, "the string that begins here has no closing quote");
    }
    if (/invalid (char escape|syntax)/.test(this.#message) && rest.startsWith('"')) {
      // Match the whole double-quoted string and capture its body.
      const whole = /^"((?:[^"\\]|\\.)*)"/su.exec(rest);
      const fix = "a backslash is literal only in backticks";
      if (whole === null) return this.#highlight(offset, fix);
      const end = offset + whole[0].length;
      return { start: offset, end, fix: `${fix}: \`${whole[1]}\`` };
    }
    // A string where none was expected is taken to be a line filter without its operator.
    if (!/expecting STRING/.test(this.#message)) {
      const earlier = this.#tokenNearError(-1);
      if (!/unexpected STRING/.test(this.#message) || earlier === undefined) return undefined;
      const string = /^("(?:[^"\\]|\\.)*"|`[^`]*`)/su.exec(rest)?.[0] ?? '"…"';
      const fix = `to search lines for it: |= ${string}`;
      return { start: offset, end: offset + string.length, fix };
    }
    // A string was expected, so find the unquoted word that stands in its place.
    const word = /^[^\s{}()|,"`]+/u.exec(rest)?.[0];
    if (rest.trim() === "")
      return this.#highlight(offset, 'a string in double quotes is missing: "…"');
    if (word === undefined) {
      return this.#highlight(
        offset,
        rest.startsWith("{{") ? "put the template in backticks" : undefined,
      );
    }
    return { start: offset, end: offset + word.length, fix: `use double quotes: "${word}"` };
  }

  /** Handles a missing range, or a malformed one such as `[5]` or `[5 m]`. */
  #checkRange(offset: number): Advice | undefined {
    if (/duration|unit "/.test(this.#message)) {
      const inner = /^\[([^\]]*)\]?/.exec(this.#text.slice(offset));
      const digits = /^\s*(\d+)\s*([smhdwy]?)\s*$/.exec(inner?.[1] ?? "");
      const range = digits === null ? "5m" : `${digits[1]}${digits[2] || "m"}`;
      const end = offset + Math.max(1, inner?.[0].length ?? 1);
      return { start: offset, end, fix: `needs a range such as [${range}]` };
    }
    const call = this.#findEnclosingCall();
    if (call === undefined || !/unexpected (\)|\$end|,)/.test(this.#message)) return undefined;
    const callTokens = this.#tokens.slice(this.#tokens.indexOf(call), this.#errorIndex);
    if (callTokens.some(({ kind }) => kind === RANGE)) return undefined;
    if (RANGE_FUNCTION.test(call.text)) {
      return this.#highlight(offset, `${call.text} needs a range such as [5m] here`);
    }
    // An aggregation such as `count` whose argument has no range was given a log query.
    if (!AGGREGATES.test(call.text) || callTokens.at(-1)?.kind === OPEN) return undefined;
    const fix = `takes numbers, not lines: ${call.text}(count_over_time({…} [5m]))`;
    return this.#highlight(call.offset, fix);
  }

  /**
   * Returns the token before the innermost parenthesis that is still open at the error, usually a
   * function name.
   */
  #findEnclosingCall(): Token | undefined {
    let closed = 0;
    for (let index = this.#errorIndex - 1; index > 0; index--) {
      const { text, kind } = this.#tokens[index]!;
      if (text === ")" && kind === tokenKind(")")) closed++;
      else if (kind === OPEN && closed-- === 0) return this.#tokens[index - 1];
    }
    return undefined;
  }

  /** Handles an unknown word where a stage or function is expected. */
  #checkWord(): Advice | undefined {
    const [earlier, previous, current, next] = [-2, -1, 0, 1].map((distance) =>
      this.#tokenNearError(distance),
    );
    // A number that runs into a word, as in `5x`, has an unknown unit.
    const isAdjacent =
      earlier?.kind === NUMBER && earlier.offset + earlier.text.length === previous?.offset;
    if (isAdjacent && previous?.kind === IDENTIFIER) {
      const value = earlier.text + previous.text;
      const fix = `not a number, duration or size; put text in double quotes: "${value}"`;
      return { start: earlier.offset, end: earlier.offset + value.length, fix };
    }
    if (previous?.kind === IDENTIFIER && earlier?.kind === PIPE) {
      const suggestion = nearest(previous.text, STAGES);
      const fix = suggestion
        ? `did you mean ${suggestion}?`
        : `unknown stage; a label filter needs a comparison: ${previous.text}="…"`;
      return this.#highlight(previous.offset, fix);
    }
    if (current?.kind !== IDENTIFIER) return undefined;
    if (next?.kind === OPEN) {
      const name = current.text.toLowerCase();
      const suggestion = Object.hasOwn(PROMQL_EQUIVALENTS, name)
        ? PROMQL_EQUIVALENTS[name]
        : nearest(current.text, FUNCTION_NAMES);
      return this.#highlight(current.offset, suggestion && `did you mean ${suggestion}?`);
    }
    // Look for `by app` without parentheses. The error is either at the label, or at the word
    // before `by`.
    for (const [word, label] of [
      [previous, current],
      [next, this.#tokenNearError(2)],
    ] as const) {
      if (!/^(by|without)$/i.test(word?.text ?? "") || label?.kind !== IDENTIFIER) continue;
      const fix = `put labels in parentheses: ${word!.text} (${label.text})`;
      return this.#highlight(label.offset, fix);
    }
    if (this.#errorIndex > 0) return undefined;
    // The regex recognizes a matcher without braces, such as `app="x"`.
    const fix = /^[\w.]+\s*(=~|!=|!~|=)\s*["`]/.test(this.#text)
      ? `put the stream selector in braces: {${this.#text.trim()}}`
      : 'a query begins with a stream selector, such as {app="x"}';
    return this.#highlight(current.offset, fix);
  }

  /** Handles a query that ends too early. */
  #checkEnd(): Advice | undefined {
    if (TOKEN_NAMES[this.#tokenNearError(0)?.kind ?? -1] !== "$end") return undefined;
    const count = (name: string) =>
      this.#tokens.filter(({ kind }) => kind === tokenKind(name)).length;
    let fix = "something is missing here";
    if (count("{") > count("}")) fix = "a } is missing";
    else if (count("(") > count(")")) fix = "a ) is missing";
    else if (this.#tokenNearError(-1)?.kind === PIPE)
      fix = 'a stage, such as json or level="error", is missing here';
    return { start: this.#text.length, end: this.#text.length + 1, fix };
  }
}

/** Where the mistake is in a query and, if known, how to fix it. */
export interface Advice {
  /** The range [start, end) to highlight, in UTF-16 units of the query. */
  readonly start: number;
  readonly end: number;
  readonly fix: string | undefined;
}

/** Highlights the word or character at `offset`. */
function highlightAt(text: string, offset: number, fix: string | undefined): Advice {
  const char = String.fromCodePoint(text.codePointAt(offset) ?? 0x20);
  const word = /^[\p{L}\p{N}_]+/u.exec(text.slice(offset, offset + 100))?.[0];
  return { start: offset, end: offset + (word ?? char).length, fix };
}

/**
 * Handles errors without a position, by searching the query for the text that the message quotes.
 */
function getSemanticAdvice(
  text: string,
  message: string,
  tokens: readonly Token[],
): Advice | undefined {
  if (text.trim() === "") {
    return { start: 0, end: 1, fix: 'a query begins with a stream selector, such as {app="x"}' };
  }
  const parameter = /parameter required for operation (\w+)/.exec(message)?.[1];
  if (parameter !== undefined) {
    const example = parameter === "quantile_over_time" ? "0.95" : "10";
    const fix = `needs a number first: ${parameter}(${example}, …)`;
    return highlightAt(text, text.toLowerCase().indexOf(parameter), fix);
  }
  const unwrap = /invalid aggregation (\w+) without unwrap/.exec(message)?.[1];
  if (unwrap !== undefined) {
    const fix = "needs a number from each line: … | logfmt | unwrap LABEL [5m]";
    return highlightAt(text, text.toLowerCase().indexOf(unwrap), fix);
  }
  // The message names the operand's Go type, which starts with `Match` or `Pipe` for a log query.
  const operator = /leg of binary operation \((.*?)\): \*syntax\.(Match|Pipe)/.exec(message)?.[1];
  if (operator !== undefined) {
    const sign = tokens.find(({ kind }) => TOKEN_NAMES[kind] === operator);
    // The operators that are words are `and`, `or` and `unless`.
    const fix = /^\w/.test(operator)
      ? 'use a single selector: {app=~"x|y"}'
      : "this needs a metric query: count_over_time({…} [5m])";
    return sign && highlightAt(text, sign.offset, fix);
  }
  return getPipelineAdvice(text, message) ?? getRegexAdvice(text, message);
}

/** Handles a metric query that failed on a line. The message has that line's labels. */
function getPipelineAdvice(text: string, message: string): Advice | undefined {
  const kind = /pipeline error: '(\w+)'/.exec(message)?.[1];
  if (kind === undefined) return undefined;
  const unwrap = /\bunwrap\s+(?:\w+\s*\(\s*)?(\w+)/.exec(text);
  if (kind !== "SampleExtractionErr" || unwrap === null) {
    const fix = `a line failed with ${kind}: to skip such lines, end the pipeline with | __error__=""`;
    return highlightAt(text, Math.max(0, text.search(/\|(?![=~>])/)), fix);
  }
  const name = unwrap[1]!;
  const value = new RegExp(`[{ ]${name}="([^"]{0,40})"`).exec(message)?.[1] ?? "";
  const operands = [
    [/^[\d.]+$/, name],
    [/^([\d.]+(ns|us|µs|ms|s|m|h))+$/, `duration(${name})`],
    [/^[\d.]+ ?([kmgt]i?)?b$/i, `bytes(${name})`],
  ] as const;
  const operand = operands.find(([form]) => form.test(value))?.[1];
  const fix = operand
    ? `${name} has the value ${value}: write unwrap ${operand}`
    : `${name} is not always a number: to skip such lines, add | __error__="" after unwrap`;
  return highlightAt(text, unwrap.index, fix);
}

function getRegexAdvice(text: string, message: string): Advice | undefined {
  const pattern = /error parsing regexp: [^`]*`(.*)`/s.exec(message)?.[1];
  const start = pattern === undefined ? -1 : text.indexOf(pattern);
  if (pattern === undefined || start < 0) return undefined;
  const fix = "to search for the characters themselves use |= or put \\ before them";
  return { start, end: start + Math.max(1, pattern.length), fix };
}

// Advice for syntax borrowed from PromQL, SQL, shells or JavaScript. `fix` gives the LogQL
// equivalent.

type Fix = string | ((found: RegExpExecArray) => string);

/** Patterns are tried at token starts, and the first match wins. */
const MISTAKES: readonly (readonly [written: RegExp, fix: Fix])[] = [
  // Line filter operators.
  [/\|\s*(!=|!~)/y, ([, sign]) => `write ${sign}`],
  [/\|\s*=~|(?<=\}\s*)=~/y, "write |~"],
  [/\|\s+=|(?<=\}\s*)==?(?!=)/y, "write |="],
  // Comparison operators.
  [/!==|<>/y, "write !="],
  [/!=~/y, "write !~"],
  [/=>/y, "write >="],
  [/=</y, "write <="],
  [/===?|:=?/y, "write ="],
  [/(?<=\}\s*)(&&|\|\|)/y, 'use a single selector: {app="x", env="y"}'],
  [/&&/y, "write and"],
  [/\|\|/y, "write or"],
  [/not\s+in\b/iy, 'write !~"a|b"'],
  [/in\b(?=\s*\()/iy, 'write =~"a|b"'],
  [/(like|contains|matches)\b/iy, 'write =~".*a.*"'],
  // Values.
  [/(?<=[<>]=?\s*)"([\d.]+\w*)"/y, ([, number]) => `without quotes: ${number}`],
  [/(?<=([<>]=?|==)\s*)"[^"]*"/y, "compare text with =, !=, =~ or !~"],
  [
    /(\d[\d.]*)\s+([nuµm]?s|[mhdwy]|[kKMGTP]i?B?|B)\b\s*/y,
    ([, number, unit]) => `without a space: ${number}${unit}`,
  ],
  [/(?<=[=!]~\s*|=\s*)[\p{L}_][\p{L}\p{N}_.-]*/uy, ([text]) => `use double quotes: "${text}"`],
  // Names.
  [
    /[a-z_]\w*([.-]\w+)+(?=\s*([=!<>]|$))/iy,
    ([name]) => `label names use underscores: ${name.replace(/[.-]/g, "_")}`,
  ],
  [/,\s*\}/y, "delete the comma"],
  [/(where|filter|grep)\s+(?=[\p{L}_])/iuy, 'leave it out: … | level="error"'],
  [/unwrap\b/iy, "belongs in a range aggregation: sum_over_time({…} | unwrap LABEL [5m])"],
];

/** Finds a mistake that covers `offset` and begins at one of `starts`. */
function findCommonMistake(
  text: string,
  offset: number,
  starts: readonly number[],
): Advice | undefined {
  for (const [pattern, fix] of MISTAKES) {
    for (const start of starts) {
      pattern.lastIndex = start;
      const found = pattern.exec(text);
      if (found === null || start > offset || start + found[0].length < offset) continue;
      const end = start + found[0].trimEnd().length;
      return { start, end, fix: typeof fix === "string" ? fix : fix(found) };
    }
  }
  return undefined;
}
