/**
 * Rewrites queries for "wrapped" logs, in which a CI system or container runtime has added a
 * prefix, colour codes or a JSON envelope to each line. Lines must be printed unchanged, so the
 * rewritten query strips the wrapping temporarily, runs the user's stage, and restores the original
 * line.
 */

import {
  LINE_LABELS,
  RECORD_LABEL,
  SAVED_LINE_LABEL,
} from "../../../core/analysis/logfile/line-labels.ts";
import { DOCKER_START, ESCAPE_SEQUENCE, JSON_PREFIX } from "../../../core/lib/log-format/unwrap.ts";
import { TRAITS } from "../../../core/logql/stages/traits.ts";
import type { LogExpr } from "../../../core/logql/syntax/ast.ts";
import type { Stage } from "../../../core/logql/syntax/ast-stages.ts";
import { createLiteralFilter } from "../../../core/logql/syntax/empty-regex.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printExpr, printStage } from "../../../core/logql/syntax/print.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import type { Matcher } from "../../../core/model/matcher.ts";
import type { InputFile } from "./input-file.ts";

/**
 * Returns LogQL that removes all matches of `patterns` from the line, runs `stages`, and restores
 * the line.
 */
export function buildStagesOnStrippedLine(stages: string, patterns: readonly string[]): string {
  return buildStagesOnFormattedLine(stages, stripTemplate(patterns));
}

/** A `line_format` template that removes ANSI colour codes from the line. */
export const STRIP_COLOURS_TEMPLATE = stripTemplate([ESCAPE_SEQUENCE]);

function stripTemplate(patterns: readonly string[]): string {
  const stripped = patterns.reduce(
    (line, pattern) => `(regexReplaceAll ${JSON.stringify(pattern)} ${line} "")`,
    "__line__",
  );
  return `{{${stripped}}}`;
}

/**
 * Returns LogQL that saves the line in a temporary label, reformats it with `template`, runs
 * `stages`, and restores it.
 */
function buildStagesOnFormattedLine(stages: string, template: string): string {
  return `| label_format ${SAVED_LINE_LABEL}="{{__line__}}" | line_format ${JSON.stringify(template)} ${stages} | line_format "{{.${SAVED_LINE_LABEL}}}" | drop ${SAVED_LINE_LABEL}`;
}

/** Whether the query has a `| json` stage. */
export function parsesJson(query: string): boolean {
  return collectLogExprs(parseQuery(query)).some(({ stages }) =>
    stages.some(({ kind }) => kind === "json"),
  );
}

/**
 * Applies two rewrites. Matchers on labels that come from line prefixes, such as `{step="build"}`,
 * become label filters. A `| json` stage is made to parse the message inside the wrapping, or the
 * fields of an exported record.
 */
export function adaptToWrappedLogs(query: string, inputs: readonly InputFile[]): string {
  const [firstInput] = inputs;
  if (firstInput === undefined) return query;
  const streamLabels = firstInput.stream.labels.map(([name]) => name);
  // With `isAny`, every selector matches the input, as logcli does for standard input. A matcher
  // then becomes a label filter only if the piped lines really have that label.
  const isLineLabel = ({ name }: Matcher) =>
    LINE_LABELS.includes(name) &&
    !streamLabels.includes(name) &&
    (!firstInput.isAny || firstInput.wrapping.labels.has(name));
  const isWrapped = inputs.some(({ wrapping }) => wrapping.hasPrefixes);
  const expr = structuredClone(parseQuery(query));
  let isChanged = false;
  for (const log of collectLogExprs(expr)) {
    const lineMatchers = log.matchers.filter(isLineLabel);
    // A `| json` that follows `line_format` parses the user's own text, and is left alone.
    const parser = log.stages.find(({ kind }) => kind === "json" || kind === "line-format");
    // If the query has a second `| json`, the user is already unpacking Docker's `log` field.
    const isDocker =
      inputs.some(({ wrapping }) => wrapping.isDocker) &&
      log.stages.filter(({ kind }) => kind === "json").length === 1;
    // Likewise if it formats a field of an envelope and parses the result.
    const formatIndex = log.stages.findIndex(({ kind }) => kind === "line-format");
    const unpacks =
      formatIndex >= 0 && log.stages.slice(formatIndex).some(({ kind }) => TRAITS[kind].isParser);
    const hasRecords = inputs.some(
      ({ records }) => records !== undefined && !(unpacks && records.kind === "envelope"),
    );
    const jsonStage =
      (isWrapped || isDocker || hasRecords) && parser?.kind === "json" ? parser : undefined;
    if (lineMatchers.length === 0 && jsonStage === undefined) continue;
    const matchers = log.matchers.filter((matcher) => !isLineLabel(matcher));
    // Moving matchers out could leave the selector empty, so add one on a label of the input.
    if (lineMatchers.length > 0) matchers.push({ name: streamLabels[0]!, op: "=~", value: ".+" });
    const stages = [
      ...lineMatchers.map(
        (matcher): Stage => ({ kind: "label-filter", filter: createLiteralFilter(matcher) }),
      ),
      ...log.stages.flatMap((stage) => {
        if (stage === jsonStage) return applyToUnwrappedLine(stage, { isDocker, hasRecords });
        // A search extracts some fields by name, in a second `| json`.
        const isByName = jsonStage !== undefined && formatIndex < 0 && stage.kind === "json";
        return hasRecords && isByName
          ? applyToUnwrappedLine(stage, { isDocker, hasRecords })
          : stage;
      }),
    ];
    if (hasRecords && jsonStage !== undefined) {
      const afterParsers = stages.findLastIndex(({ kind }) => kind === "json") + 1;
      stages.splice(afterParsers, 0, { kind: "drop", names: [{ name: RECORD_LABEL }] });
    }
    Object.assign(log, { matchers, stages });
    isChanged = true;
  }
  return isChanged ? printExpr(expr) : query;
}

/**
 * Returns a `line_format` template for Docker lines whose `log` field holds a JSON object. It
 * merges that object's fields into the outer one. Other lines use `fallbackTemplate`.
 */
function dockerTemplate(fallbackTemplate: string): string {
  return [
    `{{$log := ""}}{{if hasPrefix ${JSON.stringify(`${DOCKER_START}{`)} __line__}}`,
    "{{with fromJson __line__}}{{if fromJson .log}}{{$log = trim .log}}{{end}}{{end}}{{end}}",
    `{{if $log}}{{trimSuffix "}" __line__}},{{trimPrefix "{" $log}}{{else}}${fallbackTemplate}{{end}}`,
  ].join("");
}

function applyToUnwrappedLine(
  stage: Stage,
  { isDocker, hasRecords }: { isDocker: boolean; hasRecords: boolean },
): readonly Stage[] {
  let template = stripTemplate([ESCAPE_SEQUENCE, JSON_PREFIX]);
  if (isDocker) template = dockerTemplate(template);
  if (hasRecords)
    template = `{{if .${RECORD_LABEL}}}{{.${RECORD_LABEL}}}{{else}}${template}{{end}}`;
  const stages = buildStagesOnFormattedLine(printStage(stage), template);
  // The placeholder selector only makes the stages parsable.
  return (parseQuery(`{a="b"} ${stages}`) as LogExpr).stages;
}
