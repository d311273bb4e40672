/**
 * Speeds up searches for an ID, such as a trace ID. It builds a filter with which a source skips
 * the row groups (batches of indexed lines) that lack the ID, before it lists any chunks. Other
 * searches get no filter: they match in most row groups, and a query with a limit should not
 * search its whole time range first.
 */

import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { IndexAccess } from "../../../ports/chunk-index.ts";
import type { GroupFilter } from "../../../ports/log-source.ts";
import { isIndexFailure } from "../groups/index-failure.ts";
import { matchRows } from "../operators/columns/match-rows.ts";
import type { Consumer } from "../plan/physical.ts";
import { and, combineForStream, countSearches, type Predicate } from "../plan/predicate.ts";

/** An ID has a digit in a long run of letters and digits, as hashes and UUIDs do. */
const LONG_TOKENS = /[a-z\d]{12,}/gi;

/** Whether every match of the pipeline must contain an ID. */
export function searchesForId({ linePredicate, labelPredicates }: Consumer): boolean {
  return (
    requiresId(linePredicate) || labelPredicates.some(({ predicate }) => requiresId(predicate))
  );
}

/** Builds the filter for a pipeline. Returns undefined unless every match must contain an ID. */
export function createIdFilter(consumer: Consumer, access: IndexAccess): GroupFilter | undefined {
  const conditions = [
    { names: [], predicate: consumer.linePredicate },
    ...consumer.labelPredicates,
  ];
  const idConditions = conditions.filter(({ predicate }) => requiresId(predicate));
  const searches = countSearches(and(idConditions.map(({ predicate }) => predicate)));
  if (
    searches === 0 ||
    searches > FAST_PATHS.idFilter.thresholds.maxSearches ||
    !FAST_PATHS.idFilter.take()
  )
    return undefined;
  return (streamLabelNames) => {
    const required = combineForStream(idConditions, (name) => streamLabelNames.has(name));
    return async (group) => {
      try {
        const { possible } = await matchRows(required, group, access);
        return possible;
      } catch (error) {
        if (!isIndexFailure(error)) throw error;
        return "unreadable";
      }
    };
  };
}

function requiresId(predicate: Predicate): boolean {
  switch (predicate.kind) {
    case "and":
      return predicate.operands.some(requiresId);
    case "or":
      // A parsed ID may also hide behind escapes, but hardly any line has those.
      return predicate.operands.every(
        (operand) => operand.kind === "escaped" || requiresId(operand),
      );
    case "contains":
      return hasId(predicate.text);
    case "metadata":
      return hasId(predicate.value);
    default:
      return false;
  }
}

function hasId(text: string): boolean {
  return text.match(LONG_TOKENS)?.some((token) => /\d/.test(token)) ?? false;
}
