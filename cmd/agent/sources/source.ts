/**
 * A source is where the log-shipping agent gets lines from: files, the systemd journal, Docker,
 * syslog, pushes or standard input. This file defines what every source implements and receives,
 * and the retry loop for those that depend on another service.
 */
import type { ScrapeConfig } from "../../../core/agent/config/config.ts";
import type { Position } from "../../../core/agent/positions.ts";
import type { EntryProcessor, Job } from "../../../core/agent/processor.ts";
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";

export interface Source {
  /**
   * Runs until the signal aborts or the input ends. A listening source closes its socket before it
   * resolves.
   */
  run(signal: AbortSignal): Promise<void>;
  /** Called after the source's last position has been flushed. */
  close?(): void;
  /** Describes what is being read, for the agent's status pages. */
  targets(): TargetStatus[];
  /** Records the metrics that are computed at scrape time. */
  recordMetrics?(meter: Meter): void;
}

export interface SourceDeps {
  /** Takes the lines, runs them through their pipeline and batches them for sending. */
  readonly processor: EntryProcessor;
  /** The positions saved by the previous run. */
  readonly savedPositions: ReadonlyMap<string, Position>;
  /** Read the existing input and do not wait for more. */
  readonly isOneShot: boolean;
  /** Whether the sink has a large backlog. */
  readonly isBehind: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** The dependencies of a source that belongs to one scrape config. */
export interface JobSourceDeps extends SourceDeps {
  readonly job: Job;
  readonly scrape: ScrapeConfig;
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function waitForAbort(signal: AbortSignal): Promise<unknown> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
}

const BACKOFF = { minMs: 250, maxMs: 30_000 };

const MAX_RETRY_AFTER_MS = 5 * 60_000;

/** A failure with a Retry-After delay. */
export class RetryLater extends Error {
  readonly afterMs: number;

  constructor(afterMs: number, message: string) {
    super(message);
    this.afterMs = Math.min(afterMs, MAX_RETRY_AFTER_MS);
  }
}

/**
 * Restarts `work` whenever it ends, with exponential backoff that resets after a long run. With
 * `isOneShot`, runs it only once.
 */
export async function runWithBackoff(
  work: () => Promise<void>,
  { clock, isOneShot }: Pick<SourceDeps, "clock" | "isOneShot">,
  { signal, onError }: { signal: AbortSignal; onError: (reason: string) => void },
): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++) {
    const startMs = clock.ticksMs();
    let retryAfterMs = 0;
    await work().catch((error) => {
      if (error instanceof RetryLater) retryAfterMs = error.afterMs;
      if (!signal.aborted) onError(errorMessage(error));
    });
    if (isOneShot) return;
    if (clock.ticksMs() - startMs > BACKOFF.maxMs) failures = 1;
    const waitMs = backoffMs(BACKOFF, failures);
    // Jitter keeps the agents of all nodes from retrying at the same time.
    await clock.sleep(retryAfterMs + waitMs * (0.5 + Math.random() / 2), signal);
  }
}
