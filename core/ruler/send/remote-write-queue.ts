/**
 * Sends a tenant's samples to one Prometheus remote write endpoint. Samples are batched in memory
 * until the batch is full or its deadline passes. The encoded request is then written to the spool,
 * a queue on disk that survives restarts. A single loop sends the spooled requests in order,
 * retrying each until it succeeds, fails permanently, or exceeds the spool's age or size limit.
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { relabel } from "../../lib/labels/relabel.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { publicErrorMessage } from "../error-message.ts";
import type { Point } from "../evaluation/context.ts";
import type { SendDeps } from "./alert-queue.ts";
import { deliver, type Failure } from "./endpoint.ts";
import { encodeWriteRequest, WRITE_HEADERS } from "./remote-write-request.ts";
import type { WriteTarget } from "./remote-write-targets.ts";
import { Spool, type SpooledRequest } from "./spool.ts";

export interface WriteDeps extends SendDeps {
  readonly disk: ObjectStore;
}

/** Beyond this size, the oldest requests are dropped. */
const MAX_SPOOL_BYTES = 256 * 1024 * 1024;
const STORAGE_METRIC_PREFIX = "loki_ruler_wal_prometheus_remote_storage";
const SAMPLES_METRIC_PREFIX = `${STORAGE_METRIC_PREFIX}_samples`;

export class WriteQueue {
  /** May be replaced by a target with the same name. */
  target: WriteTarget;
  readonly #deps: WriteDeps;
  readonly #labels: { readonly remote_name: string; readonly tenant: string };
  readonly #spool: Spool;
  /**
   * `#closing` ends waits and retries when shutdown begins. `#closed` later cancels the request in
   * flight.
   */
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  #batch: Point[] = [];
  #writing: Promise<void> = Promise.resolve();
  #sending: Promise<void> | undefined;

