/** Evaluates predicates against a row group in three-valued logic, on bitmaps. */
import { rawBytes } from "../../bytes/raw-text.ts";
import type { IndexAccess, RowGroup, RowMatch, RowSet } from "../../ports/chunk-index.ts";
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
      const combine = predicate.kind === "and" ? intersection : union;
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

export function intersection(sets: readonly RowSet[]): RowSet {
  if (sets.includes("none")) return "none";
  const bitmaps = sets.filter((set) => typeof set !== "string");
  if (bitmaps.length <= 1) return bitmaps[0] ?? "all";
  const result = bitmaps.pop()!.slice();
  for (const bitmap of bitmaps)
    for (let at = 0; at < result.length; at++) result[at]! &= bitmap[at]!;
  return result;
}

export function union(sets: readonly RowSet[]): RowSet {
  if (sets.includes("all")) return "all";
  const bitmaps = sets.filter((set) => typeof set !== "string");
  if (bitmaps.length <= 1) return bitmaps[0] ?? "none";
  const result = bitmaps.pop()!.slice();
  for (const bitmap of bitmaps)
    for (let at = 0; at < result.length; at++) result[at]! |= bitmap[at]!;
  return result;
}

function complement(set: RowSet): RowSet {
  if (typeof set === "string") return set === "all" ? "none" : "all";
  return set.map((word) => ~word);
}

export function hasRow(set: RowSet, row: number): boolean {
  return typeof set === "string" ? set === "all" : (set[row >> 5]! & (1 << (row & 31))) !== 0;
}

/** The bits of a word that lie in [first, end). */
function maskedWord(bitmap: Int32Array, index: number, first: number, end: number): number {
  let word = bitmap[index]!;
  if (index === first >> 5) word &= -1 << (first & 31);
  if (index === end >> 5) word &= ~(-1 << (end & 31));
  return word;
}

export function countRows(set: RowSet, first: number, end: number): number {
  if (typeof set === "string") return set === "all" ? end - first : 0;
  let count = 0;
  for (let index = first >> 5; index << 5 < end; index++)
    for (let word = maskedWord(set, index, first, end); word !== 0; word &= word - 1) count++;
  return count;
}

/** Writes the set's rows in [first, end) to `out` from `at` on. Returns the next position. */
export function listRows(
  set: RowSet,
  first: number,
  end: number,
  out: Uint32Array | number[],
  at: number,
) {
  if (set === "all") for (let row = first; row < end; row++) out[at++] = row;
  if (typeof set === "string") return at;
  for (let index = first >> 5; index << 5 < end; index++) {
    for (let word = maskedWord(set, index, first, end); word !== 0; word &= word - 1)
      out[at++] = (index << 5) + 31 - Math.clz32(word & -word);
  }
  return at;
}
