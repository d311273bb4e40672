/** Checks whether a ring is ready, with the messages of Loki's `/ready`. */
import type { Clock } from "../../ports/clock.ts";
import type { RingMembers } from "../../ports/ring.ts";
import { isAlive } from "./health.ts";

export interface RingCheck {
  /** This process's instance ID. */
  readonly id: string;
  /** Whether all instances must be healthy, which makes a rollout wait for each. */
  readonly checksAllInstances: boolean;
  readonly heartbeatTimeoutMs: number;
  readonly clock: Clock;
}

/** Returns the reason for not being ready, or undefined. */
export function checkRingReady(
  members: RingMembers,
  { id, checksAllInstances, heartbeatTimeoutMs, clock }: RingCheck,
): string | undefined {
  const self = members.get(id);
  if (self === undefined) return `instance ${id} not found in the ring`;
  if (self.tokens.length === 0) return "this instance owns no tokens";
  const check = { nowMs: clock.nowMs(), heartbeatTimeoutMs };
  for (const instance of checksAllInstances ? members.values() : [self]) {
    if (!isAlive(instance, check)) return `instance ${instance.address} past heartbeat timeout`;
    if (instance.state !== "ACTIVE")
      return `instance ${instance.address} in state ${instance.state}`;
  }
  return undefined;
}
