/**
 * An ingester's list of the members that may hold unflushed lines. The ring alone does not tell: a
 * new member reaches it late, and a member can leave it with lines in its WAL. A member therefore
 * stays on the roster until it is retired, which says that all its lines are in the store.
 */

import type { Clock } from "../../ports/clock.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";
import type { RingSettings } from "./ring.ts";

export type Replication = Pick<RingSettings, "replicationFactor" | "zoneAware">;

/** Whether the members are too few to have acknowledged a line among themselves. */
export function isMinority(
  members: readonly RingIdentity[],
  { replicationFactor, zoneAware }: Replication,
): boolean {
  const failureDomains = new Set(members.map(({ id, zone }) => (zoneAware && zone) || id));
  return failureDomains.size <= Math.floor(replicationFactor / 2);
}

/** How long the ring may still show the entry of a retired member. */
const RETIRED_FOR_MS = 30_000;

export interface RosterEntry extends RingIdentity {
  /** The last heartbeat in the ring, and the reading of the monotonic clock when it was noticed. */
  readonly heartbeatSeconds: number;
  readonly seenMs: number;
}

export class Roster {
  /** The number of retirements so far. */
  departures = 0;
  readonly #ring: Ring;
  readonly #clock: Clock;
  readonly #entries = new Map<string, RosterEntry>();
  readonly #retiredAtMs = new Map<string, number>();

  constructor(ring: Ring, clock: Clock) {
    this.#ring = ring;
    this.#clock = clock;
    ring.watch(() => this.#update());
    this.#update();
  }

  /** A retired member is listed while it is in the ring, where it could become active again. */
  list(): RosterEntry[] {
    this.#update();
    return [...this.#entries.values()];
  }

  listRetired(): string[] {
    this.#update();
    return [...this.#retiredAtMs.keys()];
  }

  /** Adds a member that is about to accept lines. */
  admit({ id, address, zone }: RingIdentity): void {
    this.#retiredAtMs.delete(id);
    this.#entries.set(id, {
      id,
      address,
      zone,
      heartbeatSeconds: 0,
      seenMs: this.#clock.ticksMs(),
    });
  }

  /** Adds what another ingester knows. */
  adopt(members: readonly RingIdentity[], retired: readonly string[]): void {
    for (const id of retired) if (this.#isInRing(id)) this.retire(id);
    for (const member of members) {
      const isKnown = this.#entries.has(member.id) || this.#retiredAtMs.has(member.id);
      if (!isKnown && !retired.includes(member.id)) this.admit(member);
    }
  }

  retire(id: string): void {
    this.#retiredAtMs.set(id, this.#clock.ticksMs());
    this.departures++;
    this.#update();
  }

  #isInRing(id: string): boolean {
    return this.#ring.instances().some((instance) => instance.id === id);
  }

  #update(): void {
    const nowMs = this.#clock.ticksMs();
    for (const { id, address, zone, heartbeatSeconds, state } of this.#ring.instances()) {
      const before = this.#entries.get(id);
      // The member has come back, and its call to this ingester was lost.
      if (before === undefined && state === "ACTIVE") this.#retiredAtMs.delete(id);
      if (before?.heartbeatSeconds !== heartbeatSeconds)
        this.#entries.set(id, { id, address, zone, heartbeatSeconds, seenMs: nowMs });
    }
    for (const [id, retiredMs] of this.#retiredAtMs) {
      if (nowMs - retiredMs > RETIRED_FOR_MS) this.#retiredAtMs.delete(id);
      else if (!this.#isInRing(id)) this.#entries.delete(id);
    }
  }
}
