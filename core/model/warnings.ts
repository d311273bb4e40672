/**
 * A query's warning means that its result may be wrong, unless it is marked as a note. It may also
 * name the time range of the lines that it affects. Both marks are part of the text, so they survive
 * every protocol, and a reader that does not know them errs on the safe side.
 */
import { Corrupt } from "./errors.ts";

/** With the value `false`, this request header accepts an incomplete result. */
export const STRICT_HEADER = "X-Lokits-Strict";

const NOTE_SUFFIX = " (informational)";

/** Marks a warning that fails neither a strict query nor a rule. */
export function asNote(text: string): string {
  return text + NOTE_SUFFIX;
}

function isNote(warning: string): boolean {
  return warning.endsWith(NOTE_SUFFIX);
}

export function withoutNotes(warnings: readonly string[]): string[] {
  return warnings.filter((warning) => !isNote(warning));
}

/** Ends the warning of a result that was cut at the series limit because the client asked for that. */
export const PARTIAL_SERIES_SUFFIX = "returning partial results";

/** Begins the note of a query that did not need the unreachable store. */
export const COVERED_OUTAGE_PREFIX = "the ingesters have all lines of this time range";

export const NO_SIZES_WARNING =
  "boltdb-shipper periods are not counted, because that index has no sizes; compact migrate --index tsdb adds them";

export const INCOMPLETE_RESULTS_METRIC = "lokits_incomplete_results_total";

/** Both bounds are inclusive. The start is -Infinity if it is unknown. */
export interface AffectedRange {
  readonly fromMs: number;
  readonly throughMs: number;
}

const RANGE_SUFFIX = / \(affects lines (?:from ([\dT:.Z-]{24}) )?up to ([\dT:.Z-]{24})\)$/;
/** Times from the year 10000 on have another format. */
const MAX_PRINTABLE_MS = Date.UTC(10_000, 0) - 1;

/** Marks a warning as affecting no line outside the range. */
export function withAffectedRange(text: string, range: AffectedRange | undefined): string {
  if (range === undefined || !(range.throughMs >= 0 && range.throughMs <= MAX_PRINTABLE_MS))
    return text;
  const from = range.fromMs >= 0 ? `from ${printTime(range.fromMs)} ` : "";
  return `${text} (affects lines ${from}up to ${printTime(range.throughMs)})`;
}

/** Splits a warning into its cause and its range. Without a range, any line may be affected. */
export function parseWarning(warning: string): { cause: string; range?: AffectedRange } {
  const match = RANGE_SUFFIX.exec(warning);
  if (match === null) return { cause: warning };
  const fromMs = match[1] === undefined ? -Infinity : Date.parse(match[1]);
  const range = { fromMs, throughMs: Date.parse(match[2]!) };
  return { cause: warning.slice(0, match.index), range };
}

/** Returns the range that covers all the warnings, or undefined if one of them has no range. */
export function findAffectedRange(warnings: readonly string[]): AffectedRange | undefined {
  let fromMs = Infinity;
  let throughMs = -Infinity;
  for (const warning of warnings) {
    const { range } = parseWarning(warning);
    if (range === undefined) return undefined;
    fromMs = Math.min(fromMs, range.fromMs);
    throughMs = Math.max(throughMs, range.throughMs);
  }
  return { fromMs, throughMs };
}

/** Commands show only the first 4,096 characters of an error, and the advice must be among them. */
const MAX_CAUSES_LENGTH = 2000;

/** Throws Corrupt unless all warnings are notes. `optOut` says how to accept such a result. */
export function throwIfIncomplete(warnings: readonly string[], optOut?: string): void {
  const problems = [...new Set(withoutNotes(warnings))];
  if (problems.length === 0) return;
  let length = 0;
  const listed = problems.filter(
    (text, index) => (length += text.length) <= MAX_CAUSES_LENGTH || index === 0,
  );
  const rest =
    listed.length < problems.length ? `; and ${problems.length - listed.length} more` : "";
  const causes = listed.join("; ") + rest;
  throw new Corrupt(`the result is incomplete: ${causes}. ${describeRemedies(problems, optOut)}`);
}

/** Says which time range still works, and what to do about the warnings. */
export function describeRemedies(warnings: readonly string[], optOut?: string): string {
  const problems = withoutNotes(warnings);
  const sentences: string[] = [];
  const range = findAffectedRange(problems);
  if (range !== undefined) {
    const before = range.fromMs > 0 ? `, and so does that before ${printTime(range.fromMs)}` : "";
    sentences.push(`The time range after ${printTime(range.throughMs)} still works${before}.`);
  }
  if (problems.some((text) => text.startsWith("chunk ")))
    sentences.push(
      "Restore the chunk from a backup, or run `lokits compact accept-loss` with the server's --store or --data-dir.",
    );
  else if (problems.some((text) => /^index \S+: /.test(text)))
    sentences.push("Run `lokits compact verify`, which says how to repair the index.");
  else sentences.push("Repeat the query when the cause is fixed.");
  if (optOut !== undefined) sentences.push(`To accept an incomplete result, pass ${optOut}.`);
  return sentences.join(" ");
}

function printTime(ms: number): string {
  return new Date(ms).toISOString();
}
