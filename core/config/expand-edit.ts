/** The shell's `#`, `%` and `/` operators, which strip or replace part of a variable's value. */

export interface Edit {
  readonly operator: string;
  readonly argument: string;
  readonly replacement: string;
}

export function applyEdit(value: string, { operator, argument, replacement }: Edit): string {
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
  let at = 0;
  let from = 0;
  let star = -1;
  let resume = 0;
  while (at < text.length) {
    if (pattern[from] === "*") {
      star = from++;
      resume = at;
    } else if (pattern[from] === "?" || pattern[from] === text[at]) {
      from++;
      at++;
    } else if (star >= 0) {
      from = star + 1;
      at = ++resume;
    } else return false;
  }
  return /^\**$/.test(pattern.slice(from));
}
