/**
 * Turns a search into an alerting rule, and finds the periods in which that rule would have fired.
 * A rule compares a *metric*, such as the number of lines in five minutes, with a threshold.
 */

import {
  LINES_ANNOTATION,
  SEARCH_ANNOTATION,
  toLiteralTemplate,
  WEB_UI_ANNOTATION,
} from "../../../core/model/alert-annotations.ts";
import type { LabelMap } from "./line.ts";
import type { Field } from "./line-fields.ts";
import {
  buildStatisticQuery,
  type NumericField,
  roundUp,
  type Statistic,
} from "./numeric-field.ts";
import { buildCountQuery, extractLogQuery, extractSelector, withoutErrors } from "./query-edit.ts";
import { isLogQuery } from "./query-syntax.ts";
import { expandVariables } from "./query-variables.ts";
import type { SeriesTable } from "./series-table.ts";

/** The interval of the rule's group, which is also the step of the preview. */
export const EVALUATION_SECONDS = 60;

const SAMPLE_LINES = 3;

export interface AlertMetric {
  /** The field whose statistic is the metric. Without one, the metric is the number of lines. */
  readonly field: NumericField | undefined;
  readonly statistic: Statistic;
  readonly windowMinutes: number;
  /** The label or field whose values get an alert each. */
  readonly by: Omit<Field, "value"> | undefined;
  readonly direction: "above" | "below";
}

export interface AlertCondition {
  readonly direction: "above" | "below";
  readonly threshold: number;
  /** How long the metric must be past the threshold before the alert fires. */
  readonly pendingMinutes: number;
}

export interface AlertRule extends AlertCondition {
  readonly name: string;
  readonly severity: string;
  readonly metricQuery: string;
  /** Names the metric in the notification, such as `p95 of took_ms`. */
  readonly metricName: string;
  /** The text of the search box, or "" for a metric query. */
  readonly search: string;
  /** The labels that all selected streams have. They name the service in the notification. */
  readonly labels: LabelMap;
  readonly uiUrl: string;
}

/** Times are Unix seconds. */
export interface FiringPeriod {
  readonly seriesName: string;
  readonly start: number;
  end: number;
}

/**
 * Builds the LogQL for the value that the alert watches, ready for a comparison to be appended. A
 * log query is aggregated as `metric` describes; a metric query already gives the value.
 */
export function buildMetricQuery(query: string, metric: AlertMetric): string {
  const { field, statistic, windowMinutes, by, direction } = metric;
  if (!isLogQuery(query)) {
    // Both the step variables and the range variable become the alert's window.
    const expanded = expandVariables(query, 60 * windowMinutes, 60 * windowMinutes);
    // A comment at the end would swallow the parenthesis.
    return expanded.includes("#") ? `(${expanded}\n)` : `(${expanded})`;
  }
  const window = `${windowMinutes}m`;
  if (field)
    return buildStatisticQuery(statistic, {
      logQuery: query,
      field,
      range: `[${window}]`,
      by: by?.name ?? "",
    });
  if (by) return buildCountQuery(query, by, window);
  const count = `sum(count_over_time(${withoutErrors(extractLogQuery(query)!)} [${window}]))`;
  // Without any line, the count is absent instead of 0, and so would not be below the threshold.
  return direction === "below" ? `(${count} or vector(0))` : count;
}

/** Suggests a round threshold that is clearly beyond the usual value of every series. */
export function suggestThreshold(
  { columns }: SeriesTable,
  { field, direction }: AlertMetric,
): number {
  const medians = columns.map(({ values }) => {
    // A missing count means zero lines, whereas a missing statistic has no value.
    const known = values.flatMap((value) => value ?? (field ? [] : 0)).sort((a, b) => a - b);
    return known[Math.floor(known.length / 2)] ?? 0;
  });
  const usual = direction === "above" ? Math.max(...medians) : Math.min(...medians);
  // Without a positive usual value, suggest "above 0" or "below 1".
  if (columns.length === 0 || usual <= 0) return direction === "above" ? 0 : 1;
  return roundUp(direction === "above" ? 2 * usual : usual / 4);
}

