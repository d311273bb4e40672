/**
 * The ruler evaluates alerting and recording rules. It polls the rule store and divides the rules
 * into shards, which are whole groups or, if so configured, single rules. A hash ring assigns each
 * shard to one ruler, which runs it as a `ScheduledGroup`. When a shard moves to another ruler, its
 * alerts are saved to the object store for the new owner to restore.
 */

import { Semaphore } from "../lib/concurrency/semaphore.ts";
import { withTimeout } from "../lib/concurrency/timeout.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import type { RunQuery } from "./evaluation/queries.ts";
import { SharedScans } from "./evaluation/shared-scans.ts";
import { TextBudget } from "./evaluation/text-budget.ts";
import { RuleCache } from "./rule-cache.ts";
import { tryParseExpression } from "./rules/expression.ts";
import { type ScheduleDeps, ScheduledGroup } from "./scheduled-group.ts";
import { Senders, type SendersDeps } from "./send/senders.ts";
import type { RulerSettings, TenantRulerSettings } from "./settings.ts";
import { type Sharding, selectOwnedShards, splitIntoShards } from "./sharding.ts";
import { type GroupStatus, getGroupStatus } from "./status.ts";
import type { RuleStore } from "./store/store.ts";

export interface RulerDeps extends SendersDeps, Pick<ScheduleDeps, "getOffsetMs" | "deletes"> {
  readonly store: RuleStore;
  /** Where alerts are saved. */
  readonly objects: ObjectStore;
  readonly runQuery: RunQuery;
  readonly settings: RulerSettings;
  /** Without sharding, this ruler owns all groups. */
  readonly sharding?: Sharding | undefined;
  getTenantSettings(tenant: Tenant): TenantRulerSettings;
}

/** A missed heartbeat raises no ring event, so the ring is polled. */
const RING_CHECK_MS = 1000;
/** The minimum interval between reloads triggered by the API. */
const MIN_RELOAD_INTERVAL_MS = 1000;
const OBJECT_CONCURRENCY = 16;

export class Ruler {
  readonly senders: Senders;
  readonly #deps: RulerDeps;
  readonly #scheduleDeps: ScheduleDeps;
  readonly #ruleCache: RuleCache;
  readonly #scheduled = new Map<string, ScheduledGroup>();
  readonly #controller = new AbortController();
  /** Aborting this ends the sleep between polls early. */
  #wakeup = new AbortController();
  /**
   * The IDs of all shards (groups or single rules) at the last assignment, whichever ruler owns
   * them. They are used to recognize newly created groups. Undefined before the first assignment,
   * unless the store started empty.
   */
  #knownIds: ReadonlySet<string> | undefined;

