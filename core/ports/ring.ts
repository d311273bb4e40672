/**
 * A hash ring: the instances of a role, such as the ingesters, and the tokens that divide the work
 * among them. Processes with the same view of the ring find the same instances for a token.
 *
 *   const { instances, maxErrors } = ring.replicas(token, "write");
 */

/** Loki's key for each ring, relative to the prefix of the key-value store. */
export const RING_KEYS = {
  ingester: "ring",
  distributor: "distributor",
  "query-scheduler": "scheduler",
  "index-gateway": "index-gateway",
  compactor: "compactor",
  ruler: "rulers",
  "pattern-ingester": "pattern-ring",
  /** Loki has no such ring. */
  querier: "lokits-querier",
} as const;

export type RingName = keyof typeof RING_KEYS;

export type InstanceState = "ACTIVE" | "LEAVING" | "PENDING" | "JOINING";

export interface RingInstance {
  /** Unique in its ring. */
  readonly id: string;
  /** `host:port` of its gRPC server. */
  readonly address: string;
  /** The availability zone, or "" if zones are not used. */
  readonly zone: string;
  readonly state: InstanceState;
  /** Integers below 2^32, ascending. */
  readonly tokens: readonly number[];
  /** The time of the last heartbeat, in Unix seconds. */
  readonly heartbeatSeconds: number;
  /** Unix seconds; 0 if unknown. */
  readonly registeredSeconds: number;
  /** Whether the instance accepts no new work. Only Loki 3.x has this flag. */
  readonly isReadOnly?: boolean;
}

/** The operation determines in which states an instance counts as healthy. */
export type RingOperation =
  /** Only ACTIVE instances. */
  | "write"
  /** ACTIVE, PENDING and LEAVING instances. */
  | "read"
  /** All instances with a recent heartbeat. */
  | "reporting";

/** The healthy instances to call, and how many failures are tolerated. */
export interface ReplicationSet {
  readonly instances: readonly RingInstance[];
  /** The number of instances that may fail. */
  readonly maxErrors: number;
  /** With zone awareness, the number of whole zones that may fail instead; otherwise undefined. */
  readonly maxFailingZones?: number;
}

/** A live view of a ring. The values that it returns are immutable. */
export interface Ring {
  /**
   * Returns the replicas of a token. Throws Unavailable with Loki's message if too few are healthy
   * for a quorum: `at least 2 live replicas required, could only find 1 - unhealthy instances:
   * 10.0.0.1:9095`.
   */
  replicas(token: number, operation: RingOperation): ReplicationSet;
  /**
   * Returns the instances needed to cover all tokens. Throws Unavailable: `too many unhealthy
   * instances in the ring`.
   */
  allReplicas(operation: RingOperation): ReplicationSet;
  /** Returns the healthy instances, without a quorum check. */
  healthy(operation: RingOperation): readonly RingInstance[];
  /** Returns all instances, including unhealthy ones, sorted by id. */
  instances(): readonly RingInstance[];
  /**
   * Returns a tenant's shuffle shard of `size` instances. It is deterministic, and changes little
   * when an instance joins or leaves. It is the whole ring if `size` is 0 or at least the number of
   * instances.
   */
  shard(tenant: string, size: number): Ring;
  /**
   * Calls back when instances join, leave or change, but not on heartbeats. Returns an unsubscribe
   * function.
   */
  watch(changed: () => void): () => void;
}

/** The identity with which an instance registers. */
export type RingIdentity = Pick<RingInstance, "id" | "address" | "zone">;

/** The instances of a ring, by id. */
export type RingMembers = ReadonlyMap<string, RingInstance>;

/** Stores the members of rings, for example through memberlist or in the memory of one process. */
export interface RingStore {
  /** Returns the local view of a ring. It is the same object until something changes. */
  read(key: string): RingMembers;
  /**
   * Calls `change` with the latest members and stores its result; undefined changes nothing. It may
   * be called again after a conflict. A member missing from the result has left.
   */
  update(key: string, change: (members: RingMembers) => RingMembers | undefined): Promise<void>;
  /** Calls back after every change, including heartbeats. Returns an unsubscribe function. */
  watch(key: string, changed: () => void): () => void;
}
