/**
 * Decides whether an instance in the hash ring may serve a read or a write, from its state and the
 * age of its last heartbeat.
 */
import type { InstanceState, RingInstance, RingOperation } from "../../ports/ring.ts";

const HEALTHY: Readonly<Record<RingOperation, ReadonlySet<InstanceState>>> = {
  write: new Set(["ACTIVE"]),
  read: new Set(["ACTIVE", "PENDING", "LEAVING"]),
  reporting: new Set(["ACTIVE", "PENDING", "LEAVING", "JOINING"]),
};

/**
 * Returns whether a replica lookup must include one extra instance because of this one. Reads do so
 * for an instance that is still joining, because it has none of the earlier data.
 */
export function extendsLookup(state: InstanceState, operation: RingOperation): boolean {
  return operation === "read" && state !== "ACTIVE" && state !== "LEAVING";
}

export interface HealthCheck {
  readonly operation: RingOperation;
  readonly nowMs: number;
  /** 0 disables the timeout. */
  readonly heartbeatTimeoutMs: number;
}

/** Whether the instance is alive and in a state that allows the operation. */
export function isHealthy(instance: RingInstance, check: HealthCheck): boolean {
  return HEALTHY[check.operation].has(instance.state) && isAlive(instance, check);
}

/** Whether the instance's last heartbeat is recent enough. */
export function isAlive(
  { heartbeatSeconds }: Pick<RingInstance, "heartbeatSeconds">,
  { nowMs, heartbeatTimeoutMs }: Omit<HealthCheck, "operation">,
): boolean {
  return heartbeatTimeoutMs <= 0 || nowMs - heartbeatSeconds * 1000 <= heartbeatTimeoutMs;
}
