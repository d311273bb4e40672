/** One evaluation of an alerting rule: from the series of its answer to alerts, their texts, and what is to be sent. */

import { byName, labelsKey, labelsOf } from "../../labels/labels.ts";
import type { MetricExpr } from "../../logql/syntax/ast.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import { nsOf } from "../../model/time.ts";
import { type Expression, parseRuleQuery } from "../rules/expression.ts";
import type { Rule } from "../rules/group.ts";
import { Expander } from "../template/expand.ts";
import {
  type Alert,
  type Alerts,
  type Found,
  isActive,
  isDue,
  notePending,
  stateOf,
  stepAlerts,
} from "./alerts.ts";
import { grafanaLink, pageLink } from "./links.ts";
import type { Moment, Notice } from "./moment.ts";
import { instant, type Sample, samplesOf } from "./queries.ts";
import {
  LINES_ANNOTATION,
  type LineQuery,
  lineQueries,
  linesWanted,
  PAGE_ANNOTATION,
  sampleLines,
  withLacking,
} from "./sample-lines.ts";
import { alertSize, type TextAccount, textSize } from "./text-budget.ts";

/** Alerts of a rule whose lines are fetched in one evaluation; those that have none yet go first. */
const LINE_QUERIES_MAX = 50;
/** Moments at which a time without evaluations is looked at. */
const LOOKS_MAX = 10;
/** An Alertmanager ends an alert by itself after so many sendings that did not come. */
const VALID_FOR = 4;

export interface AlertingRule {
  readonly rule: Rule;
  readonly expression: Expression;
  readonly alerts: Alerts;
  readonly account?: TextAccount | undefined;
}

export class Alerting {
  readonly #of: AlertingRule;
  readonly #moment: Moment;
  readonly #expander: Expander;
  #tree: MetricExpr | undefined;