  constructor(user: string, target: WriteTarget, deps: WriteDeps) {
    this.target = target;
    this.#deps = deps;
    this.#labels = { remote_name: target.name, tenant: user };
    this.#spool = new Spool(deps.disk, { user, client: target.name });
    // Counting 0 makes the metric visible before anything is sent.
    deps.meter.count(`${SAMPLES_METRIC_PREFIX}_total`, 0, this.#labels);
    this.#runDiskTask(() => this.#spool.open());
  }

  add(points: readonly Point[]): void {
    const { relabelling, deadlineMs, maxSamplesPerSend } = this.target;
    for (const point of points) {
      const labels =
        relabelling.length === 0
          ? point.labels
          : createLabels(relabel(new Map(point.labels), relabelling) ?? []);
      if (labels.length === 0) continue;
      const count = this.#batch.push({ ...point, labels });
      if (count >= maxSamplesPerSend) this.#flush();
      // The first sample of a batch starts its deadline.
      else if (count === 1)
        void this.#deps.clock.sleep(deadlineMs, this.#closing.signal).then(() => this.#flush());
    }
  }

  /** Requests that are not sent within `waitMs` stay on disk. */
  async close(waitMs: number): Promise<void> {
    this.#flush();
    this.#closing.abort();
    await this.#writing;
    await waitAtMost(
      { clock: this.#deps.clock, ms: waitMs, signal: this.#closed.signal },
      this.#sending,
    );
    this.#closed.abort();
  }

  #flush(): void {
    const points = this.#batch;
    if (points.length === 0) return;
    this.#batch = [];
    this.#runDiskTask(() =>
      this.#spool.put(encodeWriteRequest(points), {
        samples: points.length,
        nowMs: this.#deps.clock.nowMs(),
      }),
    );
  }

  #runDiskTask(work: () => Promise<void>): void {
    this.#writing = this.#writing.then(async () => {
      const isReady = await work().then(
        () => true,
        (err) => this.#logDiskError(err),
      );
      this.#deps.meter.gauge("loki_ruler_wal_appender_ready", isReady ? 1 : 0, {
        tenant: this.#labels.tenant,
      });
      this.#reportBacklog();
      if (this.#spool.pending.size > 0) this.#sending ??= this.#send();
    });
  }

  /**
   * Updates the backlog metrics. Their timestamps are the times at which batches were queued;
   * dashboards compute the lag as the newest queued minus the last sent.
   */
  #reportBacklog(): void {
    const { meter } = this.#deps;
    const { size, samples, newestMs } = this.#spool;
    meter.gauge("loki_ruler_wal_disk_size", size, this.#labels);
    meter.gauge(`${SAMPLES_METRIC_PREFIX}_pending`, samples, this.#labels);
    if (newestMs > 0)
      meter.gauge(`${STORAGE_METRIC_PREFIX}_highest_timestamp_in_seconds`, newestMs / 1000, {
        tenant: this.#labels.tenant,
      });
  }

  #logDiskError(err: unknown): void {
    this.#deps.logger.log(
      "error",
      "failed to write to ruler.wal.dir, buffering samples in memory",
      {
        ...this.#labels,
        err,
      },
    );
  }

  /** Sends the spooled requests in order, retrying each until it is accepted or dropped. */
  async #send(): Promise<void> {
    const { clock, logger, meter } = this.#deps;
    for (let failures = 0; this.#spool.pending.size > 0;) {
      const oldest: SpooledRequest = this.#spool.pending.values().next().value!;
      const { minBackoffMs, maxBackoffMs, retriesOn429 } = this.target;
      const failure = await this.#post(oldest).catch((error) => ({
        status: 0,
        text: publicErrorMessage(error),
        isRetryable: false,
      }));
      const fields = { ...this.#labels, count: oldest.samples, err: failure?.text };
      if (failure !== undefined && isRetried(failure, retriesOn429)) {
        if (this.#closing.signal.aborted) break;
        if (failures === 0) logger.log("warn", "Failed to send batch, retrying", fields);
        meter.count(`${SAMPLES_METRIC_PREFIX}_retried_total`, oldest.samples, this.#labels);
        failures++;
        const delayMs = backoffMs({ minMs: minBackoffMs, maxMs: maxBackoffMs }, failures);
        await clock.sleep(delayMs, this.#closing.signal);
      } else {
        if (failure !== undefined) logger.log("error", "samples are dropped", fields);
        else
          meter.gauge(
            `${STORAGE_METRIC_PREFIX}_queue_highest_sent_timestamp_seconds`,
            oldest.atMs / 1000,
            this.#labels,
          );
        meter.count(
          `${SAMPLES_METRIC_PREFIX}${failure === undefined ? "" : "_failed"}_total`,
          oldest.samples,
          this.#labels,
        );
        // Status 0 means that the request was dropped without a response, so the backoff is kept.
        if (failure?.status !== 0) failures = 0;
        await this.#spool.remove(oldest).catch((err) => this.#logDiskError(err));
      }
      this.#reportBacklog();
    }
    this.#sending = undefined;
  }

  /** Rejects if the request must be dropped. */
  async #post(spooled: SpooledRequest): Promise<Failure | undefined> {
    const { endpoint, addsTenantHeader, maxAgeMs } = this.target;
    if (maxAgeMs > 0 && this.#deps.clock.nowMs() - spooled.atMs > maxAgeMs)
      throw new Error("they are older than ruler.wal.max_age");
    if (this.#spool.size > MAX_SPOOL_BYTES)
      throw new Error(`more than ${MAX_SPOOL_BYTES} bytes are pending`);
    const customHeaders = Object.entries(this.target.headers).map(([name, value]) => [
      name.toLowerCase(),
      value,
    ]);
    const headers = {
      ...Object.fromEntries(customHeaders),
      ...WRITE_HEADERS,
      ...(addsTenantHeader && { "x-scope-orgid": this.#labels.tenant }),
    };
    return await deliver(
      endpoint,
      { headers, body: await this.#spool.read(spooled), signal: this.#closed.signal },
      this.#deps,
    );
  }
}

/**
 * An authentication failure is retried, so samples stay on disk until the credentials are fixed.
 */
function isRetried({ status, isRetryable }: Failure, retriesOn429: boolean): boolean {
  return status === 429 ? retriesOn429 : isRetryable || status === 401 || status === 403;
}
