/**
 * Keeps a restarted ingester from bypassing the quorum while its peers are down. A gossiped ring is
 * empty after a restart, so the ingester would assume that it is standalone. A marker file
 * therefore records that it has had peers.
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

  constructor(config: Config, marker: PeerMarker, logger: Logger) {
    this.#marker = marker;
    this.#logger = logger;
    this.#hadPeers = marker.exists();
    this.hadPeersAtStart = this.#hadPeers;
    this.#membership = readMembership(config);
  }

  get hadPeers(): boolean {
    return this.#membership === "auto" ? this.#hadPeers : this.#membership === "cluster";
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
    let wasAlone = false;
    const check = () => {
      const isAlone = ring.instances().every((instance) => instance.id === id);
      if (!isAlone && !this.#hadPeers) {
        this.#hadPeers = true;
        this.#marker.write();
      }
      this.#isStandalone = isAlone && (!this.hadPeers || replicationFactor <= 1);
      if (isAlone && !wasAlone && this.#hadPeers && !this.isStandalone) {
        this.#logger.log(
          "warn",
          "this member has had peers and sees none: pushes and queries fail until a quorum is back; to run it alone, set replication_factor to 1",
          { marker: this.#marker.path },
        );
      }
      wasAlone = isAlone;
    };
    ring.watch(check);
    check();
  }
}