/** Replays the rule over the metric's past values, which are `EVALUATION_SECONDS` apart. */
export function findFiringPeriods(
  { times, columns }: SeriesTable,
  { direction, threshold, pendingMinutes }: AlertCondition,
): FiringPeriod[] {
  const isPastThreshold = (value: number) =>
    direction === "above" ? value > threshold : value < threshold;
  const periods: FiringPeriod[] = [];
  for (const { labels, values } of columns) {
    const seriesName = Object.values(labels).join(" ");
    // The number of consecutive evaluations that were past the threshold.
    let breaches = 0;
    for (const [index, value] of values.entries()) {
      breaches = value !== null && isPastThreshold(value) ? breaches + 1 : 0;
      // How long the alert has been firing. It is negative while the alert is inactive or pending.
      const firingSeconds = (breaches - 1) * EVALUATION_SECONDS - 60 * pendingMinutes;
      const end = times[index]! + EVALUATION_SECONDS;
      if (firingSeconds === 0) periods.push({ seriesName, start: times[index]!, end });
      else if (firingSeconds > 0) periods.at(-1)!.end = end;
    }
  }
  return periods.sort((a, b) => a.start - b.start);
}

/** Formats the rule as YAML for the ruler's API: a group of one rule, named after that rule. */
export function formatRuleGroup(rule: AlertRule): string {
  const { name, metricQuery, metricName, direction, threshold, pendingMinutes, severity } = rule;
  const expression = `${metricQuery} ${direction === "above" ? ">" : "<"} ${threshold}`;
  const summary = `${metricName} is {{ $value | printf "%.6g" }}`;
  const formatPairs = (pairs: LabelMap) =>
    Object.entries(pairs)
      .map(([key, text]) => `\n      ${key}: ${quoteYaml(toLiteralTemplate(text))}`)
      .join("");
  const annotations = {
    [SEARCH_ANNOTATION]: rule.search,
    [LINES_ANNOTATION]: `${SAMPLE_LINES}`,
    [WEB_UI_ANNOTATION]: rule.uiUrl,
  };
  return `name: ${quoteYaml(name)}
interval: ${EVALUATION_SECONDS}s
rules:
  - alert: ${quoteYaml(name)}
    expr: ${quoteYaml(expression)}
    for: ${pendingMinutes}m
    labels:${formatPairs({ ...rule.labels, severity })}
    annotations:
      summary: ${quoteYaml(summary)}${formatPairs(annotations)}`;
}

/** Returns the labels that a log query's selector fixes to one plain value. */
export function listFixedLabels(query: string): LabelMap {
  const selector = (isLogQuery(query) && extractSelector(query)) || "";
  const matchers = [...selector.matchAll(/(\w+)\s*(=~?|![=~])\s*("(?:[^"\\]|\\.)*"|`[^`]*`)/g)];
  return Object.fromEntries(
    matchers
      .filter(
        ([, name, op, literal]) =>
          op === "=" && !name!.startsWith("__") && /^.[^\\]+.$/.test(literal!),
      )
      .map(([, name, , literal]) => [name!, literal!.slice(1, -1)]),
  );
}

export function formatRuleFile(rule: AlertRule): string {
  return `groups:\n  - ${formatRuleGroup(rule).replaceAll("\n", "\n    ")}\n`;
}

/** Prefers single quotes, in which LogQL's double quotes and backslashes need no escapes. */
function quoteYaml(text: string): string {
  // Control characters need escapes, which only double-quoted strings have.
  return /\p{Cc}/u.test(text) ? JSON.stringify(text) : `'${text.replaceAll("'", "''")}'`;
}

/**
 * If an edit of a group's only rule changes what its expression selects, removes what was derived from
 * the old one: the search, and the labels that repeated its matchers.
 */
export function withoutStaleSearch(original: string, edited: string): string {
  const toPattern = (key: string) => new RegExp(`^( +)${key}:.*\\n?(?:\\1 .*\\n?)*`, "gm");
  const read = (yaml: string, key: string) =>
    yaml.match(toPattern(key))?.map((text) => text.trim()) ?? [];
  // The threshold is not a part of the search.
  const [before, after] = [original, edited].map((yaml) =>
    read(yaml, "expr").map((expr) =>
      expr.replace(/[<>]=? *[\d.e+-]+\W*$/, "").replaceAll("\\", ""),
    ),
  ) as [string[], string[]];
  if (before.length !== 1 || after.length !== 1 || before[0] === after[0]) return edited;
  if (String(read(original, SEARCH_ANNOTATION)) !== String(read(edited, SEARCH_ANNOTATION)))
    return edited;
  if (read(edited, SEARCH_ANNOTATION).length === 0) return edited;
  return edited
    .replace(toPattern(SEARCH_ANNOTATION), "")
    .replace(/^ +(\w+): ["']?(.*?)["']?\n/gm, (line, name: string, value: string) => {
      const matcher = `${name}="${value}"`;
      return before[0]!.includes(matcher) && !after[0]!.includes(matcher) ? "" : line;
    });
}
