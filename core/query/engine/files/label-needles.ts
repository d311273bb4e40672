/**
 * Derives a text search from a pipeline's label filters, so that most lines of a file need not be
 * parsed. It uses the conditions by which index segments skip rows.
 */

import { LINE_LABELS } from "../../../analysis/logfile/line-labels.ts";
import { escapeRegex } from "../../../lib/text/escape-regex.ts";
import { compileNeedleSearch, type NeedleSearch } from "../../../logql/stages/needle-search.ts";
import type { Labels } from "../../../model/labels.ts";
import { ANY_METADATA } from "../../../model/matcher.ts";
import { sourceNames } from "../plan/label-usage.ts";
import { combineForStream, type LabelPredicate, type Predicate } from "../plan/predicate.ts";

/** Returns a search that finds at least the lines of this stream that pass the filters, if any does. */
export function compileLabelNeedles(
  predicates: readonly LabelPredicate[],
  labels: Labels,
): NeedleSearch | undefined {
  const outsideText = [...LINE_LABELS, ...labels.map(([name]) => name)];
  const predicate = combineForStream(predicates, (name) =>
    sourceNames(name).some((source) => outsideText.includes(source)),
  );
  const alternatives = listRegexes(predicate)?.map((match) => ({ match, ip: false }));
  return alternatives?.length ? compileNeedleSearch("|~", alternatives) : undefined;
}

/** Returns regexes of which every line that meets the predicate matches one. */
function listRegexes(predicate: Predicate): string[] | undefined {
  switch (predicate.kind) {
    case "contains":
      return [(predicate.ignoreCase ? "(?i)" : "") + escapeRegex(predicate.text)];
    case "escaped":
      return [String.raw`\\u00`];
    case "metadata":
    case "has-metadata":
      // The only metadata of a file's lines are the labels that were left out above.
      return predicate.name === ANY_METADATA ? undefined : [];
    case "or": {
      const lists = predicate.operands.map(listRegexes);
      return lists.every((list) => list !== undefined) ? [...new Set(lists.flat())] : undefined;
    }
    case "and":
      // The name of a field comes before its value, and is in far more lines.
      return predicate.operands.map(listRegexes).findLast((list) => list !== undefined);
    default:
      return undefined;
  }
}
