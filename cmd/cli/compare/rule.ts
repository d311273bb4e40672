/** Extracts the queries of a rule that Loki's ruler or Grafana evaluates. */
import type { ComparedQuery, Owner } from "./compared-query.ts";
import {
  checkLanguage,
  type DataSourceRef,
  type DataSourceTypes,
  getDataSourceType,
} from "./data-source.ts";
import { expandTimeVariables } from "./variables.ts";

interface Rule {
  readonly alert?: string;
  readonly record?: unknown;
  readonly title?: string;
  readonly expr?: unknown;
  /** The queries and expressions of a rule that Grafana manages. */
  readonly data?: readonly RuleQuery[];
  /** Grafana's ruler API wraps such a rule. */
  readonly grafana_alert?: Rule;
}

interface RuleQuery {
  readonly datasourceUid?: string;
  /** Seconds before the evaluation. */
  readonly relativeTimeRange?: { readonly from?: number; readonly to?: number };
  readonly model?: {
    readonly expr?: unknown;
    readonly datasource?: DataSourceRef;
    readonly queryType?: string;
    readonly instant?: boolean;
  };
}

const DEFAULT_WINDOW_SECONDS = 600;

export function isGrafanaRule({ title, data }: Rule): boolean {
  return title !== undefined && Array.isArray(data) && data.some((query) => query?.model);
}

/** No query is marked as instant: a range query compares all of the rule's evaluations at once. */
export function readRule(rule: Rule, file: string, types: DataSourceTypes): ComparedQuery[] {
  const { alert, record, title, expr, data } = rule.grafana_alert ?? rule;
  const source = `${file}: ${title ?? alert ?? record ?? "rule"}`;
  const owner: Owner = { kind: "rule", file };
  if (!Array.isArray(data)) {
    if (expr === undefined) return [{ source, text: "", skipReason: "the rule has no expr" }];
    const text = String(expr).trim();
    return [{ source, owner, text, ...checkLanguage(text, undefined) }];
  }
  const queries = data.flatMap(({ datasourceUid, relativeTimeRange, model }: RuleQuery) => {
    if (typeof model?.expr !== "string" || datasourceUid === "__expr__") return [];
    const type =
      getDataSourceType(datasourceUid, types) ?? getDataSourceType(model.datasource, types);
    const { from = 0, to = 0 } = relativeTimeRange ?? {};
    const window = { startMs: 0, endMs: 1000 * (from > to ? from - to : DEFAULT_WINDOW_SECONDS) };
    const isInstant = model.queryType ? model.queryType === "instant" : model.instant === true;
    // These variables mean the rule's own window. The others depend on the step.
    const text = model.expr
      .trim()
      .replace(/\$(?:__(?:range\w*|auto)|\{__(?:range\w*|auto)\})/g, (name) =>
        isInstant || name.includes("range") ? expandTimeVariables(name, window, 0, true) : name,
      );
    return [{ source, owner, text, ...checkLanguage(text, type) }];
  });
  if (queries.length > 0) return queries;
  return [{ source, owner, text: "", skipReason: "it is not LogQL", isForeign: true }];
}
