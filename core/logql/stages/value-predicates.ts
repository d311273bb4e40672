/** Regex predicates on label values, for `| a=~"…"`. */
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";

export type ValueTest = (value: string) => boolean;

/** Whether the pattern matches the whole value. */
export function patternTest(pattern: string): ValueTest {
  if (pattern === ".+") return (value) => value !== "" && isOneLine(value);
  const tests = simplifyRegex(pattern, "label").map(compileTest);
  return tests.length === 1 ? tests[0]! : (value) => tests.some((test) => test(value));
}

function compileTest(filter: Simplified<"label">): ValueTest {
  if (filter.kind === "regex") return (value) => filter.regex.test(value);
  const { literal } = filter;
  switch (filter.kind) {
    case "equals":
      return (value) => value === literal;
    case "prefix":
      return (value) => value.startsWith(literal) && isOneLine(value);
    case "suffix":
      return (value) => value.endsWith(literal) && isOneLine(value);
    case "infix":
      return (value) => value.includes(literal) && isOneLine(value);
  }
}

function isOneLine(value: string): boolean {
  return !value.includes("\n");
}
