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
import { ENTRY_KEY, NOT_AN_OBJECT_ERROR } from "../../../../logql/stages/unpack.ts";
import type { ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import type { JsonShape, LogfmtShape } from "../../../../ports/chunk-index.ts";
import { hasName, type NameSet } from "../../plan/label-usage.ts";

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
  /** True if the logfmt line may also contain keys without values, or syntax errors. */
  readonly isLoose?: boolean;
  /** For a stage that replaces the line with a label: the column that was taken for the line. */
  readonly lineColumn?: number | undefined;
  /** Set if a line filter drops the rows. */
  readonly isDropped?: boolean;
}

/** The captures that `pattern` or `regexp` has found in a line, in their order. */
export type CaptureShape = Pick<LogfmtShape, "fields">;

/** A JSON shape that may list the elements of arrays, like members of objects. */
export interface PackedShape extends JsonShape<PathStep> {
  /** The top-level members that are strings, which `unpack` reads. */
  readonly strings: readonly { readonly key: string; readonly column: number }[];
}

/** Gives a parser access to the fields of the row being evaluated. */
export interface FieldReader {
  /** Undefined if the index lacks the value. */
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
      return createUnpackParser(context);
    default:
      return createCaptureParser(stage.kind, context);
  }
}

export function isUsedLabel(name: string, { hints, required }: ParserContext): boolean {
  return hasName(required, name) && name !== "" && wantsName(hints, name);
}

/** Returns the name that `json` gives to the field with this path. */
export function flattenPath(path: readonly PathStep[]): string {
  return path.reduce<string>((prefix, key) => nestedLabelName(prefix, `${key}`), "");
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

/**
 * Sets labels like a parser without arguments: the first value of a repeated name wins, and parsing
 * stops once all required labels are set.
 */
function setLabelsFirstWins(
  plan: ShapePlan,
  labels: LabelBuilder,
  row: FieldReader,
  { keepsEmpty = true, stopsEarly = true } = {},
) {
  for (const { id, column } of plan.fields) {
    const value = row.readField(column);
    if (value === undefined) return undefined;
    if (value === "" && !keepsEmpty) continue;
    const target = labels.resolveName(id);
    if (!labels.isParsed(target)) row.onAssigned(target, column);
    if (!labels.extractText(id, value)) return false;
    if (stopsEarly && labels.isComplete) return true;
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
    const value = row.readField(column);
    if (value === undefined) return undefined;
    const target = labels.resolveName(id);
    row.onAssigned(target, column);
    labels.set(target, value);
  }
  if (plan.error !== undefined) labels.fail(JSON_ERROR, plan.error);
  return true;
}

/** The shapes of a row group outlive a query, so the names of their fields are built once. */
const FLAT_SHAPES = new WeakMap<object, ReturnType<typeof flatten>>();

function flatten(fields: JsonShape<PathStep>["fields"]) {
  return {
    scalars: fields
      .filter(({ type }) => type === "scalar")
      .map(({ path, column }) => ({ name: flattenPath(path), column })),
    hasArray: fields.some(({ type }) => type === "array"),
    isTooDeep: fields.some(({ path }) => path.length >= MAX_DEPTH),
  };
}

/** Implements `| json` without explicit extractions. */
function createJsonParser(
  { arrays }: JsonStage,
  context: ParserContext,
): ColumnParser<JsonShape<PathStep>> {
  const plan = ({ start, fields, error }: JsonShape<PathStep>): ShapePlan | undefined => {
    if (start !== "object") return { fields: [], error: JSON_ERROR_DETAILS.object };
    if (!FLAT_SHAPES.has(fields)) FLAT_SHAPES.set(fields, flatten(fields));
    const { scalars, hasArray, isTooDeep } = FLAT_SHAPES.get(fields)!;
    if (isTooDeep || (arrays && hasArray)) return undefined;
    return { fields: listUsedFields(scalars, context), error };
  };
  return { plan, apply: setLabelsFirstWins };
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
    const fields = [];
    for (const { name, steps } of paths) {
      const column = findPath(shape, steps);
      if (column === undefined) return undefined;
      if (hasName(required, name)) fields.push({ id: names.id(name), column });
    }
    return { fields };
  };
  return { plan, apply: setLabelsLastWins };
}

/**
 * Returns the column of a JSON path, or MISSING_PATH or EMPTY_VALUE. Returns undefined if the text
 * is needed, because the path enters an array or ends at an array or object.
 */
function findPath(
  { start, fields }: JsonShape<PathStep>,
  steps: readonly PathStep[],
): number | undefined {
  if (start === "array" && typeof steps[0] === "number") return undefined;
  for (const { path, type, column } of fields) {
    // Consider only fields whose path is a prefix of the requested path, or equal to it.
    if (!path.every((key, depth) => key === steps[depth])) continue;
    if (type === "array") return undefined;
    if (path.length < steps.length) continue;
    if (type === "object") return undefined;
    return type === "null" ? EMPTY_VALUE : column;
  }
  return MISSING_PATH;
}

/** Implements `| logfmt` without explicit extractions. */
function createLogfmtParser(
  { strict, keepEmpty }: LogfmtStage,
  context: ParserContext,
): ColumnParser<LogfmtShape> {
  const plan = ({ fields, isLoose }: LogfmtShape): ShapePlan | undefined =>
    isLoose && (strict || keepEmpty) ? undefined : { fields: listUsedFields(fields, context) };
  return {
    plan,
    apply(shape, labels, row) {
      // If all required labels are already set, the text parser stops after one token. The shape
      // does not say which token that is, so the text is needed.
      if (labels.isComplete && shape.fields.length > 0) return undefined;
      return setLabelsFirstWins(shape, labels, row, { keepsEmpty: keepEmpty });
    },
  };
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
    plan,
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

/** Maps each logfmt key to the label that it sets. A label's own name also counts as a key. */
export function getLogfmtTargets({ extractions }: LogfmtStage): Map<string, string> {
  const targets = new Map(extractions.map(({ name }) => [name, name]));
  for (const { name, path } of extractions) targets.set(sanitizeName(parseLogfmtKey(path)), name);
  return targets;
}

function createCaptureParser(
  kind: "pattern" | "regexp",
  context: ParserContext,
): ColumnParser<CaptureShape> {
  const options = { stopsEarly: kind === "pattern" };
  return {
    plan: ({ fields }) => ({
      fields: listUsedFields(fields, context),
    }),
    apply: (plan, labels, row) => setLabelsFirstWins(plan, labels, row, options),
  };
}

function createUnpackParser(context: ParserContext): ColumnParser<PackedShape> {
  return {
    plan(shape) {
      if (shape.start !== "object" && shape.start !== "empty")
        return { fields: [], error: NOT_AN_OBJECT_ERROR };
      if (findPackedEntry(shape) === undefined) return { fields: [] };
      const members = shape.strings.filter(({ key }) => key !== ENTRY_KEY);
      const named = members.map(({ key, column }) => ({ name: sanitizeName(key), column }));
      return { fields: listUsedFields(named, context) };
    },
    apply({ fields, error }, labels, row) {
      if (error !== undefined) labels.fail(JSON_ERROR, error);
      for (const { id, column } of fields) {
        const value = row.readField(column);
        if (value === undefined) return undefined;
        row.onAssigned(labels.resolveName(id), column);
        if (!labels.replaceText(id, value)) return false;
      }
      return true;
    },
  };
}

/** Returns the column of the line that `unpack` finds, if there is one. */
export function findPackedEntry({ strings }: PackedShape): number | undefined {
  return strings.findLast(({ key }) => key === ENTRY_KEY)?.column;
}
