/** A group at work: it wakes at its moments, evaluates, saves its alerts, and hands on what is to be sent. */
import type { Tenant } from "../model/tenant.ts";
import type { Meter } from "../ports/meter.ts";
import { GroupState } from "./evaluation/group-state.ts";
import type { EvaluationParts, Outcome } from "./evaluation/moment.ts";
import type { StoredGroup } from "./rules/group.ts";
import { offsetOf, type Share } from "./shares.ts";
import { SavedAlerts, type SavedAlertsParts } from "./store/saved-alerts.ts";
import { within } from "./within.ts";

export interface ScheduleParts extends EvaluationParts {
  readonly objects: SavedAlertsParts["objects"];
  readonly meter: Meter;
  readonly jitterMaxMs: number;
  /** Whether metrics name the group. */
  readonly namesGroups: boolean;
  /** Another ruler may still write the alerts of a group that was just taken over. */
  readonly isShared: boolean;
  readonly offsetOf?: ((state: GroupState) => number) | undefined;
  delayMsOf(tenant: Tenant): number;
  hand(tenant: Tenant, outcome: Outcome): void;
}

/** So long alerts wait for the bucket. */
const SAVE_MS = 2000;
const LOAD_MS = 30_000;
/** The clock is looked at again after so long: it may have been set, or the machine may have slept. */
const SLEEP_MAX_MS = 60_000;

export class ScheduledGroup {
  readonly state: GroupState;
  readonly #parts: ScheduleParts;
  readonly #saved: SavedAlerts;
  readonly #ending = new AbortController();
  #waking = new AbortController();
  #next: StoredGroup | undefined;

