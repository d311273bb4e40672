/**
 * Evaluates a rule group, and holds its alerts and series from one evaluation to the next. The
 * caller, scheduled-group.ts, decides when to evaluate.
 *
 * The state survives edits and restarts: each rule inherits that of the old rule with the same name
 * and labels, provided that it reads all of that rule's streams. Otherwise restricted readers would
 * see labels and lines of hidden streams. Fired alerts that no rule inherits are reported as resolved.
 * A series that disappears gets a stale marker, which tells Prometheus that it has ended.
 */

import { labelsKey } from "../../lib/labels/labels.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Selector } from "../../model/label-policy.ts";
import { publicErrorMessage } from "../error-message.ts";
import { type Expression, parseExpression, tryParseExpression } from "../rules/expression.ts";
import {
  getRuleIdentity,
  getRuleName,
  type Rule,
  resolveRules,
  type StoredGroup,
} from "../rules/group.ts";
import { listReadSelectors, readsAllOf } from "../rules/restrict.ts";
import type { Alert, Alerts } from "./alert-state.ts";
import { AlertEvaluator } from "./alerting-rule.ts";
import type {
  AlertNotification,
  EvaluationContext,
  EvaluationDeps,
  EvaluationResult,
} from "./context.ts";
import type { Sample } from "./queries.ts";
import { dropSampleLines } from "./sample-lines.ts";
import { alertSeries, buildPoints, recordedSeries } from "./series.ts";
import { alertSize, type TextAccount, textSize } from "./text-budget.ts";

export interface EvaluationTiming {
  /** Undefined before the first evaluation. */
  evaluatedAtMs?: number | undefined;
  tookMs: number;
}

export interface RuleState extends EvaluationTiming {
  readonly rule: Rule;
  /** Undefined if it does not parse, which can happen with rules stored by another release. */
  readonly expression: Expression | undefined;
  readonly alerts: Alerts;
  /** Tracks this rule's share of the memory limit for labels and annotations. */
  readonly account: TextAccount | undefined;
  series: readonly Sample[];
  /** The error of the last evaluation, or "" on success. */
  error: string;
  /** After a restart or takeover, the start of the period without evaluations. */
  unevaluatedSinceMs?: number | undefined;
}

/** The state that is persisted across restarts. */
export interface SavedGroup {
  readonly atMs: number;
  /** In group order, since two rules may have the same identity. */
  readonly rules: readonly SavedRule[];
}

interface SavedRule {
  readonly identity: string;
  /** The streams behind the alerts. A stored group may lack them. */
  readonly selectors?: readonly Selector[] | undefined;
  readonly alerts: readonly Alert[];
}

export class GroupState implements EvaluationTiming {
  group: StoredGroup;
  rules: readonly RuleState[] = [];
  evaluatedAtMs: number | undefined;
  tookMs = 0;
  readonly #deps: EvaluationDeps;
  /** The series of removed rules, which still need stale markers. */
  #removedSeries: readonly Sample[] = [];
  /** Fired alerts that no longer belong to a rule. */
  #abandonedAlerts: readonly Alert[] = [];

  constructor(group: StoredGroup, deps: EvaluationDeps) {
    this.group = group;
    this.#deps = deps;
    this.update(group);
  }

  get intervalMs(): number {
    return this.group.intervalMs > 0 ? this.group.intervalMs : this.#deps.settings.intervalMs;
  }

