/**
 * Rules out the records of an export that cannot pass a query's label filters, before their times,
 * levels and fields are read. The query's pipeline still decides about the others.
 *
 * A record is ruled out by the value of a field, because no later parser replaces one. If it does
 * not mention any of the fields, it is ruled out by the stages that read its plain text.
 */

import {
  LINE_LABELS,
  RECORD_LABEL,
  SAVED_LINE_LABEL,
} from "../../../analysis/logfile/line-labels.ts";
import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { FieldLines } from "../../../analysis/logfile/records/field-lines.ts";
import { listImpliedNames, type RecordFormat } from "../../../analysis/logfile/records/record.ts";
import { TEXT_MATCH_PREFIX } from "../../../logql/search/text-conditions.ts";
import { DETAILS, ERROR } from "../../../logql/stages/error-labels.ts";
import { bareName } from "../../../logql/stages/name-table.ts";
import { sanitizeName } from "../../../logql/stages/sanitize.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import { comparedName, labelUsage, readsError } from "../plan/label-usage.ts";
import { planLogScan } from "../plan/physical.ts";
import { hasColours } from "./file-reader.ts";
import { LineSelector } from "./line-selector.ts";

/** If nearly all records mention a field, the search for the others pauses for some parts. */
const MIN_UNMENTIONED_SHARE = 0.002;
const PARTS_TO_SKIP = 8;
const DROP_ERRORS: Stage = { kind: "drop", names: [{ name: ERROR }, { name: DETAILS }] };

/** Removes records from `bounds`, and returns the original indexes of the rest, unless all remain. */
export type RecordSelector = (text: Uint8Array, bounds: LineBounds) => Uint32Array | undefined;

/** Returns undefined unless the query filters by the fields of records. */
export function createRecordSelector(
  log: LogExpr,
  format: RecordFormat,
  stream: StreamId,
  search: ByteSearch,
): RecordSelector | undefined {
  const stages = findStagesAfterFields(log.stages);
  const outside = [...LINE_LABELS, ...stream.labels.map(([name]) => name)];
  const isField = (name: string) =>
    !name.startsWith("__") &&
    !name.startsWith(TEXT_MATCH_PREFIX) &&
    bareName(name) === name &&
    !outside.includes(name);
  const filters = stages.flatMap((stage): Stage[] => {
    const filter = stage.kind === "label-filter" ? passIfMissing(stage.filter, isField) : undefined;
    return filter === undefined ? [] : [{ kind: "label-filter", filter }];
  });
  if (filters.length === 0) return undefined;
  const compile = (...stages: Stage[]) => new LineSelector(planLogScan({ ...log, stages }), search);
  const lines = new FieldLines(format, new Set(listTestedLabels(filters)));
  const byValue = compile({ kind: "json", extractions: [] }, DROP_ERRORS, ...filters);
  const words = listMentions(stages, format);
  const byText = words && {
    unmentioned: compile(
      ...words.map((match): Stage => ({ kind: "line-filter", op: "!=", match, ip: false, or: [] })),
    ),
    passing: compile(...stages),
  };
  const scratch = new LineBounds();
  let partsToSkip = 0;

  const selectByText = (text: Uint8Array, bounds: LineBounds) => {
    if (byText === undefined || partsToSkip-- > 0) return undefined;
    scratch.count = 0;
    scratch.addAll(bounds);
    const unmentioned = byText.unmentioned.narrow(text, scratch, stream);
    if (unmentioned.length <= MIN_UNMENTIONED_SHARE * bounds.count) partsToSkip = PARTS_TO_SKIP;
    const isDropped = new Uint8Array(bounds.count);
    for (const row of unmentioned) isDropped[row] = 1;
    for (const index of byText.passing.narrow(text, scratch, stream))
      isDropped[unmentioned[index]!] = 0;
    const rows = new Uint32Array(bounds.count)
      .map((_, row) => row)
      .filter((row) => isDropped[row] === 0);
    bounds.keep(rows);
    return rows;
  };

  return (text, bounds) => {
    if (hasColours(text, search)) return undefined;
    const earlier = selectByText(text, bounds);
    lines.write(text, bounds);
    const rows = byValue.narrow(lines.text, lines.bounds, stream);
    bounds.keep(rows);
    return earlier === undefined ? rows : rows.map((row) => earlier[row]!);
  };
}

/**
 * Returns the stages after the `| json` that parses the fields of records, up to the first one that
 * may change a field or the line.
 */
function findStagesAfterFields(stages: readonly Stage[]): readonly Stage[] {
  const first = stages.findIndex(
    (stage) => stage.kind === "line-format" && stage.template.includes(RECORD_LABEL),
  );
  const last = stages.findIndex(
    (stage) => stage.kind === "drop" && stage.names[0]?.name === SAVED_LINE_LABEL,
  );
  const json = stages[first + 1];
  if (
    first < 0 ||
    last < first ||
    json?.kind !== "json" ||
    json.extractions.length > 0 ||
    json.arrays
  )
    return [];
  const setsNoField = (stage: Stage) =>
    TRAITS[stage.kind].isFilter ||
    (stage.kind === "label-format" &&
      stage.formats.every(
        ({ kind, name }) =>
          kind === "template" && [SAVED_LINE_LABEL, ...LINE_LABELS].includes(name),
      ));
  if (!stages.slice(0, first).every(setsNoField)) return [];
  const kept: Stage[] = [];
  let mayHaveError = true;
  for (const stage of stages.slice(last + 1)) {
    const { isFilter, values } = TRAITS[stage.kind];
    // A parser with arguments replaces the labels that it names.
    const addsFields =
      values !== undefined && !("extractions" in stage && stage.extractions.length > 0);
    if (JSON.stringify(stage) === JSON.stringify(DROP_ERRORS)) mayHaveError = false;
    else if (!(isFilter || addsFields)) break;
    // The error may come from the fields, which the text alone does not show.
    if (!(mayHaveError && readsError(stage))) kept.push(stage);
  }
  return kept;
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

/** Returns texts of which a record contains one if it has a field that the stages test. */
function listMentions(stages: readonly Stage[], format: RecordFormat): string[] | undefined {
  const implied = listImpliedNames(format).map(sanitizeName);
  const names = listTestedLabels(stages).filter((name) => name !== ERROR);
  if (
    names.some((name) => implied.includes(name) || name.startsWith("__") || bareName(name) !== name)
  )
    return undefined;
  // An underscore stands for any other character, and an escape can spell any name.
  return [...names.map((name) => name.split("_").sort((a, b) => b.length - a.length)[0]!), "\\u00"];
}

function listTestedLabels(stages: readonly Stage[]): string[] {
  return [...new Set(labelUsage(stages, undefined).comparisons.map(comparedName))];
}
