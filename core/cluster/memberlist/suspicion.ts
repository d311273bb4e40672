/**
 * Computes how long a suspect has to refute. The timeout shrinks as other members confirm the
 * suspicion.
 */
import type { GossipSettings } from "./settings.ts";

export interface Suspicion {
  readonly sinceMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  /** The confirmations needed to reach the minimum timeout. */
  readonly confirmationsNeeded: number;
  /** The members that suspect it. The first does not count as a confirmation. */
  readonly reporters: ReadonlySet<string>;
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
    sinceMs: nowMs,
    minMs,
    maxMs: minMs * suspicionMaxFactor,
    reporters: new Set([from]),
    confirmationsNeeded: members - 2 < others ? 0 : others,
  };
}

/** Returns undefined if the confirmation changes nothing. */
export function confirmSuspicion(suspicion: Suspicion, from: string): Suspicion | undefined {
  const { reporters, confirmationsNeeded } = suspicion;
  return reporters.has(from) || reporters.size > confirmationsNeeded
    ? undefined
    : { ...suspicion, reporters: new Set(reporters).add(from) };
}

/** Returns the time at which the suspect is declared dead. */
export function suspicionDeadlineMs({
  sinceMs,
  minMs,
  maxMs,
  confirmationsNeeded,
  reporters,
}: Suspicion): number {
  if (confirmationsNeeded < 1) return sinceMs + minMs;
  const fraction = Math.log(reporters.size) / Math.log(confirmationsNeeded + 1);
  return sinceMs + Math.max(minMs, Math.floor(maxMs - fraction * (maxMs - minMs)));
}