  constructor(deps: RulerDeps) {
    const { settings, clock, objects, getTenantSettings } = deps;
    const querySemaphore = new Semaphore(settings.queryConcurrency);
    const storeSemaphore = new Semaphore(OBJECT_CONCURRENCY);
    const runQuery: RunQuery = (tenant, request) =>
      querySemaphore.run(
        async () => {
          // Yield first: in-memory queries never block, and thousands in a row would starve requests.
          await clock.sleep(0);
          this.#controller.signal.throwIfAborted();
          return await deps.runQuery(tenant, request);
        },
        undefined,
        tenant,
      );
    const scans = new SharedScans(runQuery, clock);
    this.#deps = deps;
    this.#ruleCache = new RuleCache(deps);
    this.senders = new Senders(deps);
    this.#scheduleDeps = {
      ...deps,
      runQuery,
      evaluateExpression: (tenant, ...args) =>
        getTenantSettings(tenant).sharesScans
          ? scans.evaluate(tenant, ...args)
          : scans.evaluateSeparately(tenant, ...args),
      objects: {
        get: (key) => storeSemaphore.run(() => objects.get(key, { failFast: true })),
        put: (key, bytes) => storeSemaphore.run(() => objects.put(key, bytes, { failFast: true })),
        delete: (key) => storeSemaphore.run(() => objects.delete(key, { failFast: true })),
      },
      budget: new TextBudget(settings),
      maxJitterMs: settings.maxJitterMs,
      hasGroupLabel: settings.hasGroupLabel,
      isShared: deps.sharding !== undefined,
      getDelayMs: (tenant) => getTenantSettings(tenant).delayMs,
      dispatch: (tenant, outcome) => this.senders.dispatch(tenant, outcome),
    };
  }

  /** Resolves after the first load. `wasEmpty` means that the store had no rules just before. */
  async start({ wasEmpty = false } = {}): Promise<void> {
    if (wasEmpty) this.#knownIds = new Set();
    await this.senders.resume();
    await this.#reload();
    void this.#poll();
    if (this.#deps.sharding !== undefined) void this.#watchRing(this.#deps.sharding);
  }

  /** Reloads the rules without waiting for the next poll. */
  requestReload(): void {
    this.#wakeup.abort();
  }

  /** Returns the status of the groups that this ruler evaluates. */
  status(tenant: Tenant): GroupStatus[] {
    return [...this.#scheduled.values()]
      .filter(({ state }) => state.group.tenant === tenant)
      .map(({ state }) => getGroupStatus(state));
  }

  /** Flushes the queues and saves alerts, as far as `waitMs` allows. */
  async stop(waitMs: number): Promise<void> {
    this.#controller.abort();
    this.#wakeup.abort();
    const groups = [...this.#scheduled.values()];
    for (const group of groups) group.stop();
    await this.senders.close(waitMs / 2);
    const { clock, logger } = this.#deps;
    await withTimeout({ clock, ms: waitMs / 2 }, () =>
      Promise.all(groups.map((group) => group.save())),
    ).catch((err) => logger.log("warn", "failed to save some alerts", { err }));
  }

  async #poll(): Promise<void> {
    const { clock, settings } = this.#deps;
    const { signal } = this.#controller;
    while (!signal.aborted) {
      await clock.sleep(settings.pollMs, this.#wakeup.signal);
      if (signal.aborted) return;
      const wasWoken = this.#wakeup.signal.aborted;
      this.#wakeup = new AbortController();
      await this.#reload();
      if (wasWoken) await clock.sleep(MIN_RELOAD_INTERVAL_MS, signal);
    }
  }

  async #watchRing({ ring }: Sharding): Promise<void> {
    let previousState = "";
    while (!this.#controller.signal.aborted) {
      const healthyMembers = ring.healthy("write").map(({ id, tokens }) => `${id} ${tokens[0]}`);
      const ringState = `${ring.instances().length} ${healthyMembers}`;
      if (ringState !== previousState && this.#knownIds !== undefined) this.#assignShards();
      previousState = ringState;
      await this.#deps.clock.sleep(RING_CHECK_MS, this.#controller.signal);
    }
  }

  async #reload(): Promise<void> {
    if (!(await this.#ruleCache.refresh())) return;
    // On the first load only, fill the parse cache in steps. Thousands of expressions take seconds,
    // which must not block pushes.
    for (const { rules } of this.#knownIds === undefined ? this.#ruleCache.groups : []) {
      for (const { expr } of rules) tryParseExpression(expr);
      await this.#deps.clock.sleep(0);
    }
    if (!this.#controller.signal.aborted) this.#assignShards();
  }

  #assignShards(): void {
    const { settings, sharding, meter, logger } = this.#deps;
    const shards = this.#ruleCache.groups
      .filter(({ tenant }) => settings.isEnabled(tenant))
      .flatMap((group) => splitIntoShards(group, sharding?.isByRule ?? false));
    const allIds = new Set(shards.map(({ id }) => id));
    const ownedShards = sharding === undefined ? shards : selectOwnedShards(shards, sharding);
    const owned = new Map(ownedShards.map((shard) => [shard.id, shard]));
    if (owned.size !== this.#scheduled.size)
      logger.log("info", "rule groups running", { groups: owned.size, of: allIds.size });
    for (const [id, group] of this.#scheduled) {
      if (owned.has(id)) continue;
      this.#scheduled.delete(id);
      group.stop();
      // A shard that still exists has moved to another ruler. Otherwise it was deleted or disabled.
      void (allIds.has(id) ? group.handOver() : group.remove());
    }
    for (const [id, shard] of owned) {
      const scheduled = this.#scheduled.get(id);
      if (scheduled !== undefined) {
        scheduled.update(shard.group);
        continue;
      }
      const isNew = this.#knownIds !== undefined && !this.#knownIds.has(id);
      this.#scheduled.set(id, new ScheduledGroup(shard, { isNew }, this.#scheduleDeps));
    }
    this.#knownIds = allIds;
    meter.gauge(
      "loki_ruler_managers_total",
      new Set([...owned.values()].map(({ group }) => group.tenant)).size,
    );
  }
}
