/**
 * Sends a tenant's alerts to all its receivers, with external labels, relabelling and DNS
 * discovery.
 */

import { withTimeout } from "../../lib/concurrency/timeout.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { relabel } from "../../lib/labels/relabel.ts";
import type { Labels } from "../../model/labels.ts";
import type { AlertNotification } from "../evaluation/context.ts";
import { createTestNotification } from "./alert-message.ts";
import { AlertQueue, type AlertQueueDeps } from "./alert-queue.ts";
import type { AlertTarget } from "./alert-targets.ts";
import { createReceiverStatus, type ReceiverStatus } from "./receiver-status.ts";

const LOOKUP_TIMEOUT_MS = 5000;

export class Notifier {
  readonly #user: string;
  readonly #externalLabels: Labels;
  readonly #deps: AlertQueueDeps;
  /** Keyed by receiver kind and URL. */
  readonly #queues = new Map<string, AlertQueue>();
  readonly #dnsCache = new Map<
    string,
    { readonly urls: readonly string[]; readonly expiresAtMs: number }
  >();
  /** Chains the sends, so that notifications stay in order during a DNS lookup. */
  #lastSend: Promise<void> = Promise.resolve();

  constructor(user: string, externalLabels: Labels, deps: AlertQueueDeps) {
    this.#user = user;
    this.#externalLabels = externalLabels;
    this.#deps = deps;
  }

  send(notifications: readonly AlertNotification[], targets: readonly AlertTarget[]): void {
    this.#lastSend = this.#lastSend
      .then(() => this.#send(notifications, targets))
      .catch((err) =>
        this.#deps.logger.log("error", "Error sending alert", { user: this.#user, err }),
      );
  }

  /** Sends a test alert to every receiver, without relabelling or retries. */
  async sendTest(targets: readonly AlertTarget[], link: string): Promise<void> {
    const labels = createLabels(new Map([...this.#externalLabels, ["alertname", "LokitsTest"]]));
    const notification = createTestNotification(Math.floor(this.#deps.clock.nowMs()), labels, link);
    const sendTo = async (target: AlertTarget) => {
      const urls = await this.#resolveUrls(target);
      await Promise.all(
        urls.map((url) => this.#openQueue(withUrl(target, url)).sendOnce(notification)),
      );
    };
    await Promise.all(targets.map(sendTo));
  }

  async listReceivers(targets: readonly AlertTarget[]): Promise<ReceiverStatus[]> {
    const lists = targets.map(async (configured) => {
      const urls = await this.#resolveUrls(configured);
      if (urls.length === 0) {
        const failure = {
          failedAtMs: this.#deps.clock.nowMs(),
          error: "DNS discovery finds no address",
        };
        return [{ ...createReceiverStatus(configured), ...failure }];
      }
      return urls
        .map((url) => withUrl(configured, url))
        .map(
          (target) => this.#queues.get(getQueueKey(target))?.status ?? createReceiverStatus(target),
        );
    });
    return (await Promise.all(lists)).flat();
  }

  async close(waitMs: number): Promise<void> {
    await this.#lastSend;
    await Promise.all([...this.#queues.values()].map((queue) => queue.close(waitMs)));
  }

  async #send(
    notifications: readonly AlertNotification[],
    targets: readonly AlertTarget[],
  ): Promise<void> {
    // The queues that remain here after the loop have lost their receiver, and are closed.
    const unused = new Map(this.#queues);
    for (const configured of targets) {
      const relabelled = notifications.flatMap((notification) => {
        const labels = relabel(
          new Map([...this.#externalLabels, ...notification.labels]),
          configured.relabelling,
        );
        return labels?.size ? [{ ...notification, labels: createLabels(labels) }] : [];
      });
      const urls = await this.#resolveUrls(configured);
      // Mark the alerts as unsent, so that the next evaluation sends them.
      if (urls.length === 0) for (const { alert } of relabelled) alert.sentAtMs = undefined;
      for (const url of urls) {
        const queue = this.#openQueue(withUrl(configured, url));
        unused.delete(getQueueKey(queue.target));
        queue.add(relabelled);
      }
    }
    for (const [key, queue] of unused) {
      this.#queues.delete(key);
      void queue.close(0);
    }
    this.#deps.meter.gauge(
      "loki_prometheus_notifications_alertmanagers_discovered",
      this.#queues.size,
      { user: this.#user },
    );
  }

  #openQueue(target: AlertTarget): AlertQueue {
    const queue = this.#queues.getOrInsertComputed(
      getQueueKey(target),
      () => new AlertQueue(this.#user, target, this.#deps),
    );
    queue.target = target;
    return queue;
  }

  /** Returns the last known URLs if DNS fails. */
  async #resolveUrls({ endpoint, lookup, refreshMs }: AlertTarget): Promise<readonly string[]> {
    if (lookup === undefined) return [endpoint.url];
    const { clock, resolver, logger } = this.#deps;
    const cached = this.#dnsCache.get(endpoint.url);
    if (cached !== undefined && clock.ticksMs() < cached.expiresAtMs) return cached.urls;
    const { hostname } = new URL(endpoint.url);
    const lookUpHosts = async () => {
      if (lookup === "services") {
        const records = await resolver.services(hostname);
        return records.map(({ host, port }) => `${host.replace(/\.$/, "")}:${port}`);
      }
      const addresses = await resolver.addresses(hostname);
      return addresses.map((address) => (address.includes(":") ? `[${address}]` : address));
    };
    const hosts = await withTimeout({ clock, ms: LOOKUP_TIMEOUT_MS }, lookUpHosts).catch(
      (err) => void logger.log("warn", "Alertmanager discovery failed", { name: hostname, err }),
    );
    const urls =
      hosts?.map((host) => Object.assign(new URL(endpoint.url), { host }).href) ??
      cached?.urls ??
      [];
    this.#dnsCache.set(endpoint.url, {
      urls,
      expiresAtMs: clock.ticksMs() + (hosts === undefined ? LOOKUP_TIMEOUT_MS : refreshMs),
    });
    return urls;
  }
}

function withUrl(target: AlertTarget, url: string): AlertTarget {
  return { ...target, endpoint: { ...target.endpoint, url } };
}

function getQueueKey({ webhook, endpoint }: AlertTarget): string {
  return `${webhook !== undefined} ${webhook?.format?.name} ${endpoint.url}`;
}
