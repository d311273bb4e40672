/**
 * Adapts a query to logs of CI systems and containers. Their lines are printed as they are in the file, so it is the
 * query that looks behind prefixes and colours.
 */
import { LINE_LABELS } from "../../../core/analysis/logfile/line-labels.ts";
import { ESCAPE_SEQUENCE, JSON_PREFIX } from "../../../core/analysis/logfile/unwrap.ts";
import type { LogExpr } from "../../../core/logql/syntax/ast.ts";
import type { Stage } from "../../../core/logql/syntax/ast-stages.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printExpr, printStage } from "../../../core/logql/syntax/print.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import type { Matcher } from "../../../core/model/matcher.ts";
import type { InputFile } from "./input-file.ts";

/** Runs stages on the line without what the patterns match, and then puts the line back. */
export function onUnwrappedText(stages: string, patterns: readonly string[]): string {
  const stripped = patterns.reduce(
    (line, pattern) => `(regexReplaceAll ${JSON.stringify(pattern)} ${line} "")`,
    "__line__",
  );
  return `| label_format original_line_="{{__line__}}" | line_format ${JSON.stringify(`{{${stripped}}}`)} ${stages} | line_format "{{.original_line_}}" | drop original_line_`;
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
    const wrapped = isWrapped && parser?.kind === "json" ? parser : undefined;
    if (moved.length === 0 && wrapped === undefined) continue;
    const matchers = log.matchers.filter((matcher) => !isLineLabel(matcher));
    if (moved.length > 0) matchers.push({ name: streamLabels[0]!, op: "=~", value: ".+" });
    const stages = [
      ...moved.map(
        (matcher): Stage => ({ kind: "label-filter", filter: { kind: "string", matcher } }),
      ),
      ...log.stages.flatMap((stage) => (stage === wrapped ? behindPrefixes(stage) : stage)),
    ];
    Object.assign(log, { matchers, stages });
    isChanged = true;
  }
  return isChanged ? printExpr(expr) : query;
}

function behindPrefixes(stage: Stage): readonly Stage[] {
  const stages = onUnwrappedText(printStage(stage), [ESCAPE_SEQUENCE, JSON_PREFIX]);
  return (parseQuery(`{a="b"} ${stages}`) as LogExpr).stages;
}
