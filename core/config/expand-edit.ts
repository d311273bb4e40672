/** What a shell's `#`, `%` and `/` make of a variable's value: less at an end, or something in its place. */

export interface Edit {
  readonly operator: string;
  readonly argument: string;
  /** What stands in the place of what is found. */
  readonly to: string;
}

export function edited(value: string, { operator, argument, to }: Edit): string {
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
      return argument === "" ? value : value.replaceAll(argument, () => to);
    case "/#":
      return value.startsWith(argument) ? to + value.slice(argument.length) : value;
    case "/%":
      return value.endsWith(argument) ? value.slice(0, value.length - argument.length) + to : value;
    default:
      return argument === "" ? value : value.replace(argument, () => to);
  }
}

type Reach = "shortest" | "longest";

/** Letters at the front that a shell pattern matches; 0 when it does not. */
function prefixSize(value: string, pattern: string, reach: Reach): number {
  const sizes = Array.from({ length: value.length + 1 }, (_, size) => size);
  if (reach === "longest") sizes.reverse();
  return sizes.find((size) => matchesPattern(value.slice(0, size), pattern)) ?? 0;
}

function suffixStart(value: string, pattern: string, reach: Reach): number {
  const starts = Array.from({ length: value.length + 1 }, (_, start) => start);
  if (reach === "shortest") starts.reverse();
  return starts.find((start) => matchesPattern(value.slice(start), pattern)) ?? value.length;
}

/** `*` is any text, `?` any letter. In linear steps: after a failure only the last star is moved. */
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
