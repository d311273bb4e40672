/** Why nobody can count on an ingester yet, in the words of Loki's `/ready`. */
import { printGoDuration } from "../../lib/go/duration.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { IngesterPhase } from "./lifecycle.ts";

export interface ReadinessParts {
  phase(): IngesterPhase;
  readonly clock: Clock;
  /** How long after the first question that finds everything good the answer is still no. */
  readonly waitMs: number;
  /** Why others cannot find it yet; undefined when they can. */
  readonly inRing?: () => string | undefined;
}

/** Undefined when it is ready. */
export function reasonAgainst(parts: ReadinessParts): () => string | undefined {
  const { phase, clock, waitMs, inRing } = parts;
  let goodSinceMs: number | undefined;
  return () => {
    // Once it is ready, what happens to the others does not change that.
    const isReady = goodSinceMs !== undefined && clock.ticksMs() - goodSinceMs >= waitMs;
    const reason = ofPhase(phase()) ?? (isReady ? undefined : inRing?.());
    if (reason !== undefined) return `Ingester not ready: ${reason}`;
    goodSinceMs ??= clock.ticksMs();
    if (clock.ticksMs() - goodSinceMs >= waitMs) return undefined;
    const wait = printGoDuration(BigInt(waitMs) * NS_PER_MS);
    return `Ingester not ready: waiting for ${wait} after being ready`;
  };
}

function ofPhase(phase: IngesterPhase): string | undefined {
  if (phase.name === "running") return undefined;
  if (phase.name !== "replaying") return phase.name;
  const percent = phase.total === 0 ? 0 : Math.floor((100 * phase.done) / phase.total);
  return `replaying the WAL, ${percent}% of ${phase.total} bytes`;
}
