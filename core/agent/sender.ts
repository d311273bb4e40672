/**
 * Sends queued batches to one server, one at a time. Temporary failures are retried with jittered
 * exponential backoff; after a permanent failure the batch is dropped and counted. A batch that the
 * server keeps refusing while other streams or tenants are waiting is deferred (set aside on disk
 * and retried separately). A batch that gets 413 is split in half, and a line that is too long
 * is sent again in pieces.
 */

import { backoffMs } from "../lib/concurrency/backoff.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Logger } from "../ports/logger.ts";
import type { Meter } from "../ports/meter.ts";
import type { Batch } from "./batcher.ts";
import type { ClientConfig } from "./config/client.ts";
import type { DeferredBatches } from "./deferred-batches.ts";
import { DeferredRetry, type LimitScope, type Outcome } from "./deferred-batches.ts";
import type { Queue } from "./queue.ts";
import type { QueueRecord } from "./queue-record.ts";
import {
  decodeStreams,
  halveBatch,
  splitLongLines,
  subBatch,
  withExternalLabels,
} from "./split-batch.ts";

/** The result of one push. The status is -1 if there was no response. */
export interface PushResult {
  readonly status: number;
  /** The status with the first line of the body, or the reason why there was no response. */
  readonly text: string;
}

/** Performs one HTTP push. Failures are reported in the result; the promise never rejects. */
export type Post = (
  body: Uint8Array,
  metadata: { readonly tenant: string; readonly id: string },
  signal: AbortSignal,
) => Promise<PushResult>;

export interface SenderOptions {
  readonly config: ClientConfig;
  readonly post: Post;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly meter: Meter;
  /**
   * A user may be waiting for the run to end, and there is no queue. Until a tenant's first batch is
   * accepted, its batches are therefore not retried indefinitely.
   */
  readonly isInteractive?: boolean;
  /** For `-once`: stop instead of retrying indefinitely, and leave the lines queued. */
  readonly isOneShot?: boolean;
  readonly deferred?: DeferredBatches;
}

interface Attempt {
  readonly signal: AbortSignal;
  /** The record that the batch belongs to. */
  readonly queuedAt?: { readonly queue: Queue; readonly seq: number };
  /**
   * Set only when retrying a deferred batch: how often it has been rejected. A further refusal is then
   * returned to the caller and not retried.
   */
  readonly rejections?: number;
}

/**
 * The attempts per batch with `-once` or `-stdin`, unless `max_retries` is set. This is promtail's
 * default, and takes about eight minutes.
 */
const DEFAULT_ATTEMPTS = 10;
/** Deferring writes to disk, so a batch is retried in place after its first refusal. */
const TRIES_BEFORE_DEFERRING = 2;
const SPACE_POLL_MS = 100;
/** If a server refuses a request this small as too large, shorter pieces would not help. */
const MIN_SPLIT_BYTES = 1024;

const NO_RESPONSE = -1;

/** No response, a timeout or a rate limit. */
const TRANSIENT_STATUSES: ReadonlySet<number> = new Set([NO_RESPONSE, 408, 429]);
/** A wrong URL or credential, which an operator can fix. Promtail drops lines for these. */
const MISCONFIGURED_STATUSES: ReadonlySet<number> = new Set([
  301, 302, 303, 307, 308, 401, 403, 404, 405, 407,
]);

