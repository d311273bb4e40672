/**
 * Implements the parser stages over columns, without reading line text. Each row (log line) has the
 * integer code of its shape: the list of fields in the line, and the column that holds each value.
 * The columns come from the index, or from ../text/extractor.ts.
 *
 * A parser first turns each shape into a `ShapePlan`, which lists the labels to set. Applying the
 * plan to a row makes the same calls on the label builder, in the same order, as the text parser
 * would. Both steps return undefined when the columns are not sufficient and the line's text must be
 * parsed.
 */

import { ERROR } from "../../../../logql/stages/error-labels.ts";
import { MAX_DEPTH } from "../../../../logql/stages/json.ts";
import { JSON_ERROR, JSON_ERROR_DETAILS } from "../../../../logql/stages/json-scan.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import { mayBeColouredKey } from "../../../../logql/stages/logfmt.ts";
import type { NameTable } from "../../../../logql/stages/name-table.ts";
import { type ParserHints, wantsName } from "../../../../logql/stages/parser-hints.ts";
import {
  type PathStep,
  parseJsonPath,
  parseLogfmtKey,
} from "../../../../logql/stages/path-parser.ts";
import { nestedLabelName, sanitizeName } from "../../../../logql/stages/sanitize.ts";
import { NOT_AN_OBJECT_ERROR } from "../../../../logql/stages/unpack.ts";
import type { ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import {
  ABSENT,
  type JsonField,
  type JsonShape,
  type LogfmtShape,
  UNKNOWN,
} from "../../../../ports/chunk-index.ts";
import { hasName, type NameSet, sourceNames } from "../../plan/label-usage.ts";

type JsonStage = Extract<ParserStage, { kind: "json" }>;
type LogfmtStage = Extract<ParserStage, { kind: "logfmt" }>;

/**
 * Special column numbers, for a JSON path that is missing from the line and for a value that is
 * `null` or known to be empty.
 */
const MISSING_PATH = -1;
export const EMPTY_VALUE = -2;
/**
 * Stands in for a column number when the query only needs to know that a field is not empty. That
 * column is then not read.
 */
export const NOT_EMPTY = -3;

/** What a parser does with the rows of one shape. Shapes with equal plans behave alike. */
export interface ShapePlan {
  /** The labels to set: the ID of each label name, and the column that holds its value. */
  readonly fields: readonly { readonly id: number; readonly column: number }[];
  readonly error?: string | undefined;
  /** Set for the plan of `json` on a line that starts with a brace. */
  readonly isObject?: boolean;
  /** Set if a logfmt key may start with a colour code. */
  readonly isColoured?: boolean;
  /** True if the logfmt line may also contain keys without values, or syntax errors. */
  readonly isLoose?: boolean;
  /** Set if the lines have the fields in any order. */
  readonly isUnordered?: boolean;
  /** Then also: the sets of columns that may set the same label, so that their order matters. */
  readonly rivals?: readonly (readonly number[])[];
  /** Set if a line filter drops the rows. */
  readonly isDropped?: boolean;
}

/** The captures that `pattern` or `regexp` has found in a line, in their order. */
type CaptureShape = Pick<LogfmtShape, "fields">;

/** The name of the field that has the line for `unpack`. No label has it. */
export const ENTRY_COLUMN = "#entry";

/** The top-level strings that `unpack` reads, starting with ENTRY_COLUMN. */
type PackedShape = CaptureShape & Pick<JsonShape, "start" | "error">;

/** Gives a parser access to the fields of the row being evaluated. */
export interface FieldReader {
  /** ABSENT if the row lacks a field of its plan, as in extracted columns and within arrays. */
  readCode(column: number): number;
  /** Undefined if the value is UNKNOWN, which becomes the reason why the row needs its text. */
  readField(column: number): string | undefined;
  /** Reports that a label takes its value from a column. */
  onAssigned(id: number, column: number): void;
  /** Returns the column that was last reported for a label of this row. */
  getAssignedColumn(id: number): number | undefined;
}

export interface ColumnParser<Shape = never> {
  /** Returns undefined for a shape that must be parsed from the line's text. */
  plan(shape: Shape): ShapePlan | undefined;
  /**
   * Sets the row's labels. Returns whether the row passes, or undefined if the line's text is
   * needed.
   */
  apply(plan: ShapePlan, labels: LabelBuilder, row: FieldReader): boolean | undefined;
}

export interface ParserContext {
  readonly hints: ParserHints;
  readonly names: NameTable;
  readonly required: NameSet;
  /** Returns the column of a path within the arrays of another column, if there can be one. */
  readonly getArrayPath?: (column: number, steps: readonly PathStep[]) => number | undefined;
}

export function createColumnParser(stage: ParserStage, context: ParserContext): ColumnParser {
  switch (stage.kind) {
    case "json":
      return (stage.extractions.length > 0 ? createJsonPathParser : createJsonParser)(
        stage,
        context,
      );
    case "logfmt":
      return (stage.extractions.length > 0 ? createLogfmtKeyParser : createLogfmtParser)(
        stage,
        context,
      );
    case "unpack":
      return createUnpackParser(stage, context);
    default:
      return createCaptureParser(stage, context);
  }
}

export function isUsedLabel(name: string, { hints, required }: ParserContext): boolean {
  return hasName(required, name) && name !== "" && wantsName(hints, name);
}

function listUsedFields(
  fields: readonly { readonly name: string; readonly column: number }[],
  context: ParserContext,
) {
  const used = [];
  for (let index = 0; index < fields.length; index++) {
    const { name, column } = fields[index]!;
    if (isUsedLabel(name, context)) used.push({ id: context.names.id(name), column });
  }
  return used;
}

function withOrder(
  plan: ShapePlan,
  isUnordered: boolean | undefined,
  { names }: ParserContext,
): ShapePlan {
  if (!isUnordered || plan.fields.length < 2) return plan;
  const groups = Map.groupBy(plan.fields, ({ id }) => sourceNames(names.text(id)).at(-1));
  const columns = Array.from(groups.values(), (group) => group.map(({ column }) => column));
  return { ...plan, isUnordered, rivals: columns.filter(({ length }) => length > 1) };
}

function hasRivals({ rivals }: ShapePlan, row: FieldReader): boolean {
  return (
    rivals?.some(
      (columns) => columns.filter((column) => row.readCode(column) !== ABSENT).length > 1,
    ) === true
  );
}

function countFields({ fields }: ShapePlan, row: FieldReader): number {
  let count = 0;
  for (let index = 0; index < fields.length; index++)
    if (row.readCode(fields[index]!.column) !== ABSENT) count++;
  return count;
}

/**
 * Returns a function that sets labels like a parser without arguments: each must pass its early
 * filter, and parsing stops once all required labels are set. If the order of a row's fields is not
 * known, the row is decided only where every order gives the same result.
 */
function createLabelSetter(stage: ParserStage, { hints }: ParserContext): ColumnParser["apply"] {
  const keepsEmpty = stage.kind !== "logfmt" || stage.keepEmpty;
  const replaces = stage.kind === "unpack";
  const stopsEarly = hints.stopsEarly && !replaces && stage.kind !== "regexp";
  const earlyFilters = [...hints.getEarlyFilters(stage).values()];
  const hasIpFilter = earlyFilters.some(({ kind }) => kind === "ip");
  return (plan, labels, row) => {
    const { fields } = plan;
    let remaining = plan.isUnordered ? countFields(plan, row) : 0;
    const isUnordered = remaining > 1;
    if (isUnordered && (hasRivals(plan, row) || (stopsEarly && labels.isComplete)))
      return undefined;
    // `ip()` passes a row once another filter has failed on it, and a label that was dropped and
    // parsed again counts twice, so that the parser may stop before the field that drops the row.
    const isDropFinal = !isUnordered || !(hasIpFilter || (stopsEarly && labels.deleted.length > 0));
    const { error } = labels;
    let passes = true;
    let unknownColumn: number | undefined;
    for (let index = Number(replaces); index < fields.length; index++) {
      const { id, column } = fields[index]!;
      const code = row.readCode(column);
      if (code === ABSENT) continue;
      remaining--;
      if (code === UNKNOWN) {
        unknownColumn = column;
        if (isUnordered) continue;
        break;
      }
      const value = row.readField(column)!;
      if (value === "" && !keepsEmpty) continue;
      const target = labels.resolveName(id);
      if (replaces || !labels.isParsed(target)) row.onAssigned(target, column);
      if (!(replaces ? labels.replaceText(id, value) : labels.extractText(id, value))) {
        // A filter on `__error__` sees what other filters have set so far.
        if (isUnordered && labels.names.text(id) === ERROR) return undefined;
        if (isDropFinal) return false;
        passes = false;
      }
      if (!stopsEarly || !labels.isComplete) continue;
      if (remaining > 0 || unknownColumn !== undefined) return undefined;
      return isUnordered && labels.error !== error ? undefined : passes;
    }
    if (unknownColumn !== undefined) {
      row.readField(unknownColumn);
      return undefined;
    }
    // A row keeps the error of the first filter that fails on it.
    if (isUnordered && labels.error !== error) return undefined;
    if (plan.error !== undefined) labels.fail(JSON_ERROR, plan.error);
    return passes;
  };
}

/** Sets labels like a parser with explicit extractions: the last value of a repeated name wins. */
function setLabelsLastWins(
  plan: ShapePlan,
  labels: LabelBuilder,
  row: FieldReader,
  setsMissing = true,
) {
  for (const { id, column } of plan.fields) {
    if (column === MISSING_PATH || row.readCode(column) === ABSENT) {
      if (setsMissing && labels.get(id) === undefined) labels.set(id, "");
      continue;
    }
    const value = row.readField(column);
    if (value === undefined) return undefined;
    const target = labels.resolveName(id);
    row.onAssigned(target, column);
    labels.set(target, value);
  }
  if (plan.error !== undefined) labels.fail(JSON_ERROR, plan.error);
  return true;
}

/** The fields of a row group outlive a query, so their names are built once. */
const FIELD_NAMES = new WeakMap<JsonField<PathStep>, string>();

/** Returns the name that `json` gives to a field. */
function getFieldName(field: JsonField<PathStep>): string {
  let name = FIELD_NAMES.get(field);
  if (name === undefined) {
    name = field.path.reduce<string>((prefix, key) => nestedLabelName(prefix, `${key}`), "");
    FIELD_NAMES.set(field, name);
  }
  return name;
}

/** Implements `| json` without explicit extractions. */
function createJsonParser(
  stage: JsonStage,
  context: ParserContext,
): ColumnParser<JsonShape<PathStep>> {
  const plan = ({
    start,
    fields,
    error,
    isUnordered,
  }: JsonShape<PathStep>): ShapePlan | undefined => {
    if (start !== "object") return { fields: [], error: JSON_ERROR_DETAILS.object };
    const used = [];
    for (let index = 0; index < fields.length; index++) {
      const field = fields[index]!;
      if (field.path.length >= MAX_DEPTH || (stage.arrays && field.type === "array"))
        return undefined;
      if (field.type !== "scalar") continue;
      const name = getFieldName(field);
      if (isUsedLabel(name, context))
        used.push({ id: context.names.id(name), column: field.column });
    }
    return withOrder({ fields: used, error, isObject: true }, isUnordered, context);
  };
  const setLabels = createLabelSetter(stage, context);
  return {
    plan,
    apply(shape, labels, row) {
      labels.isJson = shape.isObject ? shape.error === undefined || undefined : false;
      return setLabels(shape, labels, row);
    },
  };
}

/** Implements `| json label="path"`. */
function createJsonPathParser(
  { extractions }: JsonStage,
  context: ParserContext,
): ColumnParser<JsonShape<PathStep>> {
  const { names, required } = context;
  const paths = extractions.map(({ name, path }) => ({ name, steps: parseJsonPath(path) }));
  const plan = (shape: JsonShape<PathStep>): ShapePlan | undefined => {
    if (shape.start === "empty") return { fields: [] };
    if (shape.start === "other") return { fields: [], error: "" };
    // Shapes record the errors of plain `json`. Path extraction is more lenient, so it needs the
    // text.
    if (shape.error !== undefined) return undefined;
    if (shape.start === "array" && paths.some(({ steps }) => typeof steps[0] === "number"))
      return undefined;
    const fields = [];
    for (const { name, steps } of paths) {
      // An unused path matters only if it fails, and shapes vouch for all but the inside of arrays.
      if (!hasName(required, name) && !entersArray(steps)) continue;
      const column = findPath(
        shape,
        steps,
        hasName(required, name) ? context.getArrayPath : undefined,
      );
      if (column === undefined) return undefined;
      if (hasName(required, name)) fields.push({ id: names.id(name), column });
    }
    return { fields };
  };
  return { plan, apply: setLabelsLastWins };
}

export function entersArray(steps: readonly PathStep[]): boolean {
  return steps.some((step) => typeof step === "number");
}

/**
 * Returns the column of a JSON path, or MISSING_PATH or EMPTY_VALUE. Returns undefined if the text
 * is needed, because the path ends at an object or meets an array that has no column.
 */
function findPath(
  { fields }: JsonShape<PathStep>,
  steps: readonly PathStep[],
  getArrayPath: ParserContext["getArrayPath"],
): number | undefined {
  for (const { path, type, column } of fields) {
    // Consider only fields whose path is a prefix of the requested path, or equal to it.
    if (path[0] !== steps[0] || !path.every((key, depth) => key === steps[depth])) continue;
    if (type === "array")
      return column < 0 ? undefined : getArrayPath?.(column, steps.slice(path.length));
    if (path.length < steps.length) continue;
    if (type === "object") return undefined;
    return type === "null" ? EMPTY_VALUE : column;
  }
  return MISSING_PATH;
}

/** Implements `| logfmt` without explicit extractions. */
function createLogfmtParser(stage: LogfmtStage, context: ParserContext): ColumnParser<LogfmtShape> {
  const setLabels = createLabelSetter(stage, context);
  return {
    plan({ fields, isLoose, isUnordered }) {
      if (isLoose && (stage.strict || stage.keepEmpty)) return undefined;
      const plan = { fields: listUsedFields(fields, context) };
      if (!stage.dropsNoise) return withOrder(plan, isUnordered, context);
      const isColoured = fields.some(({ name }) => mayBeColouredKey(name));
      // Only an empty value makes it matter, and fewer distinct plans give fewer groups of rows.
      const mayHaveColours = isLoose && plan.fields.length > 0;
      return withOrder({ ...plan, isColoured, isLoose: mayHaveColours }, isUnordered, context);
    },
    apply(plan, labels, row) {
      if (stage.dropsNoise) {
        if (labels.isJson) return true;
        if (plan.isColoured || (plan.isLoose && hasEmptyValue(plan, row))) return undefined;
        if (labels.isJson === undefined && countFields(plan, row) > 0) return undefined;
      }
      // If all required labels are already set, the text parser stops after one token. The shape
      // does not say which token that is, so the text is needed.
      if (labels.isComplete && countFields(plan, row) > 0) return undefined;
      return setLabels(plan, labels, row);
    },
  };
}

/** In older index segments, a value that starts with a colour code looks empty. */
function hasEmptyValue({ fields }: ShapePlan, row: FieldReader): boolean {
  return fields.some(({ column }) => {
    const code = row.readCode(column);
    return code !== ABSENT && code !== UNKNOWN && row.readField(column) === "";
  });
}

/** Implements `| logfmt label="key"`. */
function createLogfmtKeyParser(
  stage: LogfmtStage,
  context: ParserContext,
): ColumnParser<LogfmtShape> {
  const { names, required } = context;
  const { strict, extractions } = stage;
  const targets = getLogfmtTargets(stage);
  const ids = [...new Set(extractions.map(({ name }) => name))]
    .filter((name) => hasName(required, name))
    .map((name) => names.id(name));
  const hasRenames = [...targets].some(([key, name]) => key !== name);
  const plan = ({ fields: all, isLoose, isUnordered }: LogfmtShape): ShapePlan | undefined => {
    const fields = all.flatMap(({ name: key, column }) => {
      const name = targets.get(key);
      return name !== undefined && hasName(required, name) ? [{ id: names.id(name), column }] : [];
    });
    if ((isLoose && strict) || targets.has("")) return undefined;
    return withOrder({ fields, isLoose }, isUnordered, context);
  };
  return {
    plan,
    apply(shape, labels, row) {
      // A loose line may contain a key without a value, which could overwrite a renamed label with
      // "".
      if (shape.isLoose && hasRenames && countFields(shape, row) > 0) return undefined;
      if (hasRivals(shape, row)) return undefined;
      for (const id of ids) {
        if (labels.resolveName(id) === id) labels.set(id, "");
        // A key without a value would create the `_extracted` label, so the text is needed.
        else if (shape.isLoose) return undefined;
      }
      return setLabelsLastWins(shape, labels, row, false);
    },
  };
}

/** Maps each logfmt key to the label that it sets. A label's own name also counts as a key. */
export function getLogfmtTargets({ extractions }: LogfmtStage): Map<string, string> {
  const targets = new Map(extractions.map(({ name }) => [name, name]));
  for (const { name, path } of extractions) targets.set(sanitizeName(parseLogfmtKey(path)), name);
  return targets;
}

function createCaptureParser(
  stage: ParserStage,
  context: ParserContext,
): ColumnParser<CaptureShape> {
  return {
    plan: ({ fields }) => ({ fields: listUsedFields(fields, context) }),
    apply: createLabelSetter(stage, context),
  };
}

function createUnpackParser(stage: ParserStage, context: ParserContext): ColumnParser<PackedShape> {
  const setLabels = createLabelSetter(stage, context);
  return {
    plan({ start, error, fields }) {
      if (start !== "object")
        return { fields: [], error: start === "empty" ? undefined : NOT_AN_OBJECT_ERROR };
      if (error !== undefined) return undefined;
      const all = fields.map(({ name, column }) => ({ id: context.names.id(name), column }));
      return withOrder({ fields: all }, true, context);
    },
    apply(plan, labels, row) {
      const entry = plan.fields[0] && row.readCode(plan.fields[0].column);
      // The labels apply only if there is an entry.
      return entry === UNKNOWN ? undefined : entry === ABSENT || setLabels(plan, labels, row);
    },
  };
}
