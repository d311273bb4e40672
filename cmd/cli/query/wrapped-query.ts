/**
 * Adapts a query to logs of CI systems and containers. Their lines are printed as they are in the file, so it is the
 * query that looks behind prefixes and colours.
 */
import { LINE_LABELS } from "../../../core/analysis/logfile/line-labels.ts";
import {
  DOCKER_START,
  ESCAPE_SEQUENCE,
  JSON_PREFIX,
} from "../../../core/analysis/logfile/unwrap.ts";
import type { LogExpr } from "../../../core/logql/syntax/ast.ts";
import type { Stage } from "../../../core/logql/syntax/ast-stages.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printExpr, printStage } from "../../../core/logql/syntax/print.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import type { Matcher } from "../../../core/model/matcher.ts";
import type { InputFile } from "./input-file.ts";

/** Runs stages on the line without what the patterns match, and then puts the line back. */
export function onUnwrappedText(stages: string, patterns: readonly string[]): string {
  return onFormattedText(stages, stripTemplate(patterns));
}

export const STRIP_COLOURS_TEMPLATE = stripTemplate([ESCAPE_SEQUENCE]);

function stripTemplate(patterns: readonly string[]): string {
  const stripped = patterns.reduce(
    (line, pattern) => `(regexReplaceAll ${JSON.stringify(pattern)} ${line} "")`,
    "__line__",
  );
  return `{{${stripped}}}`;
}

function onFormattedText(stages: string, template: string): string {
  return `| label_format original_line_="{{__line__}}" | line_format ${JSON.stringify(template)} ${stages} | line_format "{{.original_line_}}" | drop original_line_`;
}

export function parsesJson(query: string): boolean {
  return collectLogExprs(parseQuery(query)).some(({ stages }) =>
    stages.some(({ kind }) => kind === "json"),
  );
}

/** `{step="build"}` selects lines, and `| json` parses what follows a prefix. */
export function adaptToWrappedLogs(query: string, inputs: readonly InputFile[]): string {
  const [first] = inputs;
  if (first === undefined) return query;
  const streamLabels = first.stream.labels.map(([name]) => name);
  // As in logcli, any selector matches standard input, so there the log must actually have the
  // label.
  const isLineLabel = ({ name }: Matcher) =>
    LINE_LABELS.includes(name) &&
    !streamLabels.includes(name) &&
    (!first.isAny || first.wrapping.labels.has(name));
  const isWrapped = inputs.some(({ wrapping }) => wrapping.hasPrefixes);
  const expr = structuredClone(parseQuery(query));
  let isChanged = false;
  for (const log of collectLogExprs(expr)) {
    const moved = log.matchers.filter(isLineLabel);
    const parser = log.stages.find(({ kind }) => kind === "json" || kind === "line-format");
    // A query with a second `| json` opens Docker's `log` field itself.
    const isDocker =
      inputs.some(({ wrapping }) => wrapping.isDocker) &&
      log.stages.filter(({ kind }) => kind === "json").length === 1;
    const wrapped = (isWrapped || isDocker) && parser?.kind === "json" ? parser : undefined;
    if (moved.length === 0 && wrapped === undefined) continue;
    const matchers = log.matchers.filter((matcher) => !isLineLabel(matcher));
    if (moved.length > 0) matchers.push({ name: streamLabels[0]!, op: "=~", value: ".+" });
    const stages = [
      ...moved.map(
        (matcher): Stage => ({ kind: "label-filter", filter: { kind: "string", matcher } }),
      ),
      ...log.stages.flatMap((stage) =>
        stage === wrapped ? behindPrefixes(stage, isDocker) : stage,
      ),
    ];
    Object.assign(log, { matchers, stages });
    isChanged = true;
  }
  return isChanged ? printExpr(expr) : query;
}

/** Appends the fields of the object in Docker's `log` field to those of the line. */
function dockerTemplate(otherwise: string): string {
  return [
    `{{$log := ""}}{{if hasPrefix ${JSON.stringify(`${DOCKER_START}{`)} __line__}}`,
    "{{with fromJson __line__}}{{if fromJson .log}}{{$log = trim .log}}{{end}}{{end}}{{end}}",
    `{{if $log}}{{trimSuffix "}" __line__}},{{trimPrefix "{" $log}}{{else}}${otherwise}{{end}}`,
  ].join("");
}

function behindPrefixes(stage: Stage, isDocker: boolean): readonly Stage[] {
  const template = stripTemplate([ESCAPE_SEQUENCE, JSON_PREFIX]);
  const stages = onFormattedText(printStage(stage), isDocker ? dockerTemplate(template) : template);
  return (parseQuery(`{a="b"} ${stages}`) as LogExpr).stages;
}
