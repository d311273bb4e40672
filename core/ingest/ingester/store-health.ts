/**
 * Detects an outage of the object store, and reports it in the log and in a metric. An upload
 * retries for minutes before it fails, so an outage is defined by time: requests have been waiting
 * or failing for a while without one success. Probes cover the long periods without uploads.
 */

import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ChunkLocation, ChunkSink, StoredChunk } from "../../storage/store/sink.ts";

const OUTAGE_AFTER_MS = 20_000;
const PROBE_INTERVAL_MS = 15_000;
/** Most probes only read, because writes cost ten times as much. */
const WRITE_PROBE_INTERVAL_MS = 60_000;
const LOG_INTERVAL_MS = 60_000;

export interface StoreHealthDeps {
  /** Makes one cheap request to the store, and rejects if that fails. */
  readonly probeStore?: (kind: "read" | "write") => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** Wraps the `ChunkSink` that uploads chunks, and tracks whether its uploads succeed. */
export class StoreHealth implements ChunkSink {
  readonly #sink: ChunkSink;
  readonly #deps: StoreHealthDeps;
  /** Uploads and probes are tracked separately, because a store may refuse only writes. */
  readonly #uploads: RequestTracker;
  readonly #probes: RequestTracker;
  #lastProbeMs: number;
  #lastSuccessfulWriteProbeMs: number;
  /** When the current outage was last logged. Undefined while there is none. */
  #lastLoggedMs: number | undefined;

  constructor(sink: ChunkSink, deps: StoreHealthDeps) {
    this.#sink = sink;
    this.#deps = deps;
    this.#uploads = new RequestTracker(deps.clock);
    this.#probes = new RequestTracker(deps.clock);
    this.#lastProbeMs = deps.clock.ticksMs();
    this.#lastSuccessfulWriteProbeMs = this.#lastProbeMs;
    this.check();
  }

  get generation(): number | undefined {
    return this.#sink.generation;
  }

  put(chunk: StoredChunk): Promise<void> {
    return this.#uploads.track(this.#sink.put(chunk));
  }

  async isMissing(chunk: ChunkLocation): Promise<boolean> {
    return (await this.#sink.isMissing?.(chunk)) ?? false;
  }

  uploadIndex(): Promise<void> {
    return this.#uploads.track(this.#sink.uploadIndex());
  }

  /** Whether the last upload that ended was a failure. */
  get hasFailedUpload(): boolean {
    return this.#uploads.lastError !== undefined;
  }

  /** Call it when nothing is left to upload, since no success would then follow a failure. */
  forgetFailedUploads(): void {
    this.#uploads.reset();
  }

  /** How long the current outage has lasted, or 0 if there is none. */
  get outageMs(): number {
    const stalledMs = Math.max(this.#uploads.stalledMs, this.#probes.stalledMs);
    return stalledMs >= OUTAGE_AFTER_MS ? stalledMs : 0;
  }

  /** Starts a probe if one is due, and reports the state. Call it every few seconds. */
  check(): void {
    const { clock, logger, meter } = this.#deps;
    const nowMs = clock.ticksMs();
    this.#probeIfDue(nowMs);
    const seconds = Math.round(this.outageMs / 1000);
    meter.gauge("lokits_ingester_store_outage_seconds", seconds);
    if (seconds === 0) {
      if (this.#lastLoggedMs !== undefined)
        logger.log("info", "the object store is available again");
      this.#lastLoggedMs = undefined;
    } else if (this.#lastLoggedMs === undefined || nowMs - this.#lastLoggedMs >= LOG_INTERVAL_MS) {
      this.#lastLoggedMs = nowMs;
      const err = this.#uploads.lastError ?? this.#probes.lastError ?? "no response";
      logger.log("error", "the object store is unavailable: new lines stay on this ingester", {
        seconds,
        err,
      });
    }
  }

  #probeIfDue(nowMs: number): void {
    const { probeStore } = this.#deps;
    if (probeStore === undefined || this.#probes.pendingRequests > 0) return;
    if (nowMs - this.#lastProbeMs < PROBE_INTERVAL_MS) return;
    this.#lastProbeMs = nowMs;
    // A failed write stays due, so that a successful read cannot end the outage of a read-only store.
    const isWriteDue = nowMs - this.#lastSuccessfulWriteProbeMs >= WRITE_PROBE_INTERVAL_MS;
    const request = isWriteDue
      ? probeStore("write").then(() => (this.#lastSuccessfulWriteProbeMs = nowMs))
      : probeStore("read");
    // The tracker keeps the error for the log.
    this.#probes.track(request).catch(() => {});
  }
}

/** Measures how long requests have been waiting or failing without a success. */
class RequestTracker {
  pendingRequests = 0;
  /** The last error since the last success. */
  lastError: unknown;
  readonly #clock: Clock;
  #stalledSinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get stalledMs(): number {
    return this.#stalledSinceMs === undefined ? 0 : this.#clock.ticksMs() - this.#stalledSinceMs;
  }

  reset(): void {
    if (this.pendingRequests > 0) return;
    this.lastError = undefined;
    this.#stalledSinceMs = undefined;
  }

  async track(request: Promise<unknown>): Promise<void> {
    this.#stalledSinceMs ??= this.#clock.ticksMs();
    this.pendingRequests++;
    try {
      await request;
      this.lastError = undefined;
      // The count still includes this request. If others are pending, their wait starts again now.
      this.#stalledSinceMs = this.pendingRequests > 1 ? this.#clock.ticksMs() : undefined;
    } catch (error) {
      this.lastError = error;
      throw error;
    } finally {
      this.pendingRequests--;
    }
  }
}
