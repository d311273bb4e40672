/**
 * Evaluates an alerting rule once. Each series of the query result is given the rule's labels, and
 * is then called a match. The matches move the rule's alerts between pending, firing and resolved.
 * The evaluator then fetches sample log lines, expands the annotation templates, and returns the
 * notifications that are due.
 */

import { byName, createLabels, labelsKey, labelValue } from "../../lib/labels/labels.ts";
import { narrowSearch } from "../../logql/search/narrow.ts";
import type { MetricExpr } from "../../logql/syntax/ast.ts";
import {
  fromLiteralTemplate,
  LINES_ANNOTATION,
  SEARCH_ANNOTATION,
  WEB_UI_ANNOTATION,
} from "../../model/alert-annotations.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import { msToNs } from "../../model/time.ts";
import { type Expression, parseRuleQuery } from "../rules/expression.ts";
import type { Rule } from "../rules/group.ts";
import { Expander } from "../template/expand.ts";
import {
  type Alert,
  type Alerts,
  getAlertState,
  isActive,
  type Matches,
  needsSending,
  updateAlerts,
  updatePending,
} from "./alert-state.ts";
import type { AlertNotification, EvaluationContext } from "./context.ts";
import { grafanaLink, webUiLink } from "./links.ts";
import { instantQuery, type Sample, toSamples } from "./queries.ts";
import {
  addMissingLabels,
  fetchSampleLines,
  getSampleLineOptions,
  type LineQuery,
  lineQueries,
} from "./sample-lines.ts";
import { alertSize, type TextAccount, textSize } from "./text-budget.ts";

/**
 * The limit on alerts per evaluation whose sample lines are fetched. Alerts without lines go first.
 */
const MAX_LINE_QUERIES = 50;
/** The limit on past timestamps that are evaluated to cover a gap. */
const MAX_CATCH_UP_QUERIES = 10;
/** Alertmanager expires an alert after this many missed resends. */
const RESENDS_BEFORE_EXPIRY = 4;

export interface AlertingRule {
  readonly rule: Rule;
  readonly expression: Expression;
  readonly alerts: Alerts;
  /**
   * Counts the label and annotation text that the rule produces, and throws if a memory limit is
   * exceeded.
   */
  readonly account?: TextAccount | undefined;
}

export class AlertEvaluator {
  readonly #alertingRule: AlertingRule;
  readonly #context: EvaluationContext;
  readonly #expander: Expander;
  #parsedExpr: MetricExpr | undefined;
  /** Set if the lines for a template's query could not be read. */
  #templateFailure: Unavailable | undefined;