  /** A new group was not there before this ruler heard of it: its alerts wait their whole time. */
  constructor({ id, group }: Share, { isNew }: { isNew: boolean }, parts: ScheduleParts) {
    this.state = new GroupState(group, parts);
    this.#parts = parts;
    this.#saved = new SavedAlerts(group.tenant, id, {
      ...parts,
      renewMs: parts.settings.outageToleranceMs / 6,
    });
    this.#run(isNew).catch((err) =>
      parts.journal.log("error", "a rule group has stopped", {
        user: group.tenant,
        group: group.name,
        err,
      }),
    );
  }

  change(group: StoredGroup): void {
    const known = this.#next ?? this.state.group;
    if (group === known || JSON.stringify(group) === JSON.stringify(known)) return;
    this.#next = group;
    this.#waking.abort();
  }

  /** Nothing comes of an evaluation that is under way. */
  halt(): void {
    for (const { account } of this.state.rules) account?.close();
    this.#ending.abort();
    this.#waking.abort();
    for (const name of RULE_COUNTS) this.#parts.meter.gauge(name, 0, this.#labels());
  }

  /** For whoever goes on with it. */
  async save(): Promise<void> {
    if (this.state.evaluatedAtMs !== undefined) await this.#saved.save(this.state.saved());
  }

  /** The group is no more. Its alerts end by themselves in the Alertmanager, unless another group takes them up. */
  async forget(): Promise<void> {
    const { clock, hand, delayMsOf } = this.#parts;
    const { tenant } = this.state.group;
    hand(tenant, this.state.ended(Math.floor(clock.nowMs()), { delayMs: delayMsOf(tenant) }));
    await this.#saved.save(undefined);
  }

  async #run(isNew: boolean): Promise<void> {
    const { clock, jitterMaxMs, isShared } = this.#parts;
    const { state } = this;
    let afterMs = clock.nowMs();
    if (!isNew) state.restore(undefined, afterMs);
    const isRestored = await this.#restore(isNew);
    while (!this.#ending.signal.aborted) {
      if (this.#next !== undefined) {
        state.change(this.#next);
        [this.#next, this.#waking] = [undefined, new AbortController()];
        afterMs = Math.max(afterMs, clock.nowMs() - state.intervalMs);
      }
      const { intervalMs } = state;
      const offsetMs = (this.#parts.offsetOf ?? offsetOf)(state);
      const dueMs = (Math.floor((afterMs - offsetMs) / intervalMs) + 1) * intervalMs + offsetMs;
      const lateMs = clock.nowMs() - dueMs - (jitterMaxMs > 0 ? offsetMs % jitterMaxMs : 0);
      if (lateMs < 0) {
        // A clock that was set back is followed, not waited for.
        if (afterMs > clock.nowMs() + intervalMs) afterMs = clock.nowMs();
        else await clock.sleep(Math.min(-lateMs, SLEEP_MAX_MS), this.#waking.signal);
        continue;
      }
      if ((isShared || !isRestored) && state.evaluatedAtMs === undefined)
        await this.#restore(isNew);
      const missed = Math.floor(lateMs / intervalMs);
      afterMs = dueMs + missed * intervalMs;
      await this.#evaluate(afterMs, missed);
      // A group that is always late leaves others their turn.
      await clock.sleep(0);
    }
  }

  /** False when the bucket does not answer: what is known stays. */
  async #restore(isNew: boolean): Promise<boolean> {
    const { clock } = this.#parts;
    const saved = await within({ clock, ms: LOAD_MS, signal: this.#ending.signal }, () =>
      this.#saved.load(),
    ).catch(() => "unknown" as const);
    if (saved === "unknown") return false;
    if (saved !== undefined || !isNew) this.state.restore(saved, clock.nowMs());
    return true;
  }

  async #evaluate(timeMs: number, missed: number): Promise<void> {
    const { clock, journal, hand, delayMsOf } = this.#parts;
    const { signal } = this.#ending;
    const { group, tookMs, intervalMs } = this.state;
    if (missed > 0) {
      const times = {
        missed,
        interval: `${intervalMs / 1000}s`,
        took: `${Math.round(tookMs) / 1000}s`,
      };
      journal.log("warn", "a rule group has missed evaluations", {
        user: group.tenant,
        file: group.namespace,
        group: group.name,
        ...times,
      });
    }
    const outcome = await this.state.evaluate(timeMs, { delayMs: delayMsOf(group.tenant), signal });
    if (signal.aborted) return;
    this.#count(timeMs, missed);
    const saving = this.save();
    // After a crash nobody has heard of a start that the bucket does not know.
    if (outcome.notices.length > 0)
      await within({ clock, ms: SAVE_MS, signal }, () => saving).catch(() => {});
    // Once the group is another ruler's, its object is too.
    const told = () => void (signal.aborted || this.save());
    hand(group.tenant, {
      ...outcome,
      notices: outcome.notices.map((notice) => ({ ...notice, told })),
    });
  }

  #count(timeMs: number, missed: number): void {
    const { meter } = this.#parts;
    const { rules, tookMs, intervalMs } = this.state;
    const labels = this.#labels();
    meter.count("loki_prometheus_rule_evaluations_total", rules.length, labels);
    meter.count(
      "loki_prometheus_rule_evaluation_failures_total",
      rules.filter(({ error }) => error !== "").length,
      labels,
    );
    meter.count("loki_prometheus_rule_group_iterations_total", 1 + missed, labels);
    meter.count("loki_prometheus_rule_group_iterations_missed_total", missed, labels);
    for (const name of RULE_COUNTS) meter.gauge(name, rules.length, labels);
    meter.gauge("loki_prometheus_rule_group_interval_seconds", intervalMs / 1000, labels);
    meter.gauge("loki_prometheus_rule_group_last_duration_seconds", tookMs / 1000, labels);
    meter.gauge(
      "loki_prometheus_rule_group_last_evaluation_timestamp_seconds",
      timeMs / 1000,
      labels,
    );
  }

  #labels(): Record<string, string> {
    const { tenant, namespace, name } = this.state.group;
    return { ...(this.#parts.namesGroups && { rule_group: `${namespace};${name}` }), user: tenant };
  }
}

/** The dashboards of Loki 3 still select the older name. */
const RULE_COUNTS = ["loki_prometheus_rule_group_rules", "cortex_prometheus_rule_group_rules"];
