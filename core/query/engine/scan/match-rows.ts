/**
 * Evaluates a predicate against a row group of the index. The index cannot always decide a
 * predicate, so the result has two sets: the rows that possibly match, and the rows that certainly
 * match.
 */

import { rawBytes } from "../../../lib/bytes/raw-text.ts";
import { ANY_METADATA } from "../../../model/matcher.ts";
import type { IndexAccess, RowMatch, RowSearch, RowSet } from "../../../ports/chunk-index.ts";
import { complement, intersect, union } from "../../../storage/segment/row-set.ts";
import { type Predicate, TRUE } from "../plan/predicate.ts";

/**
 * If the index decides every row, `possible` and `certain` are the same object, so callers can test
 * for that with `===`.
 */
export async function matchRows(
  predicate: Predicate,
  group: RowSearch,
  access: IndexAccess,
): Promise<RowMatch> {
  switch (predicate.kind) {
    case "and":
    case "or": {
      if (predicate === TRUE) return { possible: "all", certain: "all" };
      const results = await Promise.all(
        predicate.operands.map((operand) => matchRows(operand, group, access)),
      );
      const combine = (sets: RowSet[]) =>
        predicate.kind === "and" ? sets.reduce(intersect, "all") : sets.reduce(union, "none");
      const possible = combine(results.map((operand) => operand.possible));
      const isExact = results.every((operand) => operand.possible === operand.certain);
      return {
        possible,
        certain: isExact ? possible : combine(results.map((operand) => operand.certain)),
      };
    }
    case "not": {
      const inner = await matchRows(predicate.operand, group, access);
      const possible = complement(inner.certain);
      const isExact = inner.possible === inner.certain;
      return { possible, certain: isExact ? possible : complement(inner.possible) };
    }
    case "contains":
      return await group.searchLines(rawBytes(predicate.text), predicate.ignoreCase, access);
    case "metadata":
      return possibleOnly(await searchMetadata(predicate, group, access));
    case "has-metadata":
      return possibleOnly((await group.metadata(predicate.name, access)) ? "all" : "none");
    case "escaped":
      return possibleOnly(await group.escapedRows(access));
    case "undecided":
      return possibleOnly("all");
  }
}

async function searchMetadata(
  { name, value }: { name: string; value: string },
  group: RowSearch,
  access: IndexAccess,
): Promise<RowSet> {
  const names = name === ANY_METADATA ? await group.metadataNames(access) : [name];
  if (names === undefined) return "all";
  const searches = names.map((candidate) => group.searchMetadata(candidate, value, access));
  return (await Promise.all(searches)).reduce(union, "none");
}

function possibleOnly(possible: RowSet): RowMatch {
  return { possible, certain: "none" };
}
