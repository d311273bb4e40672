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
  return stages.flatMap((stage): Stage[] => {
    const filter = stage.kind === "label-filter" ? passIfMissing(stage.filter, outside) : undefined;
    return filter === undefined ? [] : [{ kind: "label-filter", filter }];
  });
}

/** Weakens a filter, so that it fails only on the values of fields. Undefined passes everything. */
function passIfMissing(filter: LabelFilter, outside: readonly string[]): LabelFilter | undefined {
  if ("left" in filter) {
    const left = passIfMissing(filter.left, outside);
    const right = passIfMissing(filter.right, outside);
    if (left && right) return { kind: filter.kind, left, right };
    return filter.kind === "and" ? (left ?? right) : undefined;
  }
  if (!testsOnlyFields(filter, outside)) return undefined;
  const name = comparedName(filter);
  return {
    kind: "or",
    left: { kind: "string", matcher: { name, op: "=", value: "" } },
    right: filter,
  };
}

/**
 * Takes the stages after a parser, and returns label filters that suffice for a line to pass them all,
 * provided that the parser has set each tested field and that no filter fails to convert one.
 */
export function listSufficientFilters(
  stages: readonly Stage[],
  outside: readonly string[],
): Stage[] | undefined {
  const deciding = stages.slice(0, stages.findLastIndex(({ kind }) => kind !== "drop") + 1);
  if (takeWhileFieldsStay(deciding).length < deciding.length) return undefined;
  const filters: Stage[] = [];
  let mayHaveError = true;
  for (const stage of deciding) {
    if (stage.kind === "line-filter") return undefined;
    if (stage.kind !== "label-filter") {
      mayHaveError = !dropsErrors(stage) && (mayHaveError || !TRAITS[stage.kind].cannotFail);
    } else if (mayHaveError || !requiresNoError(stage.filter)) {
      const filter = keepFieldTests(stage.filter, outside);
      if (filter === undefined) return undefined;
      filters.push({ kind: "label-filter", filter });
    }
  }
  return filters;
}

function requiresNoError(filter: LabelFilter): boolean {
  if (filter.kind !== "string") return false;
  const { name, op, value } = filter.matcher;
  return name === ERROR && op === "=" && value === "";
}

/** Leaves out only the right side of an `or`, which cannot set an error once the left has passed. */
function keepFieldTests(filter: LabelFilter, outside: readonly string[]): LabelFilter | undefined {
  if (testsOnlyFields(filter, outside)) return filter;
  if (!("left" in filter)) return undefined;
  const left = keepFieldTests(filter.left, outside);
  if (filter.kind === "or") return left;
  const right = keepFieldTests(filter.right, outside);
  return left && right && { kind: "and", left, right };
}

function testsOnlyFields(filter: LabelFilter, outside: readonly string[]): boolean {
  if ("left" in filter)
    return testsOnlyFields(filter.left, outside) && testsOnlyFields(filter.right, outside);
  const name = comparedName(filter);
  return (
    filter.kind !== "ip" &&
    !name.startsWith("__") &&
    !name.startsWith(TEXT_MATCH_PREFIX) &&
    bareName(name) === name &&
    !outside.includes(name)
  );
}
