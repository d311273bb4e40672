/** The ruler: reads the store of rules again and again, and keeps those groups at work that the ring gives it. */

import { Semaphore } from "../concurrency/semaphore.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import { Catalogue } from "./catalogue.ts";
import type { AskQuery } from "./evaluation/queries.ts";
import { SharedScans } from "./evaluation/shared-scans.ts";
import { TextBudget } from "./evaluation/text-budget.ts";
import { soundExpression } from "./rules/expression.ts";
import { ScheduledGroup, type ScheduleParts } from "./scheduled-group.ts";
import { Outlets, type OutletsParts } from "./send/outlets.ts";
import type { RulerSettings, TenantRuling } from "./settings.ts";
import { ownShares, type Sharding, sharesOf } from "./shares.ts";
import { type GroupStatus, statusOf } from "./status.ts";
import type { RuleStore } from "./store/store.ts";
import { within } from "./within.ts";

export interface RulerParts extends OutletsParts, Pick<ScheduleParts, "offsetOf" | "deletes"> {
  readonly store: RuleStore;
  /** Where alerts are saved. */
  readonly objects: ObjectStore;
  readonly ask: AskQuery;
  readonly settings: RulerSettings;
  /** Without it all groups are this ruler's. */
  readonly sharding?: Sharding | undefined;
  tenantOf(tenant: Tenant): TenantRuling;
}

/** A member that falls silent changes nothing in the ring, so it is looked at by the clock. */
const RING_CHECK_MS = 1000;
/** Between two readings that changes through the API ask for. */
const REST_MS = 1000;
const OBJECTS_AT_ONCE = 16;

export class Ruler {
  readonly #parts: RulerParts;
  readonly #schedule: ScheduleParts;
  readonly #catalogue: Catalogue;
  readonly #outlets: Outlets;
  readonly #working = new Map<string, ScheduledGroup>();
  readonly #ending = new AbortController();
  #waking = new AbortController();
  /** Ids of all shares, whoever has them; undefined while it is not known what was there before the start. */
  #known: ReadonlySet<string> | undefined;

  constructor(parts: RulerParts) {
    const { settings, clock, objects, tenantOf } = parts;
    const [queries, calls] = [
      new Semaphore(settings.queriesAtOnce),
      new Semaphore(OBJECTS_AT_ONCE),
    ];
    const ask: AskQuery = (tenant, request) =>
      queries.through(async () => {
        // Queries over memory never wait, and thousands in a row would keep requests waiting.
        await clock.sleep(0);
        this.#ending.signal.throwIfAborted();
        return await parts.ask(tenant, request);
      });
    const scans = new SharedScans(ask, clock);
    this.#parts = parts;
    this.#catalogue = new Catalogue(parts);
    this.#outlets = new Outlets(parts);
    this.#schedule = {
      ...parts,
      ask,
      measure: (tenant, ...asked) =>
        tenantOf(tenant).sharesScans
          ? scans.measure(tenant, ...asked)
          : scans.alone(tenant, ...asked),
      objects: {
        get: (key) => calls.through(() => objects.get(key, { impatient: true })),
        put: (key, bytes) => calls.through(() => objects.put(key, bytes, { impatient: true })),
        delete: (key) => calls.through(() => objects.delete(key, { impatient: true })),
      },
      budget: new TextBudget(settings),
      jitterMaxMs: settings.jitterMaxMs,
      namesGroups: settings.namesGroups,
      isShared: parts.sharding !== undefined,
      delayMsOf: (tenant) => tenantOf(tenant).delayMs,
      hand: (tenant, outcome) => this.#outlets.hand(tenant, outcome),
    };
  }

  /** Resolves after the first reading. `wasEmpty` says that the store had no rules a moment ago. */
  async start({ wasEmpty = false } = {}): Promise<void> {
    if (wasEmpty) this.#known = new Set();
    await this.#outlets.resume();
    await this.#read();
    void this.#poll();
    if (this.#parts.sharding !== undefined) void this.#followRing(this.#parts.sharding);
  }

  /** The store is read without waiting for the next poll. */
  changed(): void {
    this.#waking.abort();
  }

  /** Of the groups that this ruler evaluates. */
  status(tenant: Tenant): GroupStatus[] {
    return [...this.#working.values()]
      .filter(({ state }) => state.group.tenant === tenant)
      .map(({ state }) => statusOf(state));
  }

  /** What waits is sent, and alerts are saved, as far as that goes in the time. */
  async stop(waitMs: number): Promise<void> {
    this.#ending.abort();
    this.#waking.abort();
    const groups = [...this.#working.values()];
    for (const group of groups) group.halt();
    await this.#outlets.close(waitMs / 2);
    const { clock, journal } = this.#parts;
    await within({ clock, ms: waitMs / 2 }, () =>
      Promise.all(groups.map((group) => group.save())),
    ).catch((err) => journal.log("warn", "not all alerts are saved", { err }));
  }

  async #poll(): Promise<void> {
    const { clock, settings } = this.#parts;
    const { signal } = this.#ending;
    while (!signal.aborted) {
      await clock.sleep(settings.pollMs, this.#waking.signal);
      if (signal.aborted) return;
      const wasWoken = this.#waking.signal.aborted;
      this.#waking = new AbortController();
      await this.#read();
      if (wasWoken) await clock.sleep(REST_MS, signal);
    }
  }

  async #followRing({ ring }: Sharding): Promise<void> {
    for (let before = ""; !this.#ending.signal.aborted; ) {
      const now = `${ring.instances().length} ${ring.healthy("write").map(({ id, tokens }) => `${id} ${tokens[0]}`)}`;
      if (now !== before && this.#known !== undefined) this.#assign();
      before = now;
      await this.#parts.clock.sleep(RING_CHECK_MS, this.#ending.signal);
    }
  }

  async #read(): Promise<void> {
    if (!(await this.#catalogue.read())) return;
    // Thousands of expressions take seconds, in which pushes are to be answered. What is parsed is remembered.
    for (const { rules } of this.#known === undefined ? this.#catalogue.groups : []) {
      for (const { expr } of rules) soundExpression(expr);
      await this.#parts.clock.sleep(0);
    }
    if (!this.#ending.signal.aborted) this.#assign();
  }

  #assign(): void {
    const { settings, sharding, meter, journal } = this.#parts;
    const shares = this.#catalogue.groups
      .filter(({ tenant }) => settings.isEnabled(tenant))
      .flatMap((group) => sharesOf(group, sharding?.isByRule ?? false));
    const all = new Set(shares.map(({ id }) => id));
    const own = new Map(
      (sharding === undefined ? shares : ownShares(shares, sharding)).map((share) => [
        share.id,
        share,
      ]),
    );
    if (own.size !== this.#working.size)
      journal.log("info", "rule groups at work", { groups: own.size, of: all.size });
    for (const [id, group] of this.#working) {
      if (own.has(id)) continue;
      this.#working.delete(id);
      group.halt();
      void (all.has(id) ? group.save() : group.forget());
    }
    for (const [id, share] of own) {
      const working = this.#working.get(id);
      if (working !== undefined) working.change(share.group);
      else
        this.#working.set(
          id,
          new ScheduledGroup(share, { isNew: this.#known?.has(id) === false }, this.#schedule),
        );
    }
    this.#known = all;
    meter.gauge(
      "loki_ruler_managers_total",
      new Set([...own.values()].map(({ group }) => group.tenant)).size,
    );
  }
}
