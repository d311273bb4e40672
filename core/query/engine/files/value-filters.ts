/**
 * Derives filters that can run right after a parser. Later parsers add fields but replace none, so
 * a value that fails a later filter rules its line out at once.
 */

import { TEXT_MATCH_PREFIX } from "../../../logql/search/text-conditions.ts";
import { DETAILS, ERROR } from "../../../logql/stages/error-labels.ts";
import { bareName } from "../../../logql/stages/name-table.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import { comparedName, readsError } from "../plan/label-usage.ts";

export const DROP_ERRORS: Stage = { kind: "drop", names: [{ name: ERROR }, { name: DETAILS }] };

export function dropsErrors(stage: Stage): boolean {
  return dropsOnly(stage, [ERROR, DETAILS]);
}

/** Whether the stage drops exactly these labels, whatever their values. */
export function dropsOnly(stage: Stage, labels: readonly string[]): boolean {
  return (
    stage.kind === "drop" &&
    stage.names.length === labels.length &&
    stage.names.every(({ name, matcher }, index) => name === labels[index] && !matcher)
  );
}

/** Takes the stages after a parser, and returns those before the first that may change a field. */
export function takeWhileFieldsStay(stages: readonly Stage[]): Stage[] {
  const kept: Stage[] = [];
  let mayHaveError = true;
  for (const stage of stages) {
    const { isFilter, values } = TRAITS[stage.kind];
    // A parser with arguments replaces the labels that it names.
    const addsFields =
      values !== undefined && !("extractions" in stage && stage.extractions.length > 0);
    if (dropsErrors(stage)) mayHaveError = false;
    else if (!(isFilter || addsFields)) break;
    // Such a filter depends on more than the parser's fields.
    if (!(mayHaveError && readsError(stage))) kept.push(stage);
  }
  return kept;
}

/** Returns the stages' label filters, weakened to pass a missing field and the labels in `outside`. */
export function listValueFilters(stages: readonly Stage[], outside: readonly string[]): Stage[] {
  const isField = (name: string) =>
    !name.startsWith("__") &&
    !name.startsWith(TEXT_MATCH_PREFIX) &&
    bareName(name) === name &&
    !outside.includes(name);
  return stages.flatMap((stage): Stage[] => {
    const filter = stage.kind === "label-filter" ? passIfMissing(stage.filter, isField) : undefined;
    return filter === undefined ? [] : [{ kind: "label-filter", filter }];
  });
}

/** Weakens a filter, so that it fails only on the values of fields. Undefined passes everything. */
function passIfMissing(
  filter: LabelFilter,
  isField: (name: string) => boolean,
): LabelFilter | undefined {
  if ("left" in filter) {
    const left = passIfMissing(filter.left, isField);
    const right = passIfMissing(filter.right, isField);
    if (left && right) return { kind: filter.kind, left, right };
    return filter.kind === "and" ? (left ?? right) : undefined;
  }
  const name = comparedName(filter);
  if (filter.kind === "ip" || !isField(name)) return undefined;
  return {
    kind: "or",
    left: { kind: "string", matcher: { name, op: "=", value: "" } },
    right: filter,
  };
}
