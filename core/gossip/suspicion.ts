/** How long a suspect has to say that it lives: the shorter the more others suspect it too. */
import type { GossipSettings } from "./settings.ts";

export interface Suspicion {
  readonly sinceMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  /** So many others have to agree for the shortest time. */
  readonly wanted: number;
  /** Who suspects it; the first does not count as agreeing. */
  readonly by: ReadonlySet<string>;
}

export function newSuspicion(
  from: string,
  { suspicionFactor, suspicionMaxFactor, probeIntervalMs }: GossipSettings,
  { nowMs, members }: { nowMs: number; members: number },
): Suspicion {
  const digits = Math.max(1, Math.log10(Math.max(1, members)));
  const minMs = (suspicionFactor * Math.floor(digits * 1000) * probeIntervalMs) / 1000;
  const others = suspicionFactor - 2;
  return {
    ...{ sinceMs: nowMs, minMs, maxMs: minMs * suspicionMaxFactor, by: new Set([from]) },
    wanted: members - 2 < others ? 0 : others,
  };
}

/** Undefined when this says nothing new. */
export function confirmed(suspicion: Suspicion, from: string): Suspicion | undefined {
  const { by, wanted } = suspicion;
  return by.has(from) || by.size > wanted ? undefined : { ...suspicion, by: new Set(by).add(from) };
}

/** When it counts as dead. */
export function endOf({ sinceMs, minMs, maxMs, wanted, by }: Suspicion): number {
  if (wanted < 1) return sinceMs + minMs;
  const share = Math.log(by.size) / Math.log(wanted + 1);
  return sinceMs + Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs)));
}
