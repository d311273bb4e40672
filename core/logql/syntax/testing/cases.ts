/** Reads the cases in fixtures/logql-parse, whose README describes the format. */

export interface Case {
  /** The kind of check, such as `tree` or `print`. */
  readonly keyword: string;
  readonly query: string;
  readonly expected: string;
  /** The case's line number, for failure messages. */
  readonly line: number;
}

export function readCases(text: string): Case[] {
  const cases: Case[] = [];
  const lines = text.split("\n");
  lines.forEach((line, index) => {
    // A case is a keyword, two spaces and a query. The indented lines after it are the expected
    // result.
    const match = /^([a-z]+) {2}(.*)$/.exec(line);
    if (match === null) return;
    const end = lines.findIndex((next, offset) => offset > index && !next.startsWith("  "));
    const body = lines.slice(index + 1, end < 0 ? undefined : end);
    cases.push({
      keyword: match[1]!,
      query: unescapeWhitespace(match[2]!),
      expected: unescapeWhitespace(body.map((part) => part.slice(2)).join("\n")),
      line: index + 1,
    });
  });
  return cases;
}

function unescapeWhitespace(text: string): string {
  return text.replaceAll("⏎", "\n").replaceAll("␠", " ");
}

/**
 * Prints an AST on one line, as `kind(field=value …)`. Empty arrays and false values are omitted.
 */
export function printTree(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (Array.isArray(value)) return `[${value.map(printTree).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const { kind = "", ...fields } = value as Record<string, unknown>;
  const shown = Object.entries(fields)
    .filter(([, field]) => field !== false && !(Array.isArray(field) && field.length === 0))
    .map(([name, field]) => `${name}=${printTree(field)}`);
  return `${kind}(${shown.join(" ")})`;
}
