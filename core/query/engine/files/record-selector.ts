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
import { ERROR } from "../../../logql/stages/error-labels.ts";
import { bareName } from "../../../logql/stages/name-table.ts";
import { sanitizeName } from "../../../logql/stages/sanitize.ts";
import { templateTexts } from "../../../logql/stages/template.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import type { StreamId } from "../../../model/block.ts";
import { comparedName, labelUsage } from "../plan/label-usage.ts";
import { planLogScan } from "../plan/physical.ts";
import { hasColours } from "./file-reader.ts";
import { LineSelector } from "./line-selector.ts";
import {
  DROP_ERRORS,
  listSufficientFilters,
  listValueFilters,
  takeWhileFieldsStay,
} from "./value-filters.ts";

/** If nearly all records mention a field, the search for the others pauses for some parts. */
const MIN_UNMENTIONED_SHARE = 0.002;
const PARTS_TO_SKIP = 16;
const PARSE_JSON: Stage = { kind: "json", extractions: [] };

/** Removes records from `bounds`, and returns the original indexes of the rest, unless all remain. */
export type RecordSelector = (text: Uint8Array, bounds: LineBounds) => Uint32Array | undefined;

/** Whether the stages parse the fields of records, which the scan must then supply in a label. */
export function readsRecords({ stages }: Pick<LogExpr, "stages">): boolean {
  return stages.flatMap(templateTexts).some((template) => template.includes(RECORD_LABEL));
}

/**
 * Returns undefined unless the query filters by fields. Without a format, a record is a line with a
 * prefix. With `onMatches`, the records whose fields prove a match are counted and removed too. The
 * caller must then have applied the query's leading line filters.
 */
export function createRecordSelector(
  log: LogExpr,
  format: RecordFormat | undefined,
  stream: StreamId,
  onMatches?: (count: number) => void,
): RecordSelector | undefined {
  const { before, after } = splitAtFields(log.stages);
  const stages = takeWhileFieldsStay(after);
  const outside = [...LINE_LABELS, ...stream.labels.map(([name]) => name)];
  const filters = listValueFilters(stages, outside);
  if (filters.length === 0) return undefined;
  const hasOtherFilters = before
    .slice(before.findIndex(({ kind }) => kind !== "line-filter"))
    .some(({ kind }) => TRAITS[kind].isFilter);
  const sufficient =
    onMatches && !hasOtherFilters ? listSufficientFilters(after, outside) : undefined;
  const compile = (...stages: Stage[]) => new LineSelector(planLogScan({ ...log, stages }));
  const lines = new FieldLines(format, new Set(listTestedLabels(filters.concat(sufficient ?? []))));
  const byValue = compile(PARSE_JSON, DROP_ERRORS, ...filters);
  const matching = sufficient && compile(PARSE_JSON, DROP_ERRORS, ...requireValues(sufficient));
  const selectByValue: RecordSelector = (text, bounds) => {
    lines.write(text, bounds);
    let rows = byValue.narrow(lines.text, lines.bounds, stream);
    if (matching !== undefined) {
      const matches = matching.narrow(lines.text, lines.bounds, stream);
      onMatches!(matches.length);
      rows = removeIndexes(rows, matches);
    }
    bounds.keep(rows);
    return rows;
  };
  let byText: LineSelector | undefined;
  const scratch = new LineBounds();

  /** Decides about the records that contain none of the words. */
  const createTextSelector = (words: readonly string[]): RecordSelector => {
    const lacksWords = compile(
      ...words.map((match): Stage => ({ kind: "line-filter", op: "!=", match, ip: false, or: [] })),
    );
    let partsToSkip = 0;
    return (text, bounds) => {
      if (partsToSkip-- > 0) return undefined;
      scratch.count = 0;
      scratch.addAll(bounds);
      const unmentioned = lacksWords.narrow(text, scratch, stream);
      if (unmentioned.length <= MIN_UNMENTIONED_SHARE * bounds.count) {
        partsToSkip = PARTS_TO_SKIP;
        return undefined;
      }
      byText ??= compile(...stages);
      const passing = byText.narrow(text, scratch, stream);
      const rows =
        unmentioned.length === bounds.count
          ? passing
          : listRemaining(bounds.count, unmentioned, passing);
      bounds.keep(rows);
      return rows;
    };
  };

  // Behind a mere prefix, only a JSON object has fields.
  const wordLists = [format === undefined ? ["{"] : undefined, listMentions(stages, format)];
  const selectors = [
    ...wordLists.filter((words) => words !== undefined).map(createTextSelector),
    selectByValue,
  ];
  return (text, bounds) => {
    if (hasColours(text)) return undefined;
    return selectors.reduce((earlier: Uint32Array | undefined, select) => {
      const rows = select(text, bounds);
      return earlier && rows ? rows.map((row) => earlier[row]!) : (rows ?? earlier);
    }, undefined);
  };
}

/** Makes the filters fail if one of their labels is missing or cannot be converted. */
function requireValues(filters: readonly Stage[]): Stage[] {
  const compareWithEmpty = (name: string, op: "=" | "!="): Stage => ({
    kind: "label-filter",
    filter: { kind: "string", matcher: { name, op, value: "" } },
  });
  const present = listTestedLabels(filters).map((name) => compareWithEmpty(name, "!="));
  return [...present, ...filters, compareWithEmpty(ERROR, "=")];
}

/** The indexes ascend. */
function removeIndexes(rows: Uint32Array, indexes: Uint32Array): Uint32Array {
  const rest = new Uint32Array(rows.length - indexes.length);
  for (let index = 0, removed = 0; index - removed < rest.length; index++) {
    if (removed < indexes.length && indexes[removed] === index) removed++;
    else rest[index - removed] = rows[index]!;
  }
  return rest;
}

/** Returns the rows that were not tested, or whose index in `tested` is in `passing`. */
function listRemaining(count: number, tested: Uint32Array, passing: Uint32Array): Uint32Array {
  const isDropped = new Uint8Array(count);
  for (let index = 0; index < tested.length; index++) isDropped[tested[index]!] = 1;
  for (let index = 0; index < passing.length; index++) isDropped[tested[passing[index]!]!] = 0;
  const rows = new Uint32Array(count - tested.length + passing.length);
  for (let row = 0, size = 0; row < count; row++) if (isDropped[row] === 0) rows[size++] = row;
  return rows;
}

/**
 * Splits a query where it has parsed the fields of records and restored their lines. Both parts are
 * empty if it does not do so, or sets a field earlier.
 */
function splitAtFields(stages: readonly Stage[]): { before: Stage[]; after: Stage[] } {
  const none = { before: [], after: [] };
  const first = stages.findIndex(({ kind }) => kind === "line-format");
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
    return none;
  const setsNoField = (stage: Stage) =>
    TRAITS[stage.kind].isFilter ||
    (stage.kind === "label-format" &&
      stage.formats.every(
        ({ kind, name }) =>
          kind === "template" && [SAVED_LINE_LABEL, ...LINE_LABELS].includes(name),
      ));
  if (!stages.slice(0, first).every(setsNoField)) return none;
  return { before: stages.slice(0, last + 1), after: stages.slice(last + 1) };
}

/** Returns texts of which a record contains one if it has a field that the stages test. */
function listMentions(
  stages: readonly Stage[],
  format: RecordFormat | undefined,
): string[] | undefined {
  const implied = format ? listImpliedNames(format).map(sanitizeName) : [];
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
