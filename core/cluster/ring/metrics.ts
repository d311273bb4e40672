/** Records a ring's metrics: members and oldest heartbeat per state, and the token count. */
import type { Meter } from "../../ports/meter.ts";
import type { RingMembers } from "../../ports/ring.ts";
import { isAlive } from "./health.ts";

const STATES = ["PENDING", "JOINING", "ACTIVE", "LEAVING", "Unhealthy"] as const;

export function recordRingMetrics(
  meter: Meter,
  name: string,
  members: RingMembers,
  check: { readonly nowMs: number; readonly heartbeatTimeoutMs: number },
): void {
  const instances = [...members.values()];
  for (const state of STATES) {
    const inState = instances.filter(
      (instance) => (isAlive(instance, check) ? instance.state : "Unhealthy") === state,
    );
    const oldest = Math.min(...inState.map(({ heartbeatSeconds }) => heartbeatSeconds));
    meter.gauge("cortex_ring_members", inState.length, { name, state });
    const labels = { name, state };
    meter.gauge("cortex_ring_oldest_member_timestamp", inState.length === 0 ? 0 : oldest, labels);
  }
  const tokens = instances.reduce((sum, instance) => sum + instance.tokens.length, 0);
  meter.gauge("cortex_ring_tokens_total", tokens, { name });
}
