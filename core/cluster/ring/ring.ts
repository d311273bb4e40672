/**
 * The consistent hash ring, which assigns data to instances. Each instance owns tokens, which are
 * positions on a circle of 32-bit numbers. The replicas of a hash are the first `replicationFactor`
 * distinct instances clockwise from it. A lookup returns the healthy replicas and how many of them
 * may fail without losing the quorum; it throws Unavailable if too few are healthy. Membership is
 * read from a `RingStore`.
 */
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  ReplicationSet,
  Ring,
  RingInstance,
  RingMembers,
  RingOperation,
  RingStore,
} from "../../ports/ring.ts";
import { extendsLookup, type HealthCheck, isHealthy } from "./health.ts";
import { selectShard } from "./shuffle-shard.ts";
import { TokenTable } from "./token-table.ts";

export interface RingSettings {
  readonly replicationFactor: number;
  /** 0 disables the timeout. */
  readonly heartbeatTimeoutMs: number;
  readonly zoneAware: boolean;
  /** Replicas in these zones are never looked up. */
  readonly excludedZones: readonly string[];
  /**
   * How many replicas must be healthy. `one` suits components in which every replica has all the
   * data.
   */
  readonly quorum: "majority" | "one";
}

export const DEFAULT_RING: RingSettings = {
  replicationFactor: 3,
  heartbeatTimeoutMs: 60_000,
  zoneAware: false,
  excludedZones: [],
  quorum: "majority",
};

export interface RingDeps {
  readonly store: RingStore;
  /** The ring's key in the store, including the prefix: `collectors/ring`. */
  readonly key: string;
  readonly clock: Clock;
  readonly settings: RingSettings;
  /** Whether this process has ever seen other members, which the store may have forgotten. */
  readonly history?: { readonly hadPeers: boolean } | undefined;
}

type InstanceFilter = (instances: readonly RingInstance[]) => readonly RingInstance[];

export class StoredRing implements Ring {
  readonly #deps: RingDeps;
  /** Selects the instances of this subring. */
  readonly #filter: InstanceFilter;
  #cachedMembers: RingMembers | undefined;
  #table = new TokenTable([]);

  constructor(deps: RingDeps, filter: InstanceFilter = (all) => all) {
    this.#deps = deps;
    this.#filter = filter;
  }

  replicas(token: number, operation: RingOperation): ReplicationSet {
    const table = this.#currentTable();
    if (table.instances.length === 0) throw new Unavailable("empty ring");
    const found = this.#findReplicas(table, token, operation);
    const { replicationFactor, quorum, zoneAware } = this.#deps.settings;
    const healthy = this.#filterHealthy(found, operation);
    const needed =
      quorum === "one" ? 1 : Math.floor(Math.max(replicationFactor, found.length) / 2) + 1;
    if (healthy.length < needed) {
      const dead = found.filter((instance) => !healthy.includes(instance));
      throw new Unavailable(formatQuorumError(needed, healthy.length, dead, zoneAware));
    }
    return { instances: healthy, maxErrors: healthy.length - needed };
  }

  /** Returns the instances to call for an operation that must cover all data, such as a query. */
  allReplicas(operation: RingOperation): ReplicationSet {
    const { instances } = this.#currentTable();
    if (instances.length === 0) throw new Unavailable("empty ring");
    const { replicationFactor, zoneAware } = this.#deps.settings;
    const healthy = this.#filterHealthy(instances, operation);
    // A process that once had peers but now sees only one member may be partitioned. Fail here,
    // because the zone logic below would treat that member as the whole cluster.
    if (instances.length === 1 && replicationFactor > 1 && this.#deps.history?.hadPeers) {
      const majority = Math.floor(replicationFactor / 2) + 1;
      throw new Unavailable(formatQuorumError(majority, healthy.length, [], zoneAware));
    }
    if (zoneAware) return selectHealthyZones(instances, healthy, replicationFactor);
    // Every token must keep a majority of its replicas, whichever instances fail.
    const needed =
      Math.max(instances.length, replicationFactor) - Math.floor(replicationFactor / 2);
    if (healthy.length < needed) throw new Unavailable(TOO_MANY_UNHEALTHY);
    return { instances: healthy, maxErrors: healthy.length - needed };
  }

  healthy(operation: RingOperation): readonly RingInstance[] {
    return this.#filterHealthy(this.#currentTable().instances, operation);
  }

  instances(): readonly RingInstance[] {
    return this.#currentTable().instances;
  }

