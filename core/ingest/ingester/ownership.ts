/**
 * Decides which replica of a stream does the work that is needed only once: indexing its recent
 * lines, detecting its patterns, answering queries and uploading its chunks. That replica, the
 * owner, is the first healthy one in the ring.
 *
 * Each member that takes part in a query has a fixed cost, which exceeds that of a small tenant's
 * lines. If all members have all streams, such a tenant therefore has a single owner.
 *
 * Members may disagree for a while. That costs work, but no guarantee depends on ownership.
 */

import { streamToken } from "../../lib/labels/fingerprint.ts";
import { Unavailable } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";

/** A stream, with the fields in which its position in the ring is cached. */
interface Stream {
  readonly labelText: string;
  token: number | undefined;
  placement: Placement | undefined;
}

/** The replicas of a stream, as this ingester sees them. */
export interface Placement {
  /** The number of replicas that come before this one. The owner has rank 0. */
  readonly rank: number;
  /** The other replicas, in ring order. */
  readonly others: readonly RingIdentity[];
  /** It identifies the view of the ring from which the placement was derived. */
  readonly view: object;
}

export interface OwnershipDeps {
  readonly ring: Ring;
  readonly selfId: string;
  readonly replicationFactor: number;
  readonly clock: Clock;
}

/** What a tenant has pushed in one period of the wall clock, and the last period of being large. */
interface TenantLoad {
  period: number;
  bytes: number;
  largeThrough: number;
  /** Stands for all of the tenant's streams while it is small. */
  readonly stream: Stream;
}

/** How often to look for expired heartbeats, which the ring does not report. */
const HEALTH_CHECK_MS = 1000;
/** Replicas get the same pushes, so with common periods they change their minds together. */
const LOAD_PERIOD_MS = 2 * 3_600_000;

export class Ownership {
  readonly selfId: string;
  readonly #deps: OwnershipDeps;
  /** The placements of the current view, by their replicas, so that streams share them. */
  #view = new Map<string, Placement>();
  readonly #loads = new Map<Tenant, TenantLoad>();
  #period = 0;
  #hasAllStreams = false;
  #healthyIds = "";
  #nextCheckMs = Number.NEGATIVE_INFINITY;

  constructor(deps: OwnershipDeps) {
    this.#deps = deps;
    this.selfId = deps.selfId;
    deps.ring.watch(() => {
      this.#view = new Map();
      this.#nextCheckMs = Number.NEGATIVE_INFINITY;
    });
  }

  /** Call it before a batch of `locate` calls. */
  refresh(): void {
    const { ring, replicationFactor, clock } = this.#deps;
    const nowMs = clock.ticksMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + HEALTH_CHECK_MS;
    this.#period = Math.floor(clock.nowMs() / LOAD_PERIOD_MS);
    this.#hasAllStreams = ring.instances().length <= replicationFactor;
    const healthyIds = ring
      .healthy("write")
      .map(({ id }) => id)
      .join();
    if (healthyIds !== this.#healthyIds) this.#view = new Map();
    this.#healthyIds = healthyIds;
  }

  notePush({ tenant, streamCount }: { tenant: Tenant; streamCount: number }, bytes: number): void {
    this.refresh();
    const period = this.#period;
    const load = this.#getLoad(tenant);
    load.bytes = bytes + (load.period === period ? load.bytes : 0);
    load.period = period;
    const { maxBytes, maxStreams } = FAST_PATHS.smallTenants.thresholds;
    if (load.bytes >= maxBytes || streamCount >= maxStreams) load.largeThrough = period + 1;
  }

  locate(tenant: Tenant, stream: Stream): Placement {
    const load = this.#getLoad(tenant);
    const isSmall =
      this.#hasAllStreams && this.#period > load.largeThrough && FAST_PATHS.smallTenants.take();
    return this.#place(tenant, isSmall ? load.stream : stream);
  }

  #getLoad(tenant: Tenant): TenantLoad {
    return this.#loads.getOrInsertComputed(tenant, createLoad);
  }

  #place(tenant: Tenant, stream: Stream): Placement {
    const view = this.#view;
    if (stream.placement?.view === view) return stream.placement;
    const replicas = this.#findReplicas(getStreamToken(tenant, stream));
    stream.placement = view.getOrInsertComputed(replicas.map(({ id }) => id).join(), () => {
      const position = replicas.findIndex(({ id }) => id === this.selfId);
      const others = replicas.filter(({ id }) => id !== this.selfId);
      return { rank: position < 0 ? others.length : position, others, view };
    });
    return stream.placement;
  }

  /** Leaving members are no longer replicas, but know what they have stored. */
  listLeaving(): readonly RingIdentity[] {
    return this.#deps.ring.healthy("read").filter(({ state }) => state === "LEAVING");
  }

  /** Without a quorum, each replica does all the work itself. */
  #findReplicas(token: number): readonly RingIdentity[] {
    try {
      return this.#deps.ring.replicas(token, "write").instances;
    } catch (error) {
      if (error instanceof Unavailable) return [];
      throw error;
    }
  }
}

function createLoad(): TenantLoad {
  const stream = { labelText: "", token: undefined, placement: undefined };
  return { period: 0, bytes: 0, largeThrough: -1, stream };
}

export function getStreamToken(tenant: Tenant, stream: Stream): number {
  stream.token ??= streamToken(tenant, stream.labelText) | 0;
  return stream.token >>> 0;
}
