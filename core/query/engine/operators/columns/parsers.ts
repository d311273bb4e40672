/**
 * Implements the `json` and `logfmt` stages over index columns, without reading line text. For each
 * row (log line), the index stores the integer code of its shape: the list of fields in the line,
 * and the column that holds each value.
 *
 * A parser first turns each shape into a `ShapePlan`, which lists the labels to set. Applying the
 * plan to a row makes the same calls on the label builder, in the same order, as the text parser
 * would. Both steps return undefined when the index is not sufficient and the line's text must be
 * parsed.
 */

import { MAX_DEPTH } from "../../../../logql/stages/json.ts";
import { JSON_ERROR, JSON_ERROR_DETAILS } from "../../../../logql/stages/json-scan.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import type { NameTable } from "../../../../logql/stages/name-table.ts";
import { type ParserHints, wantsName } from "../../../../logql/stages/parser-hints.ts";
import {
  type PathStep,
  parseJsonPath,
  parseLogfmtKey,
} from "../../../../logql/stages/path-parser.ts";
import { nestedLabelName, sanitizeName } from "../../../../logql/stages/sanitize.ts";
import type { ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import type {
  Codes,
  IndexAccess,
  JsonShape,
  LogfmtShape,
  RowGroup,
  Shapes,
} from "../../../../ports/chunk-index.ts";
import { hasName, type NameSet } from "../../plan/label-usage.ts";

type JsonStage = Extract<ParserStage, { kind: "json" }>;
type LogfmtStage = Extract<ParserStage, { kind: "logfmt" }>;

/**
 * Special column numbers, for a JSON path that is missing from the line and for one whose value is
 * `null`.
 */
const MISSING_PATH = -1;
const NULL_VALUE = -2;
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
  /** True if the logfmt line may also contain keys without values, or syntax errors. */
  readonly isLoose?: boolean;
}

/** Gives a parser access to the fields of the row being evaluated. */
export interface FieldReader {
  /** Undefined if the index lacks the value. */
  readField(column: number): string | undefined;
  /** Reports that a label takes its value from a column. */
  onAssigned(id: number, column: number): void;
}

export interface ColumnParser {
  /**
   * Loads each row's shape code. `plan` returns undefined for a shape that must be parsed from the
   * line's text.
   */
  load(
    group: RowGroup,
    access: IndexAccess,
  ): Promise<{ codes: Codes; size: number; plan(code: number): ShapePlan | undefined }>;
  /**
   * Sets the row's labels. Returns whether the row passes, or undefined if the line's text is
   * needed.
   */
  apply(plan: ShapePlan, labels: LabelBuilder, row: FieldReader): boolean | undefined;
}

interface ParserContext {
  readonly hints: ParserHints;
  readonly names: NameTable;
  readonly required: NameSet;
  readonly inspected: NameSet;
}

export function createColumnParser(
  stage: JsonStage | LogfmtStage,
  context: ParserContext,
): ColumnParser {
  const hasPaths = stage.extractions.length > 0;
  if (stage.kind === "json")
    return hasPaths ? createJsonPathParser(stage, context) : createJsonParser(stage, context);
  return hasPaths ? createLogfmtKeyParser(stage, context) : createLogfmtParser(stage, context);
}

function planShapes<Shape>(
  { codes, shapes, columnsWithEmptyValues }: Shapes<Shape>,
  plan: (shape: Shape) => ShapePlan | undefined,
  { names, required, inspected }: ParserContext,
) {
  // A column can stay unread if it has no empty values and the query only tests for the label's
  // presence.
  const canSkip = ({ id, column }: ShapePlan["fields"][number]) =>
    column >= 0 &&
    columnsWithEmptyValues?.includes(column) === false &&
    !hasName(inspected, names.text(id));
  const planCode = (code: number) => {
    const shapePlan = shapes[code] === undefined ? undefined : plan(shapes[code]);
    if (shapePlan === undefined || inspected === required) return shapePlan;
    const fields = shapePlan.fields.map((field) =>
      canSkip(field) ? { id: field.id, column: NOT_EMPTY } : field,
    );
    return { ...shapePlan, fields };
  };
  return { codes, size: shapes.length, plan: planCode };
}

/** Returns the field as a one-element list if the query uses it, and otherwise an empty list. */
function fieldIfUsed(name: string, column: number, { hints, names, required }: ParserContext) {
  const isUsed = name !== "" && wantsName(hints, name) && hasName(required, name);
  return isUsed ? [{ id: names.id(name), column }] : [];
}

/**
 * Sets labels like a parser without arguments: the first value of a repeated name wins, and parsing
 * stops once all required labels are set.
 */
function setLabelsFirstWins(
  plan: ShapePlan,
  labels: LabelBuilder,
  row: FieldReader,
  keepsEmpty: boolean,
) {
  for (const { id, column } of plan.fields) {
    const value = row.readField(column);
    if (value === undefined) return undefined;
    if (value === "" && !keepsEmpty) continue;
    const target = labels.resolveName(id);
    if (!labels.isParsed(target)) row.onAssigned(target, column);
    if (!labels.extractText(id, value)) return false;
    if (labels.isComplete) return true;
  }
  if (plan.error !== undefined) labels.fail(JSON_ERROR, plan.error);
  return true;
}