  /** Switches to a new version of the group. Must not be called during an evaluation. */
  update(group: StoredGroup): void {
    const unmatchedRules = this.rules.map((state) => ({
      identity: getRuleIdentity(state.rule),
      selectors: listReadSelectors(state.rule),
      state,
    }));
    this.group = group;
    const rules = resolveRules(group);
    // Among rules with the same identity, those with an unchanged expression are matched first.
    const unchanged = rules.map((rule) =>
      takePredecessor(unmatchedRules, rule, ({ state }) => state.rule.expr === rule.expr),
    );
    this.rules = rules.map((rule, index) => {
      const previous = unchanged[index] ?? takePredecessor(unmatchedRules, rule);
      const state = previous?.state ?? {
        alerts: new Map(),
        account: this.#deps.budget?.open(group.tenant),
        series: [],
        error: "",
        tookMs: 0,
      };
      return { ...state, rule, expression: tryParseExpression(rule.expr) };
    });
    for (const { state } of unmatchedRules) state.account?.close();
    this.#removedSeries = [
      ...this.#removedSeries,
      ...unmatchedRules.flatMap(({ state }) => state.series),
    ];
    this.#abandonedAlerts = [
      ...this.#abandonedAlerts,
      ...unmatchedRules.flatMap(({ state }) => listFired(state)),
    ];
  }

  /**
   * Resumes from the state saved by this or another ruler. Without one, the recent past counts as
   * unevaluated, so that the rules catch up.
   */
  restore(saved: SavedGroup | undefined, nowMs: number): void {
    const oldestMs = nowMs - this.#deps.settings.outageToleranceMs - this.intervalMs;
    const isRecent = saved !== undefined && saved.atMs >= oldestMs;
    const unmatchedRules = [...(saved?.rules ?? [])];
    for (const state of this.rules) {
      state.alerts.clear();
      const savedRule = isRecent ? takePredecessor(unmatchedRules, state.rule) : undefined;
      const origin = savedRule?.selectors === undefined && { hasUnknownOrigin: true };
      for (const alert of savedRule?.alerts ?? [])
        state.alerts.set(labelsKey(alert.labels), { ...alert, ...origin });
      state.series = alertSeries(state.alerts);
      state.unevaluatedSinceMs = isRecent ? saved.atMs : oldestMs;
    }
    this.#abandonedAlerts = unmatchedRules.flatMap(listFired);
  }

  /**
   * Returns the state to persist, or undefined if there are no alerts. Send times are omitted, so
   * the ruler that restores the state resends whatever was in flight.
   */
  snapshot(): SavedGroup | undefined {
    if (this.evaluatedAtMs === undefined || this.rules.every(({ alerts }) => alerts.size === 0))
      return undefined;
    const rules = this.rules.map(({ rule, alerts }) => ({
      identity: getRuleIdentity(rule),
      selectors: listReadSelectors(rule),
      alerts: [...alerts.values()].map((alert) => ({
        ...alert,
        sentAtMs: undefined,
        lines: undefined,
      })),
    }));
    return { atMs: this.evaluatedAtMs, rules };
  }

  /**
   * Evaluates all rules concurrently, since no LogQL rule reads another's output. Never rejects.
   */
  async evaluate(
    timeMs: number,
    { delayMs = 0, signal }: { delayMs?: number; signal?: AbortSignal } = {},
  ): Promise<EvaluationResult> {
    const { group, intervalMs } = this;
    const { clock } = this.#deps;
    const context = {
      ...this.#deps,
      group,
      intervalMs,
      timeMs,
      delayMs: group.queryOffsetMs || delayMs,
    };
    const startMs = clock.ticksMs();
    const previousSeries = this.#listSeries();
    const generation = this.#deps.deletes && (await this.#dropDeletedLines());
    const outcomes = await Promise.all(
      this.rules.map((state) => this.#evaluateRule(state, context, signal)),
    );
    if (generation) {
      for (const { alerts } of this.rules) {
        for (const alert of alerts.values()) alert.deleteGeneration = generation;
      }
    }
    this.evaluatedAtMs = timeMs;
    this.tookMs = clock.ticksMs() - startMs;
    this.#removedSeries = [];
    // A failed rule's series get neither samples nor stale markers.
    const failedSeries = new Set(
      this.rules.flatMap(({ series, error }) => (error === "" ? [] : series)),
    );
    const withoutFailed = (series: readonly Sample[]) =>
      series.filter((item) => !failedSeries.has(item));
    return {
      notifications: [...this.#resolveAbandoned(timeMs), ...outcomes.flat()],
      points: buildPoints(
        withoutFailed(this.#listSeries()),
        withoutFailed(previousSeries),
        timeMs - context.delayMs,
      ),
    };
  }

  /** Returns stale markers for all series and resolutions for all fired alerts. */
  finish(timeMs: number, { delayMs }: { delayMs: number }): EvaluationResult {
    this.#abandonedAlerts = [...this.#abandonedAlerts, ...this.rules.flatMap(listFired)];
    return {
      notifications: this.#resolveAbandoned(timeMs),
      points: buildPoints([], this.#listSeries(), timeMs - (this.group.queryOffsetMs || delayMs)),
    };
  }

  /**
   * Drops the sample lines that were fetched before the delete requests last changed; alerts that
   * still match will fetch new ones. Returns the current delete generation, or undefined if there
   * is none or the lookup failed. The next evaluation retries a failed lookup.
   */
  async #dropDeletedLines(): Promise<string | undefined> {
    const generation = await this.#deps.deletes?.generation([this.group.tenant]).catch(() => "");
    if (!generation) return undefined;
    for (const { rule, alerts } of [
      ...this.rules,
      { rule: undefined, alerts: this.#abandonedAlerts },
    ]) {
      for (const alert of alerts.values()) {
        if (alert.deleteGeneration !== generation) dropSampleLines(alert, rule);
      }
    }
    return generation;
  }

  #resolveAbandoned(timeMs: number): AlertNotification[] {
    const alerts = this.#abandonedAlerts;
    this.#abandonedAlerts = [];
    return alerts.map((alert) => ({
      alert,
      state: "resolved",
      isAbandoned: true,
      labels: alert.labels,
      annotations: alert.annotations,
      startsAtMs: alert.firedAtMs!,
      endsAtMs: alert.resolvedAtMs ?? timeMs,
      generatorUrl: "",
    }));
  }

  #listSeries(): Sample[] {
    return [...this.#removedSeries, ...this.rules.flatMap(({ series }) => series)];
  }

  /** Returns the notifications that are due. A failure sets `state.error`. */
  async #evaluateRule(
    state: RuleState,
    context: EvaluationContext,
    signal?: AbortSignal,
  ): Promise<EvaluationResult["notifications"]> {
    const { group, timeMs, delayMs, evaluateExpression, clock, logger } = context;
    const { rule, alerts, account } = state;
    const fired = listFired(state);
    const isRecordingRule = rule.alert === "";
    const charsPerSeries = isRecordingRule ? rule.record.length + textSize(rule.labels) : 0;
    const startMs = clock.ticksMs();
    try {
      const expression = state.expression ?? parseExpression(rule.expr);
      const samples = await evaluateExpression(group.tenant, expression, timeMs - delayMs);
      account?.charge(samples.length * charsPerSeries);
      const hasNoAlerts = isRecordingRule || (samples.length === 0 && alerts.size === 0);
      const notifications = hasNoAlerts
        ? []
        : await new AlertEvaluator({ rule, expression, alerts, account }, context).evaluate(
            samples,
            state.unevaluatedSinceMs,
          );
      state.series = isRecordingRule
        ? recordedSeries(rule, samples, group.limit)
        : alertSeries(alerts);
      state.error = "";
      state.unevaluatedSinceMs = undefined;
      return notifications;
    } catch (error) {
      // A rule over its limit loses its alerts.
      if (alerts.size === 0) this.#abandonedAlerts = [...this.#abandonedAlerts, ...fired];
      const err = publicErrorMessage(error) || "unknown error";
      const fields = {
        user: group.tenant,
        file: group.namespace,
        group: group.name,
        name: getRuleName(rule),
        err,
      };
      if (err !== state.error && !signal?.aborted)
        logger.log("warn", "Evaluating rule failed", fields);
      state.error = err;
      const { expression } = state;
      // Alertmanager reports an alert as resolved unless it is sent again. That is right for a rule
      // that is itself at fault, but not while its lines cannot be read.
      const isRuleAtFault = error instanceof BadRequest && error.status !== 429;
      if (isRuleAtFault || expression === undefined) return [];
      return new AlertEvaluator({ rule, expression, alerts }, context).resend();
    } finally {
      const alertsSize = [...alerts.values()].reduce((sum, alert) => sum + alertSize(alert), 0);
      account?.settle(alertsSize + state.series.length * charsPerSeries);
      state.evaluatedAtMs = timeMs;
      state.tookMs = clock.ticksMs() - startMs;
    }
  }
}

function listFired({ alerts }: { readonly alerts: Alerts | readonly Alert[] }): Alert[] {
  return [...alerts.values()].filter(({ firedAtMs }) => firedAtMs !== undefined);
}

function takePredecessor<T extends Omit<SavedRule, "alerts">>(
  list: T[],
  rule: Rule,
  predicate: (item: T) => boolean = () => true,
): T | undefined {
  const identity = getRuleIdentity(rule);
  const index = list.findIndex(
    (item) =>
      item.identity === identity && predicate(item) && readsAllOf(rule, item.selectors ?? []),
  );
  return index < 0 ? undefined : list.splice(index, 1)[0];
}
