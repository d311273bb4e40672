/**
 * Queues and retries the notifications for one Alertmanager or webhook. Each receiver has its own
 * queue, so that an unavailable receiver does not block the others.
 */

import { redact } from "../../config/redact.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { escapeHtmlInJson } from "../../lib/go/json-text.ts";
import { msToNs, printNanos } from "../../model/time.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { publicErrorMessage } from "../error-message.ts";
import type { Alert } from "../evaluation/alert-state.ts";
import type { AlertNotification } from "../evaluation/context.ts";
import type { AlertRequest } from "./alert-message.ts";
import type { AlertTarget } from "./alert-targets.ts";
import { deliver, type Failure, type Network } from "./endpoint.ts";
import type { RateLimiter } from "./rate-limiter.ts";
import {
  createReceiverStatus,
  maskWebhookSecrets,
  type ReceiverStatus,
} from "./receiver-status.ts";

export interface SendDeps extends Network {
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface AlertQueueDeps extends SendDeps {
  readonly rateLimiter: RateLimiter;
}

const MAX_BATCH_SIZE = 64;
const BACKOFF = { minMs: 500, maxMs: 10_000 };
/** A receiver's mistake must not silence alerts for long, and a further 429 costs little. */
const MAX_RETRY_AFTER_MS = 300_000;

export class AlertQueue {
  /** May be replaced by a target with the same URL and format. */
  target: AlertTarget;
  readonly status: ReceiverStatus;
  readonly #deps: AlertQueueDeps;
  readonly #labels: { readonly alertmanager: string; readonly user: string };
  /** Oldest first. Only the latest notification for each key of `#getKey` is kept. */
  readonly #pending = new Map<object, AlertNotification>();
  readonly #resolutionKeys = new WeakMap<Alert, object>();
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  #sending: Promise<void> | undefined;
  #isApiV1Removed = false;

  constructor(user: string, target: AlertTarget, deps: AlertQueueDeps) {
    this.target = target;
    this.status = createReceiverStatus(target);
    this.#deps = deps;
    this.#labels = { alertmanager: this.status.address, user };
  }

