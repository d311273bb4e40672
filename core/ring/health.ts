/** In which states an instance counts as healthy, and for which a lookup takes one more. */
import type { InstanceState, RingInstance, RingOperation } from "../ports/ring.ts";

const HEALTHY: Readonly<Record<RingOperation, ReadonlySet<InstanceState>>> = {
  write: new Set(["ACTIVE"]),
  read: new Set(["ACTIVE", "PENDING", "LEAVING"]),
  reporting: new Set(["ACTIVE", "PENDING", "LEAVING", "JOINING"]),
};

/** An instance that has only come has none of what was written before: the one after it is asked too. */
export function extendsLookup(state: InstanceState, operation: RingOperation): boolean {
  return operation === "read" && state !== "ACTIVE" && state !== "LEAVING";
}

export interface HealthCheck {
  readonly operation: RingOperation;
  readonly nowMs: number;
  /** 0 is for ever. */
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
