/**
 * Evaluates a `regexp` stage without the line's text, where that is possible. Searches put this
 * stage after `json` and `logfmt` for the lines that those parsers miss, so most rows do not
 * depend on it.
 */

import { getGroupNames, parseRegex } from "../../../../lib/regex/parse.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import type { NameTable } from "../../../../logql/stages/name-table.ts";
import { PLACEHOLDER_VALUE } from "../../../../logql/stages/stream-classes.ts";
import type { IndexAccess, RowGroup, RowSet } from "../../../../ports/chunk-index.ts";
import { hasRow } from "../../../../storage/segment/row-set.ts";
import { toIndexCondition } from "../../plan/index-condition.ts";
import { comparedName, hasName, sourceNames } from "../../plan/label-usage.ts";
import { deriveRegexCondition, type Predicate } from "../../plan/predicate.ts";
import { matchRows } from "./match-rows.ts";
import type { Dimension } from "./tuples.ts";
import type { LabelRequirements } from "./value-classes.ts";

export class ColumnRegexp {
  /** Whether the query depends only on whether the pattern matches, and not on the captured text. */
  readonly isPresenceTest: boolean;
  readonly #labelIds: readonly number[];
  readonly #condition: Predicate;

  constructor(pattern: string, names: NameTable, requirements: LabelRequirements) {
    const node = parseRegex(pattern);
    const captured = getGroupNames(node).filter((name) => name !== "");
    this.#labelIds = captured.map((name) => names.id(name));
    this.#condition = toIndexCondition(deriveRegexCondition(node));
    this.isPresenceTest = captured.length === 1 && ignoresValue(captured[0]!, requirements);
  }

  /** Whether an earlier parser has set all of the stage's labels, whose first values win. */
  isRedundant(labels: LabelBuilder): boolean {
    return this.#labelIds.every((id) => labels.isParsed(labels.resolveName(id)));
  }

  /** Sets the label of a presence test. Returns false to drop the row. */
  assumeMatch(labels: LabelBuilder): boolean {
    return labels.extractText(this.#labelIds[0]!, PLACEHOLDER_VALUE);
  }

  /** Returns the code 0 for the rows that the term index rules out, and 1 for the others. */
  async findCandidates(
    group: RowGroup,
    rows: Uint32Array,
    access: IndexAccess,
  ): Promise<Dimension> {
    const { possible } = await matchRows(this.#condition, group, access);
    const codes = new Uint8Array(group.rows);
    if (possible !== "none") flagRows(possible, rows, codes);
    return { codes, firstRow: 0, classes: Int32Array.of(0, 1), size: possible === "none" ? 1 : 2 };
  }
}

function flagRows(set: RowSet, rows: Uint32Array, flags: Uint8Array): void {
  for (let position = 0; position < rows.length; position++)
    if (hasRow(set, rows[position]!)) flags[rows[position]!] = 1;
}

function ignoresValue(name: string, { usage, unwrap }: LabelRequirements): boolean {
  const isSameField = (label: string) => sourceNames(label).includes(name);
  if (name.startsWith("__") || hasName(usage.verbatim, name)) return false;
  if (unwrap !== undefined && isSameField(unwrap.name)) return false;
  return usage.comparisons
    .filter((comparison) => isSameField(comparedName(comparison)))
    .every((comparison) => comparison.kind === "string" && comparison.matcher.value === "");
}
