/** Advice for semantic errors, which are located by the text that the error message quotes. */
import { TOKEN_NAMES, type Token } from "./tokens.ts";

export interface Advice {
  /** The range to highlight, in UTF-16 units of the query. */
  readonly start: number;
  readonly end: number;
  readonly fix: string | undefined;
}

/** Highlights the word or character at `offset`. */
export function markAt(text: string, offset: number, fix: string | undefined): Advice {
  const char = String.fromCodePoint(text.codePointAt(offset) ?? 0x20);
  const word = /^[\p{L}\p{N}_]+/u.exec(text.slice(offset, offset + 100))?.[0];
  return { start: offset, end: offset + (word ?? char).length, fix };
}

export function getSemanticAdvice(
  text: string,
  message: string,
  tokens: readonly Token[],
): Advice | undefined {
  if (text.trim() === "") {
    return { start: 0, end: 1, fix: 'a query begins with the streams, as {app="x"}' };
  }
  const parameter = /parameter required for operation (\w+)/.exec(message)?.[1];
  if (parameter !== undefined) {
    const example = parameter === "quantile_over_time" ? "0.95" : "10";
    const fix = `needs a number first: ${parameter}(${example}, …)`;
    return markAt(text, text.toLowerCase().indexOf(parameter), fix);
  }
  const unwrap = /invalid aggregation (\w+) without unwrap/.exec(message)?.[1];
  if (unwrap !== undefined) {
    const fix = "needs a number from each line: … | logfmt | unwrap LABEL [5m]";
    return markAt(text, text.toLowerCase().indexOf(unwrap), fix);
  }
  const operator = /leg of binary operation \((.*?)\): \*syntax\.(Match|Pipe)/.exec(message)?.[1];
  if (operator !== undefined) {
    const sign = tokens.find(({ kind }) => TOKEN_NAMES[kind] === operator);
    const fix = /^\w/.test(operator)
      ? 'one selector takes all: {app=~"x|y"}'
      : "lines are no numbers: count_over_time({…} [5m])";
    return sign && markAt(text, sign.offset, fix);
  }
  return getRegexAdvice(text, message);
}

function getRegexAdvice(text: string, message: string): Advice | undefined {
  const pattern = /error parsing regexp: [^`]*`(.*)`/s.exec(message)?.[1];
  const start = pattern === undefined ? -1 : text.indexOf(pattern);
  if (pattern === undefined || start < 0) return undefined;
  const fix = "to search for the characters themselves use |= or put \\ before them";
  return { start, end: start + Math.max(1, pattern.length), fix };
}
