/** Defines the instance states that are healthy for each ring operation. */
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

export function isHealthy(instance: RingInstance, check: HealthCheck): boolean {
  return HEALTHY[check.operation].has(instance.state) && isAlive(instance, check);
}

export function isAlive(
  { heartbeatSeconds }: Pick<RingInstance, "heartbeatSeconds">,
  { nowMs, heartbeatTimeoutMs }: Omit<HealthCheck, "operation">,
): boolean {
  return heartbeatTimeoutMs <= 0 || nowMs - heartbeatSeconds * 1000 <= heartbeatTimeoutMs;
}
