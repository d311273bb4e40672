/** Evaluates predicates against a row group in three-valued logic, on bitmaps. */
import { rawBytes } from "../../../lib/bytes/raw-text.ts";
import type { IndexAccess, RowGroup, RowMatch, RowSet } from "../../../ports/chunk-index.ts";
import { complement, intersect, union } from "../../../storage/segment/row-set.ts";
import type { Predicate } from "../plan/predicate.ts";

export async function matchRows(
  predicate: Predicate,
  group: RowGroup,
  access: IndexAccess,
): Promise<RowMatch> {
  switch (predicate.kind) {
    case "and":
    case "or": {
      const all = await Promise.all(predicate.operands.map((it) => matchRows(it, group, access)));
      const combine = (sets: RowSet[]) =>
        predicate.kind === "and" ? sets.reduce(intersect, "all") : sets.reduce(union, "none");
      const possible = combine(all.map((it) => it.possible));
      const isExact = all.every((it) => it.possible === it.certain);
      return { possible, certain: isExact ? possible : combine(all.map((it) => it.certain)) };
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
      return candidates(await group.searchMetadata(predicate.name, predicate.value, access));
    case "escaped":
      return candidates(await group.escapedRows(access));
    case "undecided":
      return candidates("all");
  }
}

function candidates(possible: RowSet): RowMatch {
  return { possible, certain: "none" };
}
