/** The ingester's readiness check, with the messages of Loki's `/ready`. */
import { printGoDuration } from "../../lib/go/duration.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { IngesterPhase } from "./lifecycle.ts";

export interface ReadinessDeps {
  phase(): IngesterPhase;
  readonly clock: Clock;
  /** How long the ingester stays unready after the first successful check. */
  readonly waitMs: number;
  /** Returns the ring problem that prevents readiness, if any. */
  readonly inRing?: () => string | undefined;
}

/** The check returns why the ingester is not ready, or undefined. */
export function createReadinessCheck(deps: ReadinessDeps): () => string | undefined {
  const { phase, clock, waitMs, inRing } = deps;
  let healthySinceMs: number | undefined;
  return () => {
    // Once ready, the ingester ignores the health of the ring.
    const isReady = healthySinceMs !== undefined && clock.ticksMs() - healthySinceMs >= waitMs;
    const reason = describePhase(phase()) ?? (isReady ? undefined : inRing?.());
    if (reason !== undefined) return `Ingester not ready: ${reason}`;
    healthySinceMs ??= clock.ticksMs();
    if (clock.ticksMs() - healthySinceMs >= waitMs) return undefined;
    const wait = printGoDuration(BigInt(waitMs) * NS_PER_MS);
    return `Ingester not ready: waiting for ${wait} after being ready`;
  };
}

function describePhase(phase: IngesterPhase): string | undefined {
  if (phase.name === "running") return undefined;
  if (phase.name !== "replaying") return phase.name;
  const percent = phase.total === 0 ? 0 : Math.floor((100 * phase.done) / phase.total);
  return `replaying the WAL, ${percent}% of ${phase.total} bytes`;
}
