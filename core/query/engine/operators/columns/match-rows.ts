/**
 * Evaluates a predicate against a row group of the index. The index cannot always decide a
 * predicate, so the result has two sets: the rows that possibly match, and the rows that certainly
 * match.
 */

import { rawBytes } from "../../../../lib/bytes/raw-text.ts";
import { decodeText } from "../../../../logql/stages/decode-text.ts";
import { compileRegexPredicate } from "../../../../logql/stages/label-filter.ts";
import { ANY_METADATA } from "../../../../model/matcher.ts";
import {
  ABSENT,
  type Column,
  FIRST_VALUE,
  type IndexAccess,
  type RowMatch,
  type RowSearch,
  type RowSet,
  UNKNOWN,
} from "../../../../ports/chunk-index.ts";
import { expandColumn, rowsWithCodes } from "../../../../storage/segment/column.ts";
import { complement, intersect, union } from "../../../../storage/segment/row-set.ts";
import { type Predicate, TRUE } from "../../plan/predicate.ts";

/** The middle of `\u005cu0061`, which becomes `a` when it is unescaped twice. */
const NESTED_ESCAPE = rawBytes("5cu0");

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
    case "metadata-regex": {
      const column = await group.metadata(predicate.name, access);
      return possibleOnly(matchColumn(column, predicate.pattern, group.rows));
    }
    case "escaped": {
      const [rows, nested] = await Promise.all([
        group.escapedRows(access),
        predicate.isNested ? group.searchLines(NESTED_ESCAPE, true, access) : undefined,
      ]);
      return possibleOnly(union(rows, nested?.possible ?? "none"));
    }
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

/** The pipeline tests the values again, so only a few are worth testing here. */
const MAX_TESTED_VALUES = 64;

function matchColumn(column: Column | undefined, pattern: string, rows: number): RowSet {
  const test = compileRegexPredicate(pattern);
  if (column === undefined) return test("") ? "all" : "none";
  const { text, offsets } = column;
  if (offsets.length > MAX_TESTED_VALUES) return "all";
  const matches = new Uint8Array(Math.max(FIRST_VALUE, offsets.length - 1));
  matches[ABSENT] = Number(test(""));
  matches[UNKNOWN] = 1;
  for (let code = FIRST_VALUE; code < matches.length; code++)
    matches[code] = Number(test(decodeText(text, offsets[code]!, offsets[code + 1]!)));
  return matches.includes(0) ? rowsWithCodes(expandColumn(column, rows).codes, matches) : "all";
}

function possibleOnly(possible: RowSet): RowMatch {
  return { possible, certain: "none" };
}