  /**
   * Returns the subring of about `size` instances that serves a tenant. A size of 0 means the whole
   * ring.
   */
  shard(tenant: string, size: number): Ring {
    if (size <= 0) return this;
    const { zoneAware } = this.#deps.settings;
    const shard = { tenant, size, zoneAware };
    return new StoredRing(this.#deps, (all) => selectShard(this.#filter(all), shard));
  }

  withoutLeaving(): Ring {
    return new StoredRing(this.#deps, (all) =>
      this.#filter(all).filter(({ state }) => state !== "LEAVING"),
    );
  }

  watch(changed: () => void): () => void {
    const { store, key } = this.#deps;
    let before = store.read(key);
    return store.watch(key, () => {
      const now = store.read(key);
      const isSame = sameTopology(before, now);
      before = now;
      if (!isSame) changed();
    });
  }

  /** Rebuilds the token table only if the ring has changed. */
  #currentTable(): TokenTable {
    const { store, key, settings } = this.#deps;
    const members = store.read(key);
    if (members === this.#cachedMembers) return this.#table;
    const instances = [...members.values()]
      .filter(({ zone }) => !settings.excludedZones.includes(zone))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
    this.#table = new TokenTable(this.#filter(instances), this.#table);
    this.#cachedMembers = members;
    return this.#table;
  }

  #filterHealthy(instances: readonly RingInstance[], operation: RingOperation): RingInstance[] {
    const { clock, settings } = this.#deps;
    const { heartbeatTimeoutMs } = settings;
    const check: HealthCheck = { operation, nowMs: clock.nowMs(), heartbeatTimeoutMs };
    return instances.filter((instance) => isHealthy(instance, check));
  }

  /** Returns a token's replicas regardless of health, one per zone if the ring is zone-aware. */
  #findReplicas(
    table: TokenTable,
    token: number,
    operation: RingOperation,
  ): readonly RingInstance[] {
    const { replicationFactor, zoneAware } = this.#deps.settings;
    const { instances, zoneCount } = table;
    const found = new Set<RingInstance>();
    const zones = new Set<string>();
    let targetCount = replicationFactor;
    for (const owner of table.ownersClockwiseFrom(token)) {
      if (found.size >= Math.min(instances.length, targetCount) || zones.size >= zoneCount) break;
      const instance = instances[owner]!;
      if (found.has(instance) || zones.has(instance.zone)) continue;
      found.add(instance);
      if (extendsLookup(instance.state, operation)) targetCount++;
      else if (zoneAware && instance.zone !== "") zones.add(instance.zone);
    }
    return [...found];
  }
}

const TOO_MANY_UNHEALTHY = "too many unhealthy instances in the ring";

function formatQuorumError(
  needed: number,
  found: number,
  dead: readonly RingInstance[],
  zoneAware: boolean,
): string {
  const zoneText = zoneAware ? " across different availability zones" : "";
  const names = dead.map(({ address }) => address).join(",");
  const unhealthyText = names === "" ? "" : ` - unhealthy instances: ${names}`;
  return `at least ${needed} live replicas required${zoneText}, could only find ${found}${unhealthyText}`;
}

/** A zone with a dead instance may be missing data, so the whole zone is excluded. */
function selectHealthyZones(
  instances: readonly RingInstance[],
  healthy: readonly RingInstance[],
  replicationFactor: number,
): ReplicationSet {
  const alive = new Set(healthy);
  const zones = new Set(instances.map(({ zone }) => zone));
  const failing = new Set(
    instances.filter((instance) => !alive.has(instance)).map(({ zone }) => zone),
  );
  const maxFailingZones = Math.floor(Math.min(zones.size, replicationFactor) / 2);
  if (failing.size > maxFailingZones) throw new Unavailable(TOO_MANY_UNHEALTHY);
  return {
    instances: healthy.filter(({ zone }) => !failing.has(zone)),
    maxErrors: 0,
    maxFailingZones: maxFailingZones - failing.size,
  };
}

function sameTopology(a: RingMembers, b: RingMembers): boolean {
  if (a.size !== b.size) return false;
  for (const [id, now] of b) {
    const before = a.get(id);
    if (before === undefined || !sameInstance(before, now)) return false;
  }
  return true;
}

function sameInstance(a: RingInstance, b: RingInstance): boolean {
  if (a.address !== b.address || a.zone !== b.zone || a.state !== b.state) return false;
  if ((a.isReadOnly ?? false) !== (b.isReadOnly ?? false)) return false;
  if (a.tokens === b.tokens) return true;
  return (
    a.tokens.length === b.tokens.length &&
    a.tokens.every((token, index) => token === b.tokens[index])
  );
}
