/** What lines come from, and what each such source is given. */
import type { ScrapeConfig } from "../../../../core/agent/config/config.ts";
import type { Intake, Job } from "../../../../core/agent/intake.ts";
import type { ShownTarget } from "../../../../core/agent/pages.ts";
import type { Position } from "../../../../core/agent/positions.ts";
import type { Clock } from "../../../../core/ports/clock.ts";
import type { Journal } from "../../../../core/ports/journal.ts";
import type { Meter } from "../../../../core/ports/meter.ts";

export interface Source {
  /** Until the signal ends it, or it has no more. One that listens stops that before it resolves. */
  run(signal: AbortSignal): Promise<void>;
  /** After its last position was put away. */
  close?(): void;
  targets(): ShownTarget[];
  /** Metrics that are made when somebody asks. */
  measure?(meter: Meter): void;
}

export interface SourceParts {
  readonly intake: Intake;
  /** Where reading begins, from the time before. */
  readonly saved: ReadonlyMap<string, Position>;
  /** To read what there is, and not wait for more. */
  readonly isOnce: boolean;
  /** Whether much waits for the servers. */
  readonly isBehind: () => boolean;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
}

/** For a source of one scrape config. */
export interface JobSourceParts extends SourceParts {
  readonly job: Job;
  readonly scrape: ScrapeConfig;
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function ended(signal: AbortSignal): Promise<unknown> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
}

const WAIT_MS = { first: 250, most: 30_000 };

const RETRY_AFTER_MS_MAX = 5 * 60_000;

/** A failure after which the server wants to be left alone for a while. */
export class RetryLater extends Error {
  readonly afterMs: number;

  constructor(afterMs: number, message: string) {
    super(message);
    this.afterMs = Math.min(afterMs, RETRY_AFTER_MS_MAX);
  }
}

/** Does the work again whenever it ends, after waits that grow while it ends soon; just once for a run that ends. */
export async function keepAt(
  work: () => Promise<void>,
  { clock, isOnce }: Pick<SourceParts, "clock" | "isOnce">,
  { signal, failed }: { signal: AbortSignal; failed: (reason: string) => void },
): Promise<void> {
  for (let waitMs = WAIT_MS.first; !signal.aborted; waitMs = Math.min(2 * waitMs, WAIT_MS.most)) {
    const startMs = clock.ticksMs();
    let askedMs = 0;
    await work().catch((error) => {
      if (error instanceof RetryLater) askedMs = error.afterMs;
      if (!signal.aborted) failed(reasonOf(error));
    });
    if (isOnce) return;
    if (clock.ticksMs() - startMs > WAIT_MS.most) waitMs = WAIT_MS.first;
    // With jitter, or the agents of all nodes would return at the same moment.
    await clock.sleep(askedMs + waitMs * (0.5 + Math.random() / 2), signal);
  }
}
