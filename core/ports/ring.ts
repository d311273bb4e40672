/**
 * A ring: the instances of a role, such as the ingesters, and the tokens by which they share the work. Everybody who
 * sees the same ring finds the same instances for a token.
 *
 *   const { instances, errorsMax } = ring.replicas(tokenOf(tenant, labelText), "write");
 */

/** Each ring by the key under which Loki keeps it, below the prefix of its store. */
export const RING_KEYS = {
  ingester: "ring",
  distributor: "distributor",
  "query-scheduler": "scheduler",
  "index-gateway": "index-gateway",
  compactor: "compactor",
  ruler: "rulers",
  "pattern-ingester": "pattern-ring",
} as const;

export type RingName = keyof typeof RING_KEYS;

export type InstanceState = "ACTIVE" | "LEAVING" | "PENDING" | "JOINING";

export interface RingInstance {
  /** Unique in its ring. */
  readonly id: string;
  /** `host:port` of its gRPC server. */
  readonly address: string;
  /** "" where there are no zones. */
  readonly zone: string;
  readonly state: InstanceState;
  /** Whole numbers below 2^32, ascending. */
  readonly tokens: readonly number[];
  /** Unix seconds of the last sign of life. */
  readonly heartbeatSeconds: number;
  /** Unix seconds; 0 when nobody knows. */
  readonly registeredSeconds: number;
  /** Takes no new work for as long as it is set; Loki 3.x only. */
  readonly isReadOnly?: boolean;
}

/** What an instance is wanted for decides in which states it counts as healthy. */
export type RingOperation =
  /** Only ACTIVE ones. */
  | "write"
  /** ACTIVE, PENDING and LEAVING ones. */
  | "read"
  /** All that give signs of life. */
  | "reporting";

/** Healthy instances that are to be asked, all of them, and how many answers may be missing. */
export interface ReplicationSet {
  readonly instances: readonly RingInstance[];
  /** So many instances may fail. */
  readonly errorsMax: number;
  /** With zone awareness so many zones may fail instead, each with all its instances; undefined without it. */
  readonly zonesFailingMax?: number;
}

/** A view of a ring as it is now. What it gives is never changed afterwards. */
export interface Ring {
  /**
   * Who has what belongs to a token. Throws Unavailable in Loki's words when too few are healthy for a quorum:
   * `at least 2 live replicas required, could only find 1 - unhealthy instances: 10.0.0.1:9095`.
   */
  replicas(token: number, operation: RingOperation): ReplicationSet;
  /** Who has to be asked for everything there is. Throws Unavailable: `too many unhealthy instances in the ring`. */
  everybody(operation: RingOperation): ReplicationSet;
  /** Those that are healthy, however few. */
  healthy(operation: RingOperation): readonly RingInstance[];
  /** All that are in the ring, dead ones too, by id. */
  instances(): readonly RingInstance[];
  /**
   * The part of the ring that works for a tenant: `size` instances, the same for everybody, and nearly the same after
   * one comes or goes. The whole ring when size is 0 or not below their number.
   */
  shard(tenant: string, size: number): Ring;
  /** Calls back when instances come, go or change; a heartbeat alone is no change. Gives what ends it. */
  watch(changed: () => void): () => void;
}

/** Who registers in a ring, as the others will see it. */
export type RingSelf = Pick<RingInstance, "id" | "address" | "zone">;

/** The place of this process in a ring. It gives signs of life until it has left. */
export interface RingPlace {
  /** As the ring has it now; undefined when it is not in there. */
  readonly instance: RingInstance | undefined;
  /** Resolves when the change is on its way to the others. */
  changeState(state: InstanceState): Promise<void>;
  /** Takes the instance out of the ring. */
  leave(): Promise<void>;
}

/** What is in a ring, by id. */
export type RingMembers = ReadonlyMap<string, RingInstance>;

/** Where the members of rings are written down: gossip, or the memory of one process. */
export interface RingStore {
  /** What is known of a ring here and now, by its key; the same object until something changes. */
  read(key: string): RingMembers;
  /**
   * Gives `change` the newest members and keeps what it returns; undefined leaves all as it is. It may be called
   * again when somebody else was faster. A member that is missing in the result has left.
   */
  update(key: string, change: (members: RingMembers) => RingMembers | undefined): Promise<void>;
  /** Calls back after every change, heartbeats too. Gives what ends it. */
  watch(key: string, changed: () => void): () => void;
}
