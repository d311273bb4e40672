/** Where the outcome of evaluations goes: for each tenant its notifier and its queues of remote write. */
import type { Labels } from "../../model/labels.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Outcome } from "../evaluation/moment.ts";
import type { TenantRuling } from "../settings.ts";
import { Notifier } from "./notifier.ts";
import { type WriteParts, WriteQueue } from "./write-queue.ts";

export interface OutletsParts extends WriteParts {
  readonly settings: { readonly externalLabels: Labels };
  tenantOf(tenant: Tenant): TenantRuling;
}

export class Outlets {
  readonly #parts: OutletsParts;
  readonly #notifiers = new Map<Tenant, Notifier>();
  readonly #queues = new Map<string, WriteQueue>();
  #isClosed = false;

  constructor(parts: OutletsParts) {
    this.#parts = parts;
  }

  /** Sends what an earlier process has left on the disk, also of tenants whose rules are gone. */
  async resume(): Promise<void> {
    const { disk, journal } = this.#parts;
    const found = await disk
      .folders("")
      .catch((err) => void journal.log("error", "ruler.wal.dir is not read", { err }));
    if (this.#isClosed) return;
    for (const tenant of found?.folders.flatMap((name) => storedTenant(name) ?? []) ?? [])
      this.#queuesOf(tenant);
  }

  /** Never waits. */
  hand(tenant: Tenant, { notices, points }: Outcome): void {
    if (this.#isClosed) return;
    const { settings, tenantOf, meter, journal } = this.#parts;
    const queues = this.#queuesOf(tenant);
    if (queues.length > 0)
      meter.count("loki_ruler_wal_samples_appended_total", points.length, { tenant });
    for (const queue of queues) queue.add(points);
    if (notices.length === 0) return;
    const { alertTargets } = tenantOf(tenant);
    if (!this.#notifiers.has(tenant)) {
      this.#notifiers.set(tenant, new Notifier(tenant, settings.externalLabels, this.#parts));
      if (alertTargets.length === 0)
        journal.log(
          "warn",
          "an alert is firing but no receiver is configured: set ruler.alertmanager_url or ruler.webhook_url",
          { user: tenant },
        );
    }
    this.#notifiers.get(tenant)!.send(notices, alertTargets);
  }

  async close(waitMs: number): Promise<void> {
    this.#isClosed = true;
    await Promise.all(
      [...this.#notifiers.values(), ...this.#queues.values()].map((outlet) => outlet.close(waitMs)),
    );
  }

  #queuesOf(tenant: Tenant): WriteQueue[] {
    return this.#parts.tenantOf(tenant).writeTargets.map((target) => {
      const key = `${tenant}/${target.name}`;
      const queue = this.#queues.get(key) ?? new WriteQueue(tenant, target, this.#parts);
      this.#queues.set(key, queue);
      queue.target = target;
      return queue;
    });
  }
}
