/**
 * A query's warning means that its result may be wrong, unless it is marked as a note. The mark is
 * part of the text, so it survives every protocol, and a reader that does not know it errs on the
 * safe side.
 */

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

export const NO_SIZES_WARNING =
  "boltdb-shipper periods are not counted, because that index has no sizes; compact migrate --index tsdb adds them";

export const INCOMPLETE_RESULTS_METRIC = "lokits_incomplete_results_total";