export class Sender {
  /** With `isInteractive`, the tenants of which a batch was accepted. */
  readonly #acceptedTenants = new Set<string>();
  #hasLoggedSplit = false;
  /**
   * The progress of the search for other traffic: up to sequence number `scannedSeq`, the queue
   * holds only lines of the refused stream or tenant `key`.
   */
  #scanProgress: { key: string | undefined; scannedSeq: number } = {
    key: undefined,
    scannedSeq: 0,
  };
  readonly #options: SenderOptions;
  /** The number of dropped entries. */
  dropped = 0;
  /** Whether the last attempt failed. */
  isFailing = false;
  /** Set when a `-once` run has stopped retrying. Nothing more is sent afterwards. */
  hasGivenUp = false;

  constructor(options: SenderOptions) {
    this.#options = options;
    const { host, tenant } = options.config;
    // Initialise the series, because rate() misses the first increase of a new one.
    for (const reason of ["ingester_error", "rate_limited", "stream_limited", "line_too_long"])
      options.meter.count("promtail_dropped_entries_total", 0, { host, reason, tenant });
    options.meter.count("promtail_sent_entries_total", 0, { host });
  }

  /**
   * Sends the records after `lastSentSeq`, calling `onSent` for each, until the signal
   * aborts. A record that is in flight at that point stays queued.
   */
  async run(
    queue: Queue,
    {
      lastSentSeq,
      onSent,
      signal,
    }: { lastSentSeq: number; onSent: (record: QueueRecord) => void; signal: AbortSignal },
  ): Promise<void> {
    for (;;) {
      const record = await queue.waitForRecordAfter(lastSentSeq, signal);
      if (record === undefined) return;
      const attempt = { signal, queuedAt: { queue, seq: record.seq } };
      for (const batch of record.batches)
        if ((await this.#deliverOrDefer(batch, attempt)) === "stopped") return;
      lastSentSeq = record.seq;
      onSent(record);
    }
  }

  /** Retries deferred batches until the signal aborts. Runs concurrently with `run`. */
  async retryDeferred(signal: AbortSignal): Promise<void> {
    const { deferred, clock, logger } = this.#options;
    if (deferred === undefined) return;
    await new DeferredRetry({
      deferred,
      clock,
      logger,
      send: (batch, rejections) => this.#deliver(batch, { signal, rejections }),
      backoffMs: (round) => this.#backoffMs(round),
    }).run(signal);
  }

  /** Sends a batch that is not queued, with retries. Returns false if the signal aborts first. */
  async send(batch: Batch, signal: AbortSignal): Promise<boolean> {
    return (await this.#deliver(batch, { signal })) !== "stopped";
  }

  /**
   * Delivers a batch, but defers any of its streams that already have deferred lines. This keeps
   * each stream in order; a server rejects lines that arrive too far out of order.
   */
  async #deliverOrDefer(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { deferred, clock } = this.#options;
    if (!attempt.queuedAt || !deferred?.streams.size) return await this.#deliver(batch, attempt);
    const streams = decodeStreams(batch);
    while (!attempt.signal.aborted && !this.hasGivenUp) {
      const blocked = streams.filter(({ key }) => deferred.streams.has(key));
      const unblocked = streams.filter(({ key }) => !deferred.streams.has(key));
      if (blocked.length === 0 || (await deferred.add(subBatch(batch, blocked))))
        return unblocked.length === 0
          ? "sent"
          : await this.#deliver(subBatch(batch, unblocked), attempt);
      // There is no space to defer the blocked streams. Wait for it, unless none will become free.
      this.hasGivenUp ||= deferred.size > 0 && !deferred.isRetrying;
      await clock.sleep(SPACE_POLL_MS, attempt.signal);
    }
    return "stopped";
  }

  async #deliver(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { config, logger, meter, isInteractive = false, isOneShot = false } = this.#options;
    const { signal, rejections } = attempt;
    const { host } = config;
    const tenant = batch.tenant || config.tenant;
    const body = withExternalLabels(batch, config.externalLabels);
    if (rejections === undefined)
      meter.count("promtail_encoded_bytes_total", body.length, { host });
    for (let attempts = 1 + (rejections ?? 0); !this.hasGivenUp; attempts++) {
      const { status, text } = await this.#post({ ...batch, tenant, body }, signal);
      if (signal.aborted && status === NO_RESPONSE) break;
      this.isFailing = false;
      if (status >= 200 && status < 300) return "sent";
      if (status === 413 && batch.entries > 1) return await this.#sendHalves(batch, attempt);
      const fields = { host, status, tenant, error: text };
      const pieces = splitRejectedLines(batch, status, text);
      if (pieces !== undefined) {
        logger.log("warn", "lines are too long for the server and are sent in pieces", fields);
        return await this.#deliverOrDefer(pieces, attempt);
      }
      const isMisconfigured = MISCONFIGURED_STATUSES.has(status);
      const isExhausted =
        attempts >= DEFAULT_ATTEMPTS && config.http["backoff_config.max_retries"] === undefined;
      const isUnproven = isInteractive && !this.#acceptedTenants.has(tenant);
      const isRetryable =
        TRANSIENT_STATUSES.has(status) || status >= 500 || (isMisconfigured && !isUnproven);
      if (isRetryable) meter.count("promtail_batch_retries_total", 1, { host, tenant });
      const isLastAttempt =
        (config.maxAttempts > 0 && attempts >= config.maxAttempts) || (isUnproven && isExhausted);
      if (!isRetryable || isLastAttempt || (status === 429 && config.dropsRateLimited)) {
        logger.log("error", "final error sending batch", fields);
        this.#countDropped({ ...batch, tenant, body }, status);
        return "dropped";
      }
      const scope = findScope(status, text, isExhausted);
      if (isOneShot && (isMisconfigured || isExhausted)) {
        // Only this tenant may be refused, so others that are waiting still get their turn.
        if (
          isMisconfigured &&
          (await this.#waitOrDefer(batch, attempt, TRIES_BEFORE_DEFERRING, scope))
        )
          return "sent";
        logger.log("error", "giving up, unsent lines stay queued for the next run", fields);
        this.hasGivenUp ||= rejections === undefined;
        break;
      }
      logger.log("warn", "error sending batch, will retry", fields);
      if (scope && rejections !== undefined) return scope;
      this.isFailing = true;
      // A deferred batch is safe on disk, so the queue treats it as sent.
      if (await this.#waitOrDefer(batch, attempt, attempts, scope)) return "sent";
      if (signal.aborted) break;
    }
    return "stopped";
  }

  #countDropped({ tenant, body, entries }: Batch, status: number): void {
    const { config, meter } = this.#options;
    const reason = status === 429 ? "rate_limited" : "ingester_error";
    const labels = { host: config.host, reason, tenant };
    meter.count("promtail_dropped_bytes_total", body.length, labels);
    meter.count("promtail_dropped_entries_total", entries, labels);
    this.dropped += entries;
  }

  async #post({ id = "", tenant, body, entries }: Batch, signal: AbortSignal): Promise<PushResult> {
    const { config, post, clock, meter } = this.#options;
    const { host } = config;
    const startMs = clock.ticksMs();
    const result = await post(body, { tenant, id }, signal);
    const { status } = result;
    if (signal.aborted && status === NO_RESPONSE) return result;
    const seconds = (clock.ticksMs() - startMs) / 1000;
    meter.observe("promtail_request_duration_seconds", seconds, { host, status_code: `${status}` });
    if (status >= 200 && status < 300) {
      meter.count("promtail_sent_bytes_total", body.length, { host });
      meter.count("promtail_sent_entries_total", entries, { host });
      if (this.#options.isInteractive) this.#acceptedTenants.add(tenant);
    }
    return result;
  }

  async #sendHalves(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { config, logger } = this.#options;
    const fields = { host: config.host, bytes: batch.body.length };
    if (!this.#hasLoggedSplit)
      logger.log(
        "warn",
        "batches are too large for the server and are split; lower batchsize",
        fields,
      );
    this.#hasLoggedSplit = true;
    for (const half of halveBatch(batch)) {
      const outcome = await this.#deliverOrDefer(half, attempt);
      if (outcome !== "sent" && outcome !== "dropped") return outcome;
    }
    return "sent";
  }

  /**
   * Waits out the backoff and returns false, or defers the batch and returns true. A refused
   * batch is deferred only if it holds up other streams or tenants. Otherwise it stays queued,
   * which slows reading down to the server's pace.
   */
  async #waitOrDefer(
    batch: Batch,
    { signal, queuedAt }: Attempt,
    attempts: number,
    scope: LimitScope | undefined,
  ): Promise<boolean> {
    const { deferred, clock } = this.#options;
    const controller = new AbortController();
    const waiting = AbortSignal.any([signal, controller.signal]);
    // The end of the backoff also ends the search for blocked streams below.
    const backoff = clock.sleep(this.#backoffMs(attempts), waiting).then(() => controller.abort());
    if (deferred && queuedAt && scope && attempts >= TRIES_BEFORE_DEFERRING) {
      if (
        (await this.#blocksOthers(batch, scope, queuedAt, waiting)) &&
        (await deferred.add(batch))
      ) {
        controller.abort();
        this.isFailing = false;
        return true;
      }
    }
    await backoff;
    return false;
  }

  /**
   * Resolves with true once the queue holds lines of another stream or tenant than the refused
   * one, or with false if the signal aborts first.
   */
  async #blocksOthers(
    batch: Batch,
    scope: LimitScope,
    { queue, seq }: NonNullable<Attempt["queuedAt"]>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const keys = (candidate: Batch) =>
      scope === "tenant-limited"
        ? [candidate.tenant]
        : decodeStreams(candidate).map(({ key }) => key);
    const limitedKey = keys(batch)[0];
    const scannedSeq = Math.max(
      seq - 1,
      this.#scanProgress.key === limitedKey ? this.#scanProgress.scannedSeq : 0,
    );
    this.#scanProgress = { key: limitedKey, scannedSeq };
    for (;;) {
      const record = await queue.waitForRecordAfter(this.#scanProgress.scannedSeq, signal);
      if (record === undefined) return false;
      if (record.batches.flatMap(keys).some((key) => key !== limitedKey)) return true;
      this.#scanProgress.scannedSeq = record.seq;
    }
  }

  /**
   * Returns a random delay in a range that doubles (100–200 ms, 200–400 ms, …), up to the maximum.
   */
  #backoffMs(attempts: number): number {
    const { config, random } = this.#options;
    const { minBackoffMs: min, maxBackoffMs: max } = config;
    const low = backoffMs({ minMs: min, maxMs: max }, attempts);
    const high = Math.min(max, low * 2);
    return high > low ? random.int(Math.floor(low), Math.ceil(high)) : max;
  }
}

/** Returns what a refusal may be limited to, or undefined if everything must wait for the server. */
function findScope(status: number, text: string, isExhausted: boolean): LimitScope | undefined {
  // Loki's message for the tenant-wide limit says "ingestion rate limit".
  if (status === 429)
    return /ingestion rate limit/i.test(text) ? "tenant-limited" : "stream-limited";
  const isRefused = MISCONFIGURED_STATUSES.has(status) || (status >= 500 && isExhausted);
  return isRefused ? "tenant-limited" : undefined;
}

/** Returns the pieces of the lines that were refused for their length. The server has kept the others. */
function splitRejectedLines(batch: Batch, status: number, text: string): Batch | undefined {
  if (status === 413) {
    const bytes = decodeStreams(batch)[0]!.entries[0]!.length;
    return bytes > MIN_SPLIT_BYTES ? splitLongLines(batch, Math.ceil(bytes / 2)) : undefined;
  }
  const limit = status === 400 ? Number(/max entry size '(\d+)' bytes/i.exec(text)?.[1]) : 0;
  return limit > 0 ? splitLongLines(batch, limit) : undefined;
}