/** Sets labels like a parser with explicit extractions: the last value of a repeated name wins. */
function setLabelsLastWins(plan: ShapePlan, labels: LabelBuilder, row: FieldReader) {
  for (const { id, column } of plan.fields) {
    if (column === MISSING_PATH) {
      if (labels.get(id) === undefined) labels.set(id, "");
      continue;
    }
    const value = column === NULL_VALUE ? "" : row.readField(column);
    if (value === undefined) return undefined;
    const target = labels.resolveName(id);
    row.onAssigned(target, column);
    labels.set(target, value);
  }
  if (plan.error !== undefined) labels.fail(JSON_ERROR, plan.error);
  return true;
}

/** Implements `| json` without explicit extractions. */
function createJsonParser({ arrays }: JsonStage, context: ParserContext): ColumnParser {
  const plan = ({ start, fields, error }: JsonShape): ShapePlan | undefined => {
    if (start !== "object") return { fields: [], error: JSON_ERROR_DETAILS.object };
    if (fields.some(({ type, path }) => (arrays && type === "array") || path.length >= MAX_DEPTH))
      return undefined;
    const usedFields = fields.flatMap(({ type, path, column }) =>
      type === "scalar" ? fieldIfUsed(path.reduce(nestedLabelName, ""), column, context) : [],
    );
    return { fields: usedFields, error };
  };
  return {
    load: async (group, access) => planShapes(await group.jsonShapes(access), plan, context),
    apply: (shape, labels, row) => setLabelsFirstWins(shape, labels, row, true),
  };
}

/** Implements `| json label="path"`. */
function createJsonPathParser({ extractions }: JsonStage, context: ParserContext): ColumnParser {
  const { names, required } = context;
  const paths = extractions.map(({ name, path }) => ({ name, steps: parseJsonPath(path) }));
  const plan = (shape: JsonShape): ShapePlan | undefined => {
    if (shape.start === "empty") return { fields: [] };
    if (shape.start === "other") return { fields: [], error: "" };
    // Shapes record the errors of plain `json`. Path extraction is more lenient, so it needs the
    // text.
    if (shape.error !== undefined) return undefined;
    const fields = [];
    for (const { name, steps } of paths) {
      const column = findPath(shape, steps);
      if (column === undefined) return undefined;
      if (hasName(required, name)) fields.push({ id: names.id(name), column });
    }
    return { fields };
  };
  return {
    load: async (group, access) => planShapes(await group.jsonShapes(access), plan, context),
    apply: setLabelsLastWins,
  };
}

/**
 * Returns the column of a JSON path, or MISSING_PATH or NULL_VALUE. Returns undefined if the text
 * is needed, because the path enters an array or ends at an array or object.
 */
function findPath({ start, fields }: JsonShape, steps: readonly PathStep[]): number | undefined {
  if (start === "array" && typeof steps[0] === "number") return undefined;
  for (const { path, type, column } of fields) {
    // Consider only fields whose path is a prefix of the requested path, or equal to it.
    if (!path.every((key, depth) => key === steps[depth])) continue;
    if (type === "array") return undefined;
    if (path.length < steps.length) continue;
    if (type === "object") return undefined;
    return type === "null" ? NULL_VALUE : column;
  }
  return MISSING_PATH;
}

/** Implements `| logfmt` without explicit extractions. */
function createLogfmtParser(
  { strict, keepEmpty }: LogfmtStage,
  context: ParserContext,
): ColumnParser {
  const plan = ({ fields, isLoose }: LogfmtShape): ShapePlan | undefined =>
    isLoose && (strict || keepEmpty)
      ? undefined
      : { fields: fields.flatMap(({ name, column }) => fieldIfUsed(name, column, context)) };
  return {
    load: async (group, access) => planShapes(await group.logfmtShapes(access), plan, context),
    apply(shape, labels, row) {
      // If all required labels are already set, the text parser stops after one token. The shape
      // does not say which token that is, so the text is needed.
      if (labels.isComplete && shape.fields.length > 0) return undefined;
      return setLabelsFirstWins(shape, labels, row, keepEmpty);
    },
  };
}

/** Implements `| logfmt label="key"`. */
function createLogfmtKeyParser(stage: LogfmtStage, context: ParserContext): ColumnParser {
  const { names, required } = context;
  const { strict, extractions } = stage;
  // Maps each logfmt key to the label that it sets. A label's own name also counts as a key.
  const targets = new Map(extractions.map(({ name }) => [name, name]));
  const ids = [...targets.keys()]
    .filter((name) => hasName(required, name))
    .map((name) => names.id(name));
  for (const { name, path } of extractions) targets.set(sanitizeName(parseLogfmtKey(path)), name);
  const hasRenames = [...targets].some(([key, name]) => key !== name);
  const plan = ({ fields: all, isLoose }: LogfmtShape): ShapePlan | undefined => {
    const fields = all.flatMap(({ name: key, column }) => {
      const name = targets.get(key);
      return name !== undefined && hasName(required, name) ? [{ id: names.id(name), column }] : [];
    });
    // A loose line may contain a key without a value, which could overwrite a renamed label with
    // "".
    if (isLoose && (strict || (hasRenames && fields.length > 0))) return undefined;
    return targets.has("") ? undefined : { fields, isLoose };
  };
  return {
    load: async (group, access) => planShapes(await group.logfmtShapes(access), plan, context),
    apply(shape, labels, row) {
      for (const id of ids) {
        if (labels.resolveName(id) === id) labels.set(id, "");
        // A key without a value would create the `_extracted` label, so the text is needed.
        else if (shape.isLoose) return undefined;
      }
      return setLabelsLastWins(shape, labels, row);
    },
  };
}
