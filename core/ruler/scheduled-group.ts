/**
 * Runs one rule group on its schedule. The group is due at every multiple of its interval plus a
 * fixed offset. If the loop falls behind, it skips to the latest due time and counts the skipped
 * evaluations as missed. After each evaluation, it saves the alerts to the object store and then
 * dispatches the notifications and samples. Edits to the group take effect between evaluations.
 */

import { withTimeout } from "../lib/concurrency/timeout.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Meter } from "../ports/meter.ts";
import type { EvaluationDeps, EvaluationResult } from "./evaluation/context.ts";
import { GroupState } from "./evaluation/group-state.ts";
import type { StoredGroup } from "./rules/group.ts";
import { computeOffsetMs, type RuleShard } from "./sharding.ts";
import { SavedAlerts, type SavedAlertsDeps } from "./store/saved-alerts.ts";

export interface ScheduleDeps extends EvaluationDeps {
  readonly objects: SavedAlertsDeps["objects"];
  readonly meter: Meter;
  readonly maxJitterMs: number;
  /** Whether metrics have a `rule_group` label. */
  readonly hasGroupLabel: boolean;
  /**
   * Whether groups are sharded across rulers. If so, saved alerts are loaded again before the first
   * evaluation, because the previous owner may still have been writing them.
   */
  readonly isShared: boolean;
  /** Overrides the group's offset within its interval, in milliseconds. */
  readonly getOffsetMs?: ((state: GroupState) => number) | undefined;
  getDelayMs(tenant: Tenant): number;
  dispatch(tenant: Tenant, result: EvaluationResult): void;
}

/** How long notifications wait for alerts to be saved. */
const SAVE_TIMEOUT_MS = 2000;
const LOAD_TIMEOUT_MS = 30_000;
/** Recheck the clock this often, since it may have been set or the machine suspended. */
const MAX_SLEEP_MS = 60_000;

export class ScheduledGroup {
  readonly state: GroupState;
  readonly #deps: ScheduleDeps;
  readonly #saved: SavedAlerts;
  readonly #controller = new AbortController();
  /** Aborting this ends the sleep between evaluations early. */
  #wakeup = new AbortController();
  #pendingUpdate: StoredGroup | undefined;
  /** Every due time up to this one has been evaluated or skipped. */
  #handledUntilMs: number;
  #isHandedOver = false;

