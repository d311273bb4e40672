/** Compares the output that a page of the manual shows with what its command printed. */
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";

/** Dates, times, durations and generated IDs, which differ in every run. */
const CHANGING =
  /\d{4}[-/]\d\d[-/]\d\d(?:[T ]\d\d:\d\d:\d\d(?:\.\d+)?Z?)?|\b\d\d:\d\d(?::\d\d(?:\.\d+)?)?|\b(?:[0-9a-f]{11}:){2}[0-9a-f]+|\b[0-9a-f]{15,16}\b|(?<=ID: |request )[0-9a-f]{8}\b/g;

/**
 * Returns whether `printed` is what an `output` block shows. In the block, `…` stands for any text
 * within a line. The block's options relax the comparison:
 * - `part` and `terminal`: the shown lines must occur in order, but others may lie between them.
 * - `varies`: all numbers and sizes may differ, and so may the plural of what they count.
 */
export function matchesShownOutput(
  shown: string,
  printed: string,
  options: readonly string[],
): boolean {
  const toLines = (text: string) => {
    const masked = text.replaceAll(CHANGING, "*");
    return (options.includes("varies") ? maskAmounts(masked) : masked)
      .split("\n")
      .map((line) => line.trim().replaceAll(/ +/g, " "))
      .filter((line) => line !== "");
  };
  const lines = toLines(printed);
  const patterns = toLines(shown).map(
    (line) => new RegExp(`^${line.split("…").map(escapeRegex).join(".*")}$`),
  );
  if (!options.includes("part") && !options.includes("terminal"))
    return lines.length === patterns.length && patterns.every((p, index) => p.test(lines[index]!));
  let found = 0;
  for (const line of lines) if (patterns[found]?.test(line)) found++;
  return found === patterns.length;
}

/** Makes "1 index file of 80 B" equal to "12 index files of 1.3 kB". */
function maskAmounts(text: string): string {
  return text
    .replaceAll(/\d[\d.,]*( ?[kKMG]?i?B\b)?/g, "0")
    .replaceAll(/(?<=\b0 (?:[a-z]+ )?[a-z]+)s\b/g, "");
}
