/** Derives the log query for the lines that one series of a metric query was computed from. */
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Expr, Grouping, LabelReplaceExpr, LogRange, Unwrap } from "./ast.ts";
import { printExpr, printStage } from "./print.ts";
import { RESERVED } from "./tokens.ts";
import { collectLogExprs } from "./visit.ts";

export interface SeriesLines extends Pick<LogRange, "range" | "offset"> {
  readonly query: string;
}

/** The values that labels must have. "" stands for a label that the series lacks. */
type Wanted = ReadonlyMap<string, string>;

const ZEROS = { number: "0", bytes: "0.0B", duration: "0s", duration_seconds: "0s" };

/** Of a comparison or a ratio, returns the lines of the left side. Throws BadRequest with the reason if there is no one query. */
export function findSeriesLines(expr: Expr, labels: Wanted): SeriesLines {
  const absent = listResultLabels(expr).map((name) => [name, ""] as const);
  const [first, ...others] = listSources(expr, new Map([...absent, ...labels]));
  if (first === undefined) throw new BadRequest("this series is not computed from log lines");
  if (others.length > 0)
    throw new BadRequest("this series may come from either side of `or`: run one side alone");
  return first;
}

function listSources(expr: Expr, wanted: Wanted): SeriesLines[] {
  switch (expr.kind) {
    case "range": {
      if (expr.op === "absent_over_time")
        return [{ ...expr.range, query: printExpr(expr.range.log) }];
      const inner = ungroup(wanted, expr.grouping);
      const { log, unwrap } = expr.range;
      const query = printExpr(log) + (unwrap ? printSampleFilters(unwrap) : "");
      const filters = [...(inner ?? [])].filter(([name]) => name !== unwrap?.name).map(printFilter);
      return inner ? [{ ...expr.range, query: query + filters.join("") }] : [];
    }
    case "vector-aggregation": {
      const inner = keepsSeries(expr)
        ? wanted
        : ungroup(wanted, expr.grouping ?? { without: false, names: [] });
      return inner ? listSources(expr.inner, inner) : [];
    }
    case "label-replace":
      return undoLabelReplace(expr, wanted);
    case "binary": {
      const { left, right, matching } = expr;
      if (expr.op === "or") return [left, right].flatMap((side) => listSources(side, wanted));
      const usesRight = collectLogExprs(left).length === 0 || matching?.card === "one-to-many";
      const own = new Map([...wanted].filter(([name]) => !matching?.include.includes(name)));
      return listSources(usesRight ? right : left, own);
    }
    case "variants":
      throw new BadRequest("a series of variants() has no single log query: run one variant alone");
    default:
      return [];
  }
}

/** Lists the labels by which the result is grouped, which a series has unless they are empty. */
function listResultLabels(expr: Expr): readonly string[] {
  if (expr.kind === "binary")
    return expr.matching ? [] : [expr.left, expr.right].flatMap(listResultLabels);
  if (expr.kind === "label-replace" || (expr.kind === "vector-aggregation" && keepsSeries(expr)))
    return listResultLabels(expr.inner);
  return "grouping" in expr && expr.grouping?.without === false ? expr.grouping.names : [];
}

function keepsSeries({ op }: { readonly op: string }): boolean {
  return /topk|bottomk|sort/.test(op);
}

/** Returns what the aggregation's input must have, or undefined if it yields no such series. */
function ungroup(wanted: Wanted, grouping: Grouping | undefined): Wanted | undefined {
  if (grouping === undefined) return wanted;
  const isKept = (name: string) => grouping.names.includes(name) !== grouping.without;
  if ([...wanted].some(([name, value]) => value !== "" && !isKept(name))) return undefined;
  return new Map([...wanted].filter(([name]) => isKept(name)));
}

function undoLabelReplace(expr: LabelReplaceExpr, wanted: Wanted): SeriesLines[] {
  const { inner, target, source, pattern, replacement } = expr;
  const value = wanted.get(target);
  if (value === undefined) return listSources(inner, wanted);
  const others = new Map([...wanted].filter(([name]) => name !== target));
  if (source === "") return value === replacement ? listSources(inner, others) : [];
  // The source's value decides the target's.
  if (others.has(source)) return listSources(inner, others);
  const regex = quote(`^(?s:${pattern})$`);
  const template = `{{if count ${regex} .${source}}}{{regexReplaceAll ${regex} .${source} ${quote(replacement)}}}{{else}}{{.${target}}}{{end}}`;
  const stages = ` | label_format ${target}=${quote(template)}${printFilter([target, value])}`;
  return listSources(inner, others).map((lines) => ({ ...lines, query: lines.query + stages }));
}

/** `unwrap` takes the lines that have the label, and sets the error where its value is no quantity. */
function printSampleFilters({ name, conversion, filters }: Unwrap): string {
  const zero = ZEROS[conversion ?? "number"];
  const stages = filters.map((filter) => ` ${printStage({ kind: "label-filter", filter })}`);
  return ` | ${name}!="" | ${name}>=${zero} or ${name}<${zero}${stages.join("")}`;
}

function printFilter([name, value]: readonly [string, string]): string {
  // A filter cannot name a keyword such as `offset`, but a template can copy it.
  return RESERVED.has(name.toLowerCase())
    ? ` | label_format ${name}_="{{.${name}}}" | ${name}_=${quote(value)}`
    : ` | ${name}=${quote(value)}`;
}