  /**
   * `isNew` means that the group was just created, so its alerts wait their full `for` duration.
   */
  constructor({ id, group }: RuleShard, { isNew }: { isNew: boolean }, deps: ScheduleDeps) {
    this.state = new GroupState(group, deps);
    this.#deps = deps;
    this.#saved = new SavedAlerts(group.tenant, id, {
      ...deps,
      // Unchanged alerts are saved again well before they become too old to be restored.
      renewMs: deps.settings.outageToleranceMs / 6,
    });
    this.#handledUntilMs = deps.clock.nowMs();
    this.#run(isNew).catch((err) =>
      deps.logger.log("error", "a rule group has stopped", {
        user: group.tenant,
        group: group.name,
        err,
      }),
    );
  }

  update(group: StoredGroup): void {
    const current = this.#pendingUpdate ?? this.state.group;
    if (group === current || JSON.stringify(group) === JSON.stringify(current)) return;
    this.#pendingUpdate = group;
    this.#wakeup.abort();
  }

  /** Discards any evaluation in progress. */
  stop(): void {
    for (const { account } of this.state.rules) account?.close();
    this.#controller.abort();
    this.#wakeup.abort();
    for (const name of RULE_COUNT_METRICS) this.#deps.meter.gauge(name, 0, this.#getMetricLabels());
  }

  /** Saves the alerts for a restart or the group's next owner. */
  async save(): Promise<void> {
    if (this.state.evaluatedAtMs !== undefined) await this.#saved.save(this.state.snapshot());
  }

  /** Leaves the alerts, and their unsent webhook notifications, to the group's next owner. */
  handOver(): Promise<void> {
    this.#isHandedOver = true;
    return this.save();
  }

  /**
   * Cleans up a deleted group. Its alerts expire in Alertmanager unless another group continues
   * them.
   */
  async remove(): Promise<void> {
    const { clock, dispatch, getDelayMs } = this.#deps;
    const { tenant } = this.state.group;
    dispatch(tenant, this.state.finish(Math.floor(clock.nowMs()), { delayMs: getDelayMs(tenant) }));
    await this.#saved.save(undefined);
  }

  async #run(isNew: boolean): Promise<void> {
    const { clock, isShared } = this.#deps;
    // This is the fallback in case the saved alerts cannot be loaded.
    if (!isNew) this.state.restore(undefined, this.#handledUntilMs);
    const isLoaded = await this.#loadSavedAlerts(isNew);
    const needsReload = isShared || !isLoaded;

    while (!this.#controller.signal.aborted) {
      this.#applyPendingUpdate();
      const { intervalMs } = this.state;
      const { dueMs, lateMs } = this.#findNextDueTime();
      if (lateMs < 0) {
        // Follow a clock that was set back, instead of waiting for it to catch up.
        if (this.#wasClockSetBack()) this.#handledUntilMs = clock.nowMs();
        else await clock.sleep(Math.min(-lateMs, MAX_SLEEP_MS), this.#wakeup.signal);
        continue;
      }
      const isFirstEvaluation = this.state.evaluatedAtMs === undefined;
      if (isFirstEvaluation && needsReload) await this.#loadSavedAlerts(isNew);
      const missed = Math.floor(lateMs / intervalMs);
      this.#handledUntilMs = dueMs + missed * intervalMs;
      await this.#evaluate(this.#handledUntilMs, missed);
      // Yield, so that a group that is always late does not starve others.
      await clock.sleep(0);
    }
  }

  #applyPendingUpdate(): void {
    if (this.#pendingUpdate === undefined) return;
    this.state.update(this.#pendingUpdate);
    this.#pendingUpdate = undefined;
    this.#wakeup = new AbortController();
    // If the interval became shorter, its earlier due times must not count as missed.
    const oneIntervalAgoMs = this.#deps.clock.nowMs() - this.state.intervalMs;
    this.#handledUntilMs = Math.max(this.#handledUntilMs, oneIntervalAgoMs);
  }

  /** Returns the first unhandled due time. `lateMs` is negative while it is too early to start. */
  #findNextDueTime(): { dueMs: number; lateMs: number } {
    const { clock, maxJitterMs, getOffsetMs = computeOffsetMs } = this.#deps;
    const { intervalMs } = this.state;
    const offsetMs = getOffsetMs(this.state);
    const nextInterval = Math.floor((this.#handledUntilMs - offsetMs) / intervalMs) + 1;
    const dueMs = nextInterval * intervalMs + offsetMs;
    const jitterMs = maxJitterMs > 0 ? offsetMs % maxJitterMs : 0;
    return { dueMs, lateMs: clock.nowMs() - dueMs - jitterMs };
  }

  #wasClockSetBack(): boolean {
    return this.#handledUntilMs > this.#deps.clock.nowMs() + this.state.intervalMs;
  }

  /** Returns false, and keeps the current state, if the bucket is unavailable. */
  async #loadSavedAlerts(isNew: boolean): Promise<boolean> {
    const { clock } = this.#deps;
    const saved = await withTimeout(
      { clock, ms: LOAD_TIMEOUT_MS, signal: this.#controller.signal },
      () => this.#saved.load(),
    ).catch(() => "unknown" as const);
    if (saved === "unknown") return false;
    if (saved !== undefined || !isNew) this.state.restore(saved, clock.nowMs());
    return true;
  }

  async #evaluate(timeMs: number, missed: number): Promise<void> {
    const { clock, logger, dispatch, getDelayMs } = this.#deps;
    const { signal } = this.#controller;
    const { group, tookMs, intervalMs } = this.state;
    if (missed > 0) {
      const times = {
        missed,
        interval: `${intervalMs / 1000}s`,
        took: `${Math.round(tookMs) / 1000}s`,
      };
      logger.log("warn", "a rule group has missed evaluations", {
        user: group.tenant,
        file: group.namespace,
        group: group.name,
        ...times,
      });
    }
    const result = await this.state.evaluate(timeMs, { delayMs: getDelayMs(group.tenant), signal });
    if (signal.aborted) return;
    this.#recordMetrics(timeMs, missed);
    const saving = this.save();
    // Save before notifying, so that an alert restored after a crash has the start time that
    // receivers were given.
    if (result.notifications.length > 0)
      await withTimeout({ clock, ms: SAVE_TIMEOUT_MS, signal }, () => saving).catch(() => {});
    // Once the group has moved to another ruler, this one must not write its state.
    const onDelivered = () => {
      if (!signal.aborted) void this.save();
    };
    dispatch(group.tenant, {
      ...result,
      notifications: result.notifications.map((notification) => ({
        ...notification,
        onDelivered,
        isHandedOver: () => this.#isHandedOver && !notification.isAbandoned,
      })),
    });
  }

  #recordMetrics(timeMs: number, missed: number): void {
    const { meter } = this.#deps;
    const { rules, tookMs, intervalMs } = this.state;
    const labels = this.#getMetricLabels();
    meter.count("loki_prometheus_rule_evaluations_total", rules.length, labels);
    meter.count(
      "loki_prometheus_rule_evaluation_failures_total",
      rules.filter(({ error }) => error !== "").length,
      labels,
    );
    meter.count("loki_prometheus_rule_group_iterations_total", 1 + missed, labels);
    meter.count("loki_prometheus_rule_group_iterations_missed_total", missed, labels);
    for (const name of RULE_COUNT_METRICS) meter.gauge(name, rules.length, labels);
    meter.gauge("loki_prometheus_rule_group_interval_seconds", intervalMs / 1000, labels);
    meter.gauge("loki_prometheus_rule_group_last_duration_seconds", tookMs / 1000, labels);
    meter.gauge(
      "loki_prometheus_rule_group_last_evaluation_timestamp_seconds",
      timeMs / 1000,
      labels,
    );
  }

  #getMetricLabels(): Record<string, string> {
    const { tenant, namespace, name } = this.state.group;
    return {
      ...(this.#deps.hasGroupLabel && { rule_group: `${namespace};${name}` }),
      user: tenant,
    };
  }
}

/**
 * The rule count is exported under two names, because Loki 3's dashboards still use the older one.
 */
const RULE_COUNT_METRICS = [
  "loki_prometheus_rule_group_rules",
  "cortex_prometheus_rule_group_rules",
];
