/**
 * Describes a parser stage to the extraction: which kernel reads its lines, which fields it takes,
 * and how its outcomes look as the shapes that ../columns/parsers.ts plans.
 */
import { getGroupNames, parseRegex } from "../../../../lib/regex/parse.ts";
import { JSON_OUTCOMES } from "../../../../logql/stages/json-scan.ts";
import { LOGFMT_OUTCOMES } from "../../../../logql/stages/logfmt-scan.ts";
import { type PathStep, parseJsonPath } from "../../../../logql/stages/path-parser.ts";
import { parsePatternParts } from "../../../../logql/stages/pattern-parts.ts";
import type { ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import { hasName } from "../../plan/label-usage.ts";
import {
  ENTRY_COLUMN,
  entersArray,
  getLogfmtTargets,
  isUsedLabel,
  type ParserContext,
} from "../columns/parsers.ts";
import { getPathName } from "./column-selector.ts";
import type { LineFormat } from "./kernel-parsers.ts";

export interface StageField {
  /** Identifies the field among those of the format. */
  readonly name: string;
  readonly path: readonly PathStep[];
  /** The label that it sets. */
  readonly label: string;
}

export function getLineFormat(stage: ParserStage): LineFormat {
  switch (stage.kind) {
    case "json":
      return takesAnyKey(stage)
        ? { kind: "json", entersArrays: stage.arrays === true }
        : { kind: "json-paths" };
    case "unpack":
      return { kind: "unpack" };
    case "logfmt":
      if (stage.dropsNoise) return { kind: "logfmt", keepsEmpty: false, rejectsColours: true };
      return takesAnyKey(stage)
        ? { kind: "logfmt", keepsEmpty: stage.keepEmpty }
        : { kind: "logfmt-keys" };
    default:
      return { kind: stage.kind, pattern: stage.pattern, names: listCaptures(stage) };
  }
}

export function takesAnyKey(stage: ParserStage): boolean {
  return stage.kind === "unpack" || ("extractions" in stage && stage.extractions.length === 0);
}

/** Lists the fields that the query uses. Returns undefined if it uses whichever a line has. */
export function listStageFields(
  stage: ParserStage,
  context: ParserContext,
): StageField[] | undefined {
  const { required } = context;
  const toField = (name: string, label = name) => ({ name, label, path: [name] });
  const listUsed = (names: Iterable<string>) =>
    [...names].filter((name) => isUsedLabel(name, context)).map((name) => toField(name));
  if ("pattern" in stage) return listUsed(listCaptures(stage));
  if (stage.kind === "unpack" || takesAnyKey(stage)) {
    if (required === "all") return undefined;
    return [...(stage.kind === "unpack" ? [toField(ENTRY_COLUMN)] : []), ...listUsed(required)];
  }
  const fields =
    stage.kind === "logfmt"
      ? Array.from(getLogfmtTargets(stage), ([key, label]) => toField(key, label))
      : stage.extractions.map(({ name: label, path: text }) => {
          const path = parseJsonPath(text);
          return { name: getPathName(path), path, label };
        });
  // The scanner checks an array only if a path enters it.
  return fields.filter(({ label, path }) => hasName(required, label) || entersArray(path));
}

/** Returns the shape of the lines with an outcome. Each of them may lack any of the fields. */
export function createShape(
  { kind }: ParserStage,
  outcome: number,
  columns: readonly (StageField & { readonly column: number })[],
): object {
  if (kind === "pattern" || kind === "regexp") return { fields: columns };
  if (kind === "logfmt") return { ...LOGFMT_OUTCOMES[outcome], fields: columns, isUnordered: true };
  const fields = columns.map((field) => ({ ...field, type: "scalar" }));
  return { ...JSON_OUTCOMES[outcome], fields, isUnordered: true };
}

function listCaptures({ kind, pattern }: Extract<ParserStage, { pattern: string }>): string[] {
  if (kind === "regexp") return getGroupNames(parseRegex(pattern)).filter((name) => name !== "");
  return parsePatternParts(pattern).flatMap((part) => ("name" in part && part.name) || []);
}
