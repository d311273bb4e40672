/** A group with what its evaluations have found so far. It keeps no time: the schedule, or a test, says when. */

import { labelsKey } from "../../labels/labels.ts";
import { reasonOf } from "../reason.ts";
import { type Expression, expressionOf, soundExpression } from "../rules/expression.ts";
import { identityOf, nameOf, type Rule, rulesOf, type StoredGroup } from "../rules/group.ts";
import { Alerting } from "./alerting.ts";
import type { Alert, Alerts } from "./alerts.ts";
import type { EvaluationParts, Moment, Notice, Outcome } from "./moment.ts";
import type { Sample } from "./queries.ts";
import { dropSampleLines } from "./sample-lines.ts";
import { alertSeries, pointsOf, recordedSeries } from "./series.ts";
import { alertSize, type TextAccount, textSize } from "./text-budget.ts";

export interface Evaluated {
  /** Undefined before the first time. */
  evaluatedAtMs?: number | undefined;
  tookMs: number;
}

export interface RuleState extends Evaluated {
  readonly rule: Rule;
  /** Undefined where it does not parse: a bucket may have rules of another release. */
  readonly expression: Expression | undefined;
  readonly alerts: Alerts;
  readonly account: TextAccount | undefined;
  series: readonly Sample[];
  /** Of the last evaluation; "" when it went well. */
  error: string;
  unseenSinceMs?: number | undefined;
}

/** What outlives the process. */
export interface SavedGroup {
  readonly atMs: number;
  /** In the order of the group, since two rules may have one identity. */
  readonly rules: readonly { readonly identity: string; readonly alerts: readonly Alert[] }[];
}

export class GroupState implements Evaluated {
  group: StoredGroup;
  rules: readonly RuleState[] = [];
  evaluatedAtMs: number | undefined;
  tookMs = 0;
  readonly #parts: EvaluationParts;
  /** Series of rules that are no more. */
  #left: readonly Sample[] = [];
  /** Alerts that no rule has any more. */
  #abandoned: readonly Alert[] = [];

  constructor(group: StoredGroup, parts: EvaluationParts) {
    this.group = group;
    this.#parts = parts;
    this.change(group);
  }

  get intervalMs(): number {
    return this.group.intervalMs > 0 ? this.group.intervalMs : this.#parts.settings.intervalMs;
  }

  /** Not during an evaluation. */
  change(group: StoredGroup): void {
    const before = this.rules.map((state) => ({ identity: identityOf(state.rule), state }));
    this.group = group;
    const rules = rulesOf(group);
    // Of rules with one identity, those that have not changed choose first.
    const kept = rules.map((rule) =>
      takeSame(before, rule, ({ state }) => state.rule.expr === rule.expr),
    );
    this.rules = rules.map((rule, at) => ({
      ...((kept[at] ?? takeSame(before, rule))?.state ?? {
        alerts: new Map(),
        account: this.#parts.budget?.open(group.tenant),
        series: [],
        error: "",
        tookMs: 0,
      }),
      rule,
      expression: soundExpression(rule.expr),
    }));
    for (const { state } of before) state.account?.close();
    this.#left = [...this.#left, ...before.flatMap(({ state }) => state.series)];
    this.#abandoned = [...this.#abandoned, ...before.flatMap(({ state }) => firedOf(state))];
  }

  /** Goes on where this ruler or another one has stopped. */
  restore(saved: SavedGroup | undefined, nowMs: number): void {
    const oldestMs = nowMs - this.#parts.settings.outageToleranceMs - this.intervalMs;
    const known =
      saved !== undefined && saved.atMs >= oldestMs ? saved : { atMs: oldestMs, rules: [] };
    const rules = [...known.rules];
    for (const state of this.rules) {
      state.alerts.clear();
      for (const alert of takeSame(rules, state.rule)?.alerts ?? [])
        state.alerts.set(labelsKey(alert.labels), { ...alert });
      state.series = alertSeries(state.alerts);
      state.unseenSinceMs = known.atMs;
    }
    this.#abandoned = (known === saved ? rules : (saved?.rules ?? [])).flatMap(firedOf);
  }

  /** Undefined without alerts. When they were sent is left out: what was on its way is sent again by whoever goes on. */
  saved(): SavedGroup | undefined {
    if (this.evaluatedAtMs === undefined || this.rules.every(({ alerts }) => alerts.size === 0))
      return undefined;
    const rules = this.rules.map(({ rule, alerts }) => ({
      identity: identityOf(rule),
      alerts: [...alerts.values()].map((alert) => ({
        ...alert,
        sentAtMs: undefined,
        lines: undefined,
      })),
    }));
    return { atMs: this.evaluatedAtMs, rules };
  }

