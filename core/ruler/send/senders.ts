/** Routes evaluation results to each tenant's notifier and remote write queues. */

import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { EvaluationResult } from "../evaluation/context.ts";
import type { LinkSettings } from "../evaluation/links.ts";
import type { TenantRulerSettings } from "../settings.ts";
import { Notifier } from "./notifier.ts";
import { RateLimiter } from "./rate-limiter.ts";
import type { ReceiverStatus } from "./receiver-status.ts";
import { type WriteDeps, WriteQueue } from "./remote-write-queue.ts";

export interface SendersDeps extends WriteDeps {
  readonly settings: { readonly externalLabels: Labels } & LinkSettings;
  getTenantSettings(tenant: Tenant): TenantRulerSettings;
}

export class Senders {
  readonly #deps: SendersDeps;
  readonly #notifiers = new Map<Tenant, Notifier>();
  readonly #queues = new Map<string, WriteQueue>();
  readonly #rateLimiter: RateLimiter;
  #isClosed = false;

  constructor(deps: SendersDeps) {
    this.#deps = deps;
    this.#rateLimiter = new RateLimiter(deps.clock);
  }

  /**
   * Sends the samples that an earlier process left on disk, even for tenants that no longer have
   * rules.
   */
  async resume(): Promise<void> {
    const { disk, logger } = this.#deps;
    const found = await disk
      .folders("")
      .catch((err) => void logger.log("error", "failed to read ruler.wal.dir", { err }));
    if (this.#isClosed) return;
    // Creating a queue makes it open its spool and start sending.
    for (const tenant of found?.folders.flatMap((name) => storedTenant(name) ?? []) ?? [])
      this.#getQueues(tenant);
  }

  /** Queues the samples and notifications of one evaluation, without waiting for their delivery. */
  dispatch(tenant: Tenant, { notifications, points }: EvaluationResult): void {
    if (this.#isClosed) return;
    const { getTenantSettings, meter, logger } = this.#deps;
    const queues = this.#getQueues(tenant);
    if (queues.length > 0)
      meter.count("loki_ruler_wal_samples_appended_total", points.length, { tenant });
    for (const queue of queues) queue.add(points);
    if (notifications.length === 0) return;
    const { alertTargets } = getTenantSettings(tenant);
    if (!this.#notifiers.has(tenant)) {
      this.#notifiers.set(tenant, this.#createNotifier(tenant));
      if (alertTargets.length === 0)
        logger.log(
          "warn",
          "an alert is firing but no receiver is configured: set ruler.alertmanager_url or ruler.webhook_url",
          { user: tenant },
        );
    }
    this.#notifiers.get(tenant)!.send(notifications, alertTargets);
  }

  listReceivers(tenant: Tenant): Promise<ReceiverStatus[]> {
    // A new notifier is not retained, because a reader may name any tenant.
    const notifier = this.#notifiers.get(tenant) ?? this.#createNotifier(tenant);
    return notifier.listReceivers(this.#deps.getTenantSettings(tenant).alertTargets);
  }

  /** Sends a test alert, and returns the receivers with its outcome. */
  async sendTest(tenant: Tenant): Promise<ReceiverStatus[]> {
    const { settings, getTenantSettings } = this.#deps;
    const { alertTargets } = getTenantSettings(tenant);
    if (alertTargets.length === 0)
      throw new BadRequest(
        "no receiver is configured: set ruler.webhook_url or ruler.alertmanager_url",
      );
    const notifier = this.#notifiers.getOrInsertComputed(tenant, () =>
      this.#createNotifier(tenant),
    );
    await notifier.sendTest(
      alertTargets,
      settings.pageUrl || settings.fallbackPageUrl || settings.externalUrl,
    );
    return await notifier.listReceivers(alertTargets);
  }

  async close(waitMs: number): Promise<void> {
    this.#isClosed = true;
    await Promise.all(
      [...this.#notifiers.values(), ...this.#queues.values()].map((sender) => sender.close(waitMs)),
    );
  }

  #createNotifier(tenant: Tenant): Notifier {
    const deps = { ...this.#deps, rateLimiter: this.#rateLimiter };
    return new Notifier(tenant, deps.settings.externalLabels, deps);
  }

  #getQueues(tenant: Tenant): WriteQueue[] {
    return this.#deps.getTenantSettings(tenant).writeTargets.map((target) => {
      const key = `${tenant}/${target.name}`;
      const queue = this.#queues.get(key) ?? new WriteQueue(tenant, target, this.#deps);
      this.#queues.set(key, queue);
      queue.target = target;
      return queue;
    });
  }
}