  constructor(alertingRule: AlertingRule, context: EvaluationContext) {
    const { settings, group, timeMs, delayMs, runQuery } = context;
    this.#alertingRule = alertingRule;
    this.#context = context;
    const query = (text: string) =>
      runQuery(group.tenant, instantQuery(text, timeMs - delayMs)).then(toSamples, (error) => {
        if (error instanceof Unavailable) this.#templateFailure = error;
        throw error;
      });
    this.#expander = new Expander({
      ...settings,
      alert: alertingRule.rule.alert,
      timeMs,
      query,
      charge: alertingRule.account?.charge,
    });
  }

  /**
   * Updates the rule's alerts from the query result and returns the notifications that are due.
   * After a restart or takeover, `unevaluatedSinceMs` is the last known evaluation time. A thrown
   * error marks the rule as unhealthy.
   */
  async evaluate(
    samples: readonly Sample[],
    unevaluatedSinceMs: number | undefined,
  ): Promise<AlertNotification[]> {
    const { rule, alerts } = this.#alertingRule;
    const { group, timeMs, settings } = this.#context;
    const matches = await this.#labelSamples(samples);
    // Work on a copy, so that concurrent readers never see an alert without its annotations.
    const updatedAlerts = new Map(alerts);
    if (unevaluatedSinceMs !== undefined)
      await this.#catchUp(updatedAlerts, matches, unevaluatedSinceMs);
    updateAlerts(updatedAlerts, matches, { rule, timeMs });
    // Alerts that no longer match keep their old text, which still counts toward the memory limit.
    for (const [key, alert] of updatedAlerts)
      if (!matches.has(key)) this.#alertingRule.account?.charge(alertSize(alert));
    const count = [...updatedAlerts.values()].filter(isActive).length;
    if (group.limit > 0 && count > group.limit) {
      alerts.clear();
      throw new BadRequest(`exceeded limit of ${group.limit} with ${count} alerts`);
    }
    const due = new Set(
      [...updatedAlerts.values()].filter((alert) => needsSending(alert, { timeMs, ...settings })),
    );
    const matchedAlerts = [...matches].map(([key, { sample }]) => ({
      alert: updatedAlerts.get(key)!,
      sample,
    }));
    // Alerts without lines come first, and among equals those that are about to be sent.
    const priority = (alert: Alert) =>
      (alert.lines === undefined ? 2 : 0) + (due.has(alert) ? 1 : 0);
    await this.#fetchLines(matchedAlerts.toSorted((a, b) => priority(b.alert) - priority(a.alert)));
    const link = grafanaLink(this.#alertingRule.expression.printed, settings);
    for (const { alert, sample } of matchedAlerts) {
      alert.annotations = await this.#buildAnnotations(alert, sample, link);
      alert.hasUnknownOrigin = undefined;
    }
    alerts.clear();
    for (const [key, alert] of updatedAlerts) alerts.set(key, alert);
    for (const alert of due) alert.sentAtMs = timeMs;
    return [...due].map((alert) => this.#buildNotification(alert, link));
  }

  /** Returns the notifications that are due, without changing the state of any alert. */
  resend(): AlertNotification[] {
    const { alerts, expression } = this.#alertingRule;
    const { timeMs, settings } = this.#context;
    const due = [...alerts.values()].filter((alert) =>
      needsSending(alert, { timeMs, ...settings }),
    );
    const link = grafanaLink(expression.printed, settings);
    for (const alert of due) alert.sentAtMs = timeMs;
    return due.map((alert) => this.#buildNotification(alert, link));
  }

  async #labelSamples(samples: readonly Sample[]): Promise<Matches> {
    const { rule } = this.#alertingRule;
    const matches = new Map<string, { labels: Labels; sample: Sample }>();
    for (const sample of samples) {
      this.#alertingRule.account?.charge(rule.alert.length + textSize(sample.labels));
      const ruleLabels = await this.#expander.expand(rule.labels, sample);
      // An error text in a label would resolve the alert and start another.
      if (this.#templateFailure !== undefined) throw this.#templateFailure;
      // Later pairs override earlier ones. The empty value removes the metric name.
      const labels = createLabels(
        new Map([...sample.labels, [METRIC_NAME, ""], ...ruleLabels, ["alertname", rule.alert]]),
      );
      matches.set(labelsKey(labels), { labels, sample });
    }
    if (matches.size === samples.length) return matches;
    throw new BadRequest(
      "vector contains metrics with the same labelset after applying alert labels",
    );
  }

  /**
   * Restores the `for` timer after a period in which no ruler evaluated the rule. It evaluates some
   * of the timestamps missed since `sinceMs`, to find how long the condition has held.
   */
  async #catchUp(alerts: Alerts, matches: Matches, sinceMs: number): Promise<void> {
    const { rule, expression } = this.#alertingRule;
    const { group, timeMs, delayMs, intervalMs, settings, evaluateExpression, logger } =
      this.#context;
    // The state of each match's alert, or false if it has no alert yet.
    const states = [...matches.keys()].map(
      (key) => alerts.has(key) && getAlertState(alerts.get(key)!),
    );
    const mayHaveStartedEarlier =
      rule.forMs >= settings.gracePeriodMs && states.some((state) => state !== "firing");
    // A pending alert is always checked, because its condition may have lapsed during the gap.
    if (!mayHaveStartedEarlier && !states.includes("pending")) return;
    // Look back no further than the `for` duration. The `- 1` excludes the current evaluation.
    const missedIntervals = Math.min(
      Math.ceil(rule.forMs / intervalMs),
      Math.ceil((timeMs - sinceMs) / intervalMs) - 1,
    );
    const history: { matches: Matches; atMs: number }[] = [];
    try {
      const stride = Math.ceil(missedIntervals / MAX_CATCH_UP_QUERIES);
      for (let intervalsAgo = missedIntervals; intervalsAgo > 0; intervalsAgo -= stride) {
        const atMs = timeMs - intervalsAgo * intervalMs;
        const past = await evaluateExpression(group.tenant, expression, atMs - delayMs);
        // The labels of past results are temporary, so their charge is undone.
        const refund = this.#alertingRule.account?.checkpoint();
        const pastMatches = await this.#labelSamples(past).finally(refund);
        const stillMatching = new Map([...pastMatches].filter(([key]) => matches.has(key)));
        history.push({ matches: stillMatching, atMs });
      }
      for (const past of history) updatePending(alerts, past.matches, past.atMs);
    } catch (err) {
      logger.log("warn", "failed to evaluate the period before the restart", {
        user: group.tenant,
        name: rule.alert,
        err,
      });
    }
  }

  /**
   * Fetches sample log lines for the alerts. It gives up on an error or after half an interval,
   * because sending an alert on time matters more than its lines.
   */
  async #fetchLines(candidates: readonly { alert: Alert; sample: Sample }[]): Promise<void> {
    const { group, settings, runQuery, logger, clock, intervalMs } = this.#context;
    const { rule } = this.#alertingRule;
    const { count } = getSampleLineOptions(rule, settings.sampleLines);
    if (count <= 0) return;
    const deadlineMs = clock.ticksMs() + intervalMs / 2;
    try {
      for (const { alert, sample } of candidates.slice(0, MAX_LINE_QUERIES)) {
        alert.lines = await fetchSampleLines(this.#lineQueries(sample), count, (request) =>
          runQuery(group.tenant, request),
        );
        if (clock.ticksMs() > deadlineMs) break;
      }
    } catch (err) {
      logger.log("warn", "failed to fetch sample lines for an alert", {
        user: group.tenant,
        name: this.#alertingRule.rule.alert,
        err,
      });
    }
  }

  #lineQueries({ labels }: Sample): LineQuery[] {
    const { timeMs, delayMs } = this.#context;
    this.#parsedExpr ??= parseRuleQuery(this.#alertingRule.rule.expr) as MetricExpr;
    return lineQueries(
      this.#parsedExpr,
      addMissingLabels(this.#parsedExpr, labels),
      timeMs - delayMs,
    );
  }

  async #buildAnnotations({ lines = "" }: Alert, sample: Sample, link: string): Promise<Labels> {
    const { rule } = this.#alertingRule;
    const { settings } = this.#context;
    const webUiUrl = this.#buildWebUiLink(sample);
    const annotations = new Map(
      await this.#expander.expand(rule.annotations, sample, {
        Lines: lines,
        PageURL: webUiUrl,
        GrafanaURL: link,
      }),
    );
    this.#alertingRule.account?.charge(webUiUrl.length + lines.length);
    if (webUiUrl !== "") annotations.set(WEB_UI_ANNOTATION, webUiUrl);
    if (getSampleLineOptions(rule, settings.sampleLines).addsAnnotation) {
      if (lines === "") annotations.delete(LINES_ANNOTATION);
      else annotations.set(LINES_ANNOTATION, lines);
    }
    return [...annotations].sort(byName);
  }

  /** Returns "" if the address of the web UI is unknown. */
  #buildWebUiLink(sample: Sample): string {
    const { expr, annotations } = this.#alertingRule.rule;
    const { settings, group, timeMs } = this.#context;
    const search = annotations.find(([name]) => name === SEARCH_ANNOTATION)?.[1];
    // A rule from the web UI has the address at which its author opened it.
    const pageUrl =
      settings.pageUrl ||
      (search === undefined ? "" : labelValue(annotations, WEB_UI_ANNOTATION)) ||
      settings.fallbackPageUrl;
    if (!pageUrl) return "";
    const lastHour = { query: expr, start: msToNs(timeMs - 3_600_000), end: msToNs(timeMs) };
    const lines = this.#lineQueries(sample)[0] ?? lastHour;
    const narrowed =
      search &&
      narrowSearch(fromLiteralTemplate(search), addMissingLabels(this.#parsedExpr!, sample.labels));
    return webUiLink(
      group.tenant,
      { ...lines, query: narrowed || lines.query },
      { ...settings, pageUrl },
    );
  }

  #buildNotification(alert: Alert, link: string): AlertNotification {
    const { timeMs, intervalMs, settings } = this.#context;
    const { labels, annotations } = alert;
    const webUiUrl = annotations.find(([name]) => name === WEB_UI_ANNOTATION)?.[1];
    return {
      alert,
      labels,
      annotations,
      state: getAlertState(alert),
      startsAtMs: alert.firedAtMs!,
      endsAtMs:
        alert.resolvedAtMs ??
        timeMs + RESENDS_BEFORE_EXPIRY * Math.max(intervalMs, settings.resendMs),
      // Link to Grafana if its URL is configured. Otherwise prefer the web UI.
      generatorUrl: settings.externalUrl === "" ? (webUiUrl ?? link) : link,
    };
  }
}