  /** No rule of LogQL reads what another one records, so all are asked at once. Never rejects. */
  async evaluate(
    timeMs: number,
    { delayMs = 0, signal }: { delayMs?: number; signal?: AbortSignal } = {},
  ): Promise<Outcome> {
    const { group, intervalMs } = this;
    const { clock } = this.#parts;
    const moment = {
      ...this.#parts,
      group,
      intervalMs,
      timeMs,
      delayMs: group.queryOffsetMs || delayMs,
    };
    const beganMs = clock.ticksMs();
    const before = this.#series();
    const generation = this.#parts.deletes && (await this.#dropDeletedLines());
    const outcomes = await Promise.all(
      this.rules.map((state) => this.#rule(state, moment, signal)),
    );
    for (const { alerts } of generation ? this.rules : []) {
      for (const alert of alerts.values()) alert.deleteGeneration = generation;
    }
    [this.evaluatedAtMs, this.tookMs, this.#left] = [timeMs, clock.ticksMs() - beganMs, []];
    // The series of a rule that fails neither go on nor end.
    const unknown = new Set(
      this.rules.flatMap(({ series }, index) => (outcomes[index] ? [] : series)),
    );
    const known = (series: readonly Sample[]) => series.filter((each) => !unknown.has(each));
    return {
      notices: [...this.#abandon(timeMs), ...outcomes.flatMap((notices) => notices ?? [])],
      points: pointsOf(known(this.#series()), known(before), timeMs - moment.delayMs),
    };
  }

  /** Stale markers for all its series, and ends for its alerts. */
  ended(timeMs: number, { delayMs }: { delayMs: number }): Outcome {
    this.#abandoned = [...this.#abandoned, ...this.rules.flatMap(firedOf)];
    return {
      notices: this.#abandon(timeMs),
      points: pointsOf([], this.#series(), timeMs - (this.group.queryOffsetMs || delayMs)),
    };
  }

  /**
   * Drops sample lines that were fetched before the latest change of delete requests; alerts that still match
   * fetch new ones. Returns the generation, or nothing if it is unknown: then the next evaluation does it.
   */
  async #dropDeletedLines(): Promise<string | undefined> {
    const generation = await this.#parts.deletes?.generation([this.group.tenant]).catch(() => "");
    if (!generation) return undefined;
    for (const { rule, alerts } of [...this.rules, { rule: undefined, alerts: this.#abandoned }]) {
      for (const alert of alerts.values()) {
        if (alert.deleteGeneration !== generation) dropSampleLines(alert, rule);
      }
    }
    return generation;
  }

  #abandon(timeMs: number): Notice[] {
    const alerts = this.#abandoned;
    this.#abandoned = [];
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

  #series(): Sample[] {
    return [...this.#left, ...this.rules.flatMap(({ series }) => series)];
  }

  async #rule(
    state: RuleState,
    moment: Moment,
    signal?: AbortSignal,
  ): Promise<Outcome["notices"] | undefined> {
    const { group, timeMs, delayMs, measure, clock, journal } = moment;
    const { rule, alerts, account } = state;
    const fired = firedOf(state);
    const recordedSize = rule.alert === "" ? rule.record.length + textSize(rule.labels) : 0;
    const beganMs = clock.ticksMs();
    try {
      const expression = state.expression ?? expressionOf(rule.expr);
      const samples = await measure(group.tenant, expression, timeMs - delayMs);
      account?.charge(samples.length * recordedSize);
      const isQuiet = rule.alert === "" || (samples.length === 0 && alerts.size === 0);
      const notices = isQuiet
        ? []
        : await new Alerting({ rule, expression, alerts, account }, moment).evaluate(
            samples,
            state.unseenSinceMs,
          );
      state.series =
        rule.alert === "" ? recordedSeries(rule, samples, group.limit) : alertSeries(alerts);
      [state.error, state.unseenSinceMs] = ["", undefined];
      return notices;
    } catch (error) {
      // A rule over its limit loses its alerts.
      if (alerts.size === 0) this.#abandoned = [...this.#abandoned, ...fired];
      const err = reasonOf(error);
      const about = {
        user: group.tenant,
        file: group.namespace,
        group: group.name,
        name: nameOf(rule),
        err,
      };
      if (err !== state.error && !signal?.aborted)
        journal.log("warn", "Evaluating rule failed", about);
      state.error = err;
      return undefined;
    } finally {
      account?.settle(
        [...alerts.values()].reduce(
          (sum, alert) => sum + alertSize(alert),
          state.series.length * recordedSize,
        ),
      );
      [state.evaluatedAtMs, state.tookMs] = [timeMs, clock.ticksMs() - beganMs];
    }
  }
}

function firedOf({ alerts }: { readonly alerts: Alerts | readonly Alert[] }): Alert[] {
  return [...alerts.values()].filter(({ firedAtMs }) => firedAtMs !== undefined);
}

function takeSame<T extends { readonly identity: string }>(
  list: T[],
  rule: Rule,
  fits: (each: T) => boolean = () => true,
): T | undefined {
  const wanted = identityOf(rule);
  const at = list.findIndex((each) => each.identity === wanted && fits(each));
  return at < 0 ? undefined : list.splice(at, 1)[0];
}