  /** Queues notifications and starts sending. */
  add(notifications: readonly AlertNotification[]): void {
    for (const notification of notifications) {
      if (this.#isWanted(notification)) this.#pending.set(this.#getKey(notification), notification);
    }
    const excess = this.#pending.size - this.target.capacity;
    if (excess > 0) this.#recordFailure("the queue is full: raise notification_queue_capacity");
    this.#drop(this.#peekOldest(excess), "the queue is full");
    if (this.#pending.size > 0) this.#sending ??= this.#send();
  }

  /** Makes one attempt, ahead of the queue. Its outcome is in `status`. */
  async sendOnce(notification: AlertNotification): Promise<void> {
    await this.#waitForRateLimit();
    await this.#post([notification]);
  }

  /**
   * A webhook gets changes of state and reminders; `alert.told` is the last state that it accepted.
   * An Alertmanager gets everything except the resolutions of alerts that are no longer evaluated,
   * which it expires by itself.
   */
  #isWanted({ alert, state, startsAtMs, isAbandoned }: AlertNotification): boolean {
    const { webhook } = this.target;
    if (webhook === undefined) return !isAbandoned;
    if (alert.told !== state) return true;
    const silenceMs = this.#deps.clock.nowMs() - (alert.toldAtMs ?? startsAtMs);
    return state === "firing" && webhook.repeatMs > 0 && silenceMs >= webhook.repeatMs;
  }

  /** A person gets the firing message, which has the lines, even if the alert has resolved since. */
  #getKey({ alert, state }: AlertNotification): object {
    if (state !== "resolved" || this.target.webhook?.format === undefined) return alert;
    if (!this.#resolutionKeys.has(alert)) this.#resolutionKeys.set(alert, {});
    return this.#resolutionKeys.get(alert)!;
  }

  /** Pending notifications get one more attempt. */
  async close(waitMs: number): Promise<void> {
    this.#closing.abort();
    await waitAtMost(
      { clock: this.#deps.clock, ms: waitMs, signal: this.#closed.signal },
      this.#sending,
    );
    this.#closed.abort();
    this.#drop([...this.#pending.values()], "the notifier was stopped");
  }

  async #send(): Promise<void> {
    const { clock, logger, meter } = this.#deps;
    for (let failures = 0; this.#pending.size > 0;) {
      if (this.target.webhook !== undefined) {
        await this.#waitForRateLimit();
        this.#remove([...this.#pending.values()].filter((each) => each.isHandedOver?.()));
        if (this.#pending.size === 0 || this.#closed.signal.aborted) break;
      }
      const startMs = clock.ticksMs();
      const { batch, failure } = await this.#post(this.#peekOldest(MAX_BATCH_SIZE));
      meter.observe(
        "loki_prometheus_notifications_latency_seconds",
        (clock.ticksMs() - startMs) / 1000,
        this.#labels,
      );
      meter.count(
        "loki_prometheus_notifications_errors_total",
        failure === undefined ? 0 : 1,
        this.#labels,
      );
      if (failure === undefined) this.#markDelivered(batch);
      else if (!failure.isRetryable) this.#drop(batch, failure.text);
      else if (this.#closing.signal.aborted) break;
      else if (failures === 0)
        logger.log("warn", "Error sending alert, trying again", {
          ...this.#labels,
          err: failure.text,
        });
      failures = failure?.isRetryable ? failures + 1 : 0;
      // An Alertmanager's alerts would expire during a long pause.
      const requestedMs = Math.min(
        (this.target.webhook && failure?.retryAfterMs) ?? 0,
        MAX_RETRY_AFTER_MS,
      );
      if (failures > 0)
        await clock.sleep(
          Math.max(requestedMs, backoffMs(BACKOFF, failures)),
          this.#closing.signal,
        );
    }
    this.#sending = undefined;
  }

  async #waitForRateLimit(): Promise<void> {
    const { endpoint, webhook } = this.target;
    if (webhook?.format !== undefined)
      await this.#deps.rateLimiter.acquire(
        endpoint.url,
        webhook.format.rateLimit,
        this.#closed.signal,
      );
  }

  /** Sends as many notifications as fit into one request, and returns those as the batch. */
  async #post(
    waiting: readonly AlertNotification[],
  ): Promise<{ batch: readonly AlertNotification[]; failure: Failure | undefined }> {
    const { endpoint, webhook } = this.target;
    const { user } = this.#labels;
    const version = this.#isApiV1Removed ? 2 : this.target.version;
    let encoded: AlertRequest;
    try {
      encoded = webhook?.format?.encode(waiting, user) ?? {
        count: waiting.length,
        body: encodeAlerts(waiting, version),
        headers: {
          "content-type": "application/json",
          "user-agent": "Prometheus/",
          "x-scope-orgid": user,
        },
      };
    } catch (error) {
      const text = this.#recordFailure(publicErrorMessage(error));
      return { batch: waiting.slice(0, 1), failure: { status: 0, text, isRetryable: false } };
    }
    const url = new URL(endpoint.url);
    if (!webhook) url.pathname = `${url.pathname.replace(/\/$/, "")}/api/v${version}/alerts`;
    for (const [name, value] of Object.entries(encoded.parameters ?? {}))
      url.searchParams.set(name, value);
    const request = {
      headers: { ...encoded.headers, ...webhook?.headers },
      body: utf8(encoded.body),
      signal: this.#closed.signal,
    };
    const failure = await deliver({ ...endpoint, url: url.href }, request, this.#deps);
    // Since 0.27, Alertmanager returns 410 for API v1, which is Loki 2.9's default.
    if (failure?.status === 410 && version === 1 && !webhook) {
      this.#isApiV1Removed = true;
      return await this.#post(waiting);
    }
    const batch = waiting.slice(0, encoded.count);
    if (failure === undefined) {
      this.status.deliveredAtMs = this.#deps.clock.nowMs();
      return { batch, failure };
    }
    const mayNeedFormat = failure.status === 400 && webhook && !webhook.format;
    const hint = mayNeedFormat ? "; for a chat service, set ruler.webhook_format" : "";
    return { batch, failure: { ...failure, text: this.#recordFailure(failure.text, hint) } };
  }

  /** Returns the text without secrets. */
  #recordFailure(text: string, hint = ""): string {
    this.status.failedAtMs = this.#deps.clock.nowMs();
    this.status.error = redact(maskWebhookSecrets(text, this.target)) + hint;
    return this.status.error;
  }

  #peekOldest(count: number): AlertNotification[] {
    return this.#pending.values().take(Math.max(0, count)).toArray();
  }

  #markDelivered(batch: readonly AlertNotification[]): void {
    this.#deps.meter.count("loki_prometheus_notifications_sent_total", batch.length, this.#labels);
    if (this.target.webhook !== undefined) {
      for (const { alert, state } of batch) {
        alert.told = state;
        alert.toldAtMs = Math.floor(this.#deps.clock.nowMs());
      }
      for (const onDelivered of new Set(batch.map((notification) => notification.onDelivered)))
        onDelivered?.();
    }
    this.#remove(batch);
  }

  #drop(batch: readonly AlertNotification[], err: string): void {
    const { meter, logger } = this.#deps;
    meter.count("loki_prometheus_notifications_dropped_total", batch.length, this.#labels);
    if (batch.length > 0)
      logger.log("error", "alerts are dropped until they are due again", {
        ...this.#labels,
        count: batch.length,
        err,
      });
    this.#remove(batch);
  }

  /**
   * Removes a batch from the queue. A newer notification for the same alert stays queued, unless it
   * would repeat the same state to a webhook.
   */
  #remove(batch: readonly AlertNotification[]): void {
    for (const notification of batch) {
      const key = this.#getKey(notification);
      const newest = this.#pending.get(key);
      if (newest === notification || (this.target.webhook && newest?.state === notification.state))
        this.#pending.delete(key);
    }
    this.#deps.meter.gauge(
      "loki_prometheus_notifications_queue_length",
      this.#pending.size,
      this.#labels,
    );
  }
}

/** The API versions differ in key order and timestamp precision. */
function encodeAlerts(notifications: readonly AlertNotification[], version: 1 | 2): string {
  const time = (ms: number) =>
    version === 1 ? printNanos(msToNs(ms)) : new Date(ms).toISOString();
  const alerts = notifications.map(({ generatorUrl: generatorURL, ...notification }) => {
    const labels = Object.fromEntries(notification.labels);
    const annotations = Object.fromEntries(notification.annotations);
    const startsAt = time(notification.startsAtMs);
    const endsAt = time(notification.endsAtMs);
    if (version === 1) return { labels, annotations, startsAt, endsAt, generatorURL };
    return {
      ...(notification.annotations.length > 0 && { annotations }),
      endsAt,
      startsAt,
      generatorURL,
      labels,
    };
  });
  return escapeHtmlInJson(JSON.stringify(alerts));
}