  constructor(of: AlertingRule, moment: Moment) {
    const { settings, group, timeMs, delayMs, ask } = moment;
    this.#of = of;
    this.#moment = moment;
    const query = async (text: string) =>
      samplesOf(await ask(group.tenant, instant(text, timeMs - delayMs)));
    this.#expander = new Expander({
      ...settings,
      alert: of.rule.alert,
      timeMs,
      query,
      charge: of.account?.charge,
    });
  }

  /** `unseenSinceMs` is the last moment that is known, after a restart or a takeover. Throws what makes the rule unhealthy. */
  async evaluate(samples: readonly Sample[], unseenSinceMs: number | undefined): Promise<Notice[]> {
    const { rule, alerts } = this.#of;
    const { group, timeMs, settings } = this.#moment;
    const found = await this.#found(samples);
    // Whoever looks meanwhile sees no alert without its annotations.
    const next = new Map(alerts);
    if (unseenSinceMs !== undefined) await this.#catchUp(next, found, unseenSinceMs);
    stepAlerts(next, found, { rule, timeMs });
    for (const [key, alert] of next)
      if (!found.has(key)) this.#of.account?.charge(alertSize(alert));
    const count = [...next.values()].filter(isActive).length;
    if (group.limit > 0 && count > group.limit) {
      alerts.clear();
      throw new BadRequest(`exceeded limit of ${group.limit} with ${count} alerts`);
    }
    const due = new Set(
      [...next.values()].filter((alert) => isDue(alert, { timeMs, ...settings })),
    );
    const seen = [...found].map(([key, { sample }]) => ({ alert: next.get(key)!, sample }));
    const need = (alert: Alert) => (alert.lines === undefined ? 2 : 0) + (due.has(alert) ? 1 : 0);
    await this.#fetchLines(seen.toSorted((a, b) => need(b.alert) - need(a.alert)));
    const link = grafanaLink(this.#of.expression.printed, settings);
    for (const { alert, sample } of seen)
      alert.annotations = await this.#annotations(alert, sample, link);
    alerts.clear();
    for (const [key, alert] of next) alerts.set(key, alert);
    for (const alert of due) alert.sentAtMs = timeMs;
    return [...due].map((alert) => this.#notice(alert, link));
  }

  async #found(samples: readonly Sample[]): Promise<Found> {
    const { rule } = this.#of;
    const found = new Map<string, { labels: Labels; sample: Sample }>();
    for (const sample of samples) {
      this.#of.account?.charge(rule.alert.length + textSize(sample.labels));
      const own = await this.#expander.expand(rule.labels, sample);
      const labels = labelsOf(
        new Map([...sample.labels, [METRIC_NAME, ""], ...own, ["alertname", rule.alert]]),
      );
      found.set(labelsKey(labels), { labels, sample });
    }
    if (found.size === samples.length) return found;
    throw new BadRequest(
      "vector contains metrics with the same labelset after applying alert labels",
    );
  }

  /** The lines of the time that nobody watched are still there, and say for how long the condition has held. */
  async #catchUp(alerts: Alerts, found: Found, sinceMs: number): Promise<void> {
    const { rule, expression } = this.#of;
    const { group, timeMs, delayMs, intervalMs, settings, measure, journal } = this.#moment;
    const states = [...found.keys()].map((key) => alerts.has(key) && stateOf(alerts.get(key)!));
    const mayBeOlder =
      rule.forMs >= settings.gracePeriodMs && states.some((state) => state !== "firing");
    if (!mayBeOlder && !states.includes("pending")) return;
    const missed = Math.min(
      Math.ceil(rule.forMs / intervalMs),
      Math.ceil((timeMs - sinceMs) / intervalMs) - 1,
    );
    const looks: [Found, number][] = [];
    try {
      for (let back = missed; back > 0; back -= Math.ceil(missed / LOOKS_MAX)) {
        const atMs = timeMs - back * intervalMs;
        const past = await measure(group.tenant, expression, atMs - delayMs);
        const refund = this.#of.account?.checkpoint();
        const then = await this.#found(past).finally(refund);
        looks.push([new Map([...then].filter(([key]) => found.has(key))), atMs]);
      }
      for (const [then, atMs] of looks) notePending(alerts, then, atMs);
    } catch (err) {
      journal.log("warn", "the time before the restart is not looked at", {
        user: group.tenant,
        name: rule.alert,
        err,
      });
    }
  }

  /** An alert goes out without its lines rather than not, or late. */
  async #fetchLines(wanting: readonly { alert: Alert; sample: Sample }[]): Promise<void> {
    const { group, settings, ask, journal, clock, intervalMs } = this.#moment;
    const { count } = linesWanted(this.#of.rule, settings.sampleLines);
    const untilMs = clock.ticksMs() + intervalMs / 2;
    try {
      for (const { alert, sample } of count > 0 ? wanting.slice(0, LINE_QUERIES_MAX) : []) {
        alert.lines = await sampleLines(this.#lineQueries(sample), count, (request) =>
          ask(group.tenant, request),
        );
        if (clock.ticksMs() > untilMs) break;
      }
    } catch (err) {
      journal.log("warn", "the lines of an alert are not found", {
        user: group.tenant,
        name: this.#of.rule.alert,
        err,
      });
    }
  }

  #lineQueries({ labels }: Sample): LineQuery[] {
    const { timeMs, delayMs } = this.#moment;
    this.#tree ??= parseRuleQuery(this.#of.rule.expr) as MetricExpr;
    return lineQueries(this.#tree, withLacking(this.#tree, labels), timeMs - delayMs);
  }

  async #annotations({ lines = "" }: Alert, sample: Sample, link: string): Promise<Labels> {
    const { rule } = this.#of;
    const { settings, group, timeMs } = this.#moment;
    const lastHour = { query: rule.expr, start: nsOf(timeMs - 3_600_000), end: nsOf(timeMs) };
    const page =
      settings.pageUrl &&
      pageLink(group.tenant, this.#lineQueries(sample)[0] ?? lastHour, settings);
    const all = new Map(
      await this.#expander.expand(rule.annotations, sample, {
        Lines: lines,
        PageURL: page,
        GrafanaURL: link,
      }),
    );
    this.#of.account?.charge(page.length + lines.length);
    if (page !== "") all.set(PAGE_ANNOTATION, page);
    if (linesWanted(rule, settings.sampleLines).areAnnotation) {
      if (lines === "") all.delete(LINES_ANNOTATION);
      else all.set(LINES_ANNOTATION, lines);
    }
    return [...all].sort(byName);
  }

  #notice(alert: Alert, link: string): Notice {
    const { timeMs, intervalMs, settings } = this.#moment;
    const { labels, annotations } = alert;
    const page = annotations.find(([name]) => name === PAGE_ANNOTATION)?.[1];
    return {
      ...{ alert, labels, annotations, state: stateOf(alert) },
      startsAtMs: alert.firedAtMs!,
      endsAtMs: alert.resolvedAtMs ?? timeMs + VALID_FOR * Math.max(intervalMs, settings.resendMs),
      generatorUrl: settings.externalUrl === "" ? (page ?? link) : link,
    };
  }
}
