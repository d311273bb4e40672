/**
 * Keeps a restarted ingester from bypassing the quorum while its peers are down. A gossiped ring is
 * empty after a restart, so the ingester would assume that it is standalone. A marker file
 * therefore records that it has had peers. A new ingester that cannot reach its seeds waits too.
 */

import type { Config } from "../../config/config.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Ring } from "../../ports/ring.ts";
import type { Membership } from "../settings/ring-settings.ts";
import { readMembership } from "../settings/ring-settings.ts";

export interface PeerMarker {
  readonly path: string;
  exists(): boolean;
  /** Synchronous, so that the marker exists before the first replicated push is acknowledged. */
  write(): void;
}

/** What the attempts to join through `memberlist.join_members` have shown. */
export interface SeedStatus {
  /** The seeds name other processes, and none of those has been reached. */
  readonly isCutOff: boolean;
  /** A seed that has accepted the connection, but not this member. */
  readonly refusedBy: string | undefined;
  readonly attempts: number;
}

/** Members that are started together listen by this attempt, which comes after 3 to 6 seconds. */
const MIN_JOIN_ATTEMPTS = 3;

/**
 * Watches the ingester ring, writes the marker when a peer appears, and decides if a quorum is
 * needed.
 */
export class PeerHistory {
  readonly hadPeersAtStart: boolean;
  readonly #marker: PeerMarker;
  readonly #logger: Logger;
  readonly #membership: Membership;
  #hasLivePeer = () => false;
  #hadPeers: boolean;
  #isStandalone = false;
  #seeds: SeedStatus = { isCutOff: false, refusedBy: undefined, attempts: 0 };
  #lacksPeers = false;
  #check = () => {};

  constructor(config: Config, marker: PeerMarker, logger: Logger) {
    this.#marker = marker;
    this.#logger = logger;
    this.#hadPeers = marker.exists();
    this.hadPeersAtStart = this.#hadPeers;
    this.#membership = readMembership(config);
  }

  /** Whether this ingester has had peers, or must assume that it has some. */
  get hadPeers(): boolean {
    if (this.#membership !== "auto") return this.#membership === "cluster";
    return this.#hadPeers || this.#seeds.isCutOff;
  }

  noteSeeds(seeds: SeedStatus): void {
    this.#seeds = seeds;
    this.#check();
  }

  /**
   * A member whose seeds are merely down soon becomes ready, so that members can be started one after
   * another. One that they refuse will not get a quorum by waiting.
   */
  getNotReadyReason(): string | undefined {
    const { isCutOff, refusedBy, attempts } = this.#seeds;
    if (this.#membership !== "auto" || !this.#lacksPeers || !isCutOff) return undefined;
    if (refusedBy !== undefined)
      return `waiting for a quorum: ${refusedBy} refuses this member; compare memberlist.cluster_label, TLS and cluster_auth`;
    return attempts < MIN_JOIN_ATTEMPTS ? "trying to reach memberlist.join_members" : undefined;
  }

  /**
   * Whether this ingester may serve without a quorum. By default it must be the ring's only
   * member, and either have never had peers or have a replication factor of 1.
   */
  get isStandalone(): boolean {
    return this.#membership === "single" ? !this.#hasLivePeer() : this.#isStandalone;
  }

  /**
   * Keeps `hadPeers` and `isStandalone` up to date as the ring changes. `id` is this ingester's ID.
   */
  watch(ring: Ring, id: string, replicationFactor: number): void {
    this.#hasLivePeer = () => ring.healthy("reporting").some((instance) => instance.id !== id);
    let wasWaiting = false;
    this.#check = () => {
      const isAlone = ring.instances().every((instance) => instance.id === id);
      if (!isAlone && !this.#hadPeers) {
        this.#hadPeers = true;
        this.#marker.write();
      }
      this.#isStandalone = isAlone && (!this.hadPeers || replicationFactor <= 1);
      this.#lacksPeers = isAlone && !this.isStandalone;
      const isWaiting = this.#lacksPeers && (this.#hadPeers || this.#seeds.isCutOff);
      if (isWaiting && !wasWaiting) {
        const remedy =
          this.#membership === "cluster"
            ? "start the other members"
            : "to run it alone, set replication_factor to 1";
        this.#logger.log(
          "warn",
          this.#hadPeers
            ? `this member has had peers and sees none: pushes and queries fail until a quorum is back; ${remedy}`
            : `this member has reached none of memberlist.join_members: pushes and queries fail until there is a quorum; ${remedy}`,
          this.#hadPeers ? { marker: this.#marker.path } : {},
        );
      }
      wasWaiting = isWaiting;
    };
    ring.watch(this.#check);
    this.#check();
  }
}
