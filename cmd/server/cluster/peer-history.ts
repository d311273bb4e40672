/**
 * Keeps a restarted ingester from bypassing the quorum while its peers are down. A gossiped ring is
 * empty after a restart, so the ingester would assume that it is standalone. A marker file
 * therefore records that it has had peers.
 */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { syncFolder } from "../../../adapters/disk/files.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Ring } from "../../../core/ports/ring.ts";

const MARKER_NAME = "had-peers";

function getMarkerFolder(config: Config): string {
  const walDir = config.text("ingester.wal.dir");
  if (config.bool("ingester.wal.enabled")) return walDir;
  return config.text("common.path_prefix") || walDir;
}

/** Whether an ingester has run on this machine with this configuration, and has never had a peer. */
export function hasOnlyRunAlone(config: Config): boolean {
  const folder = getMarkerFolder(config);
  return existsSync(folder) && !existsSync(join(folder, MARKER_NAME));
}

/**
 * Watches the ingester ring, writes the marker when a peer appears, and decides if a quorum is
 * needed.
 */
export class PeerHistory {
  readonly #folder: string;
  readonly #markerPath: string;
  readonly #logger: Logger;
  readonly #firstPeer = Promise.withResolvers<void>();
  #hadPeers: boolean;
  #isStandalone = false;

  constructor(config: Config, logger: Logger) {
    const folder = getMarkerFolder(config);
    this.#folder = folder;
    this.#markerPath = join(folder, MARKER_NAME);
    this.#logger = logger;
    this.#hadPeers = existsSync(this.#markerPath);
  }

  get hadPeers(): boolean {
    return this.#hadPeers;
  }

  /**
   * Whether this ingester may serve without a quorum. That requires it to be the ring's only
   * member, and either to have never had peers or to have a replication factor of 1.
   */
  get isStandalone(): boolean {
    return this.#isStandalone;
  }

  /** Resolves when an ingester that has never had a peer sees one. */
  get firstPeer(): Promise<void> {
    return this.#firstPeer.promise;
  }

  /**
   * Keeps `hadPeers` and `isStandalone` up to date as the ring changes. `id` is this ingester's ID.
   */
  watch(ring: Ring, id: string, replicationFactor: number): void {
    let wasAlone = false;
    const check = () => {
      const isAlone = ring.instances().every((instance) => instance.id === id);
      if (!isAlone && !this.#hadPeers) this.#writeMarker();
      this.#isStandalone = isAlone && (!this.#hadPeers || replicationFactor <= 1);
      if (isAlone && !wasAlone && !this.#isStandalone) {
        this.#logger.log(
          "warn",
          "this member has had peers and sees none: pushes and queries fail until a quorum is back; to run it alone, set replication_factor to 1",
          { marker: this.#markerPath },
        );
      }
      wasAlone = isAlone;
    };
    ring.watch(check);
    check();
  }

  /**
   * Writes the marker file. This is synchronous so that the marker exists before the first
   * replicated push is acknowledged.
   */
  #writeMarker(): void {
    this.#hadPeers = true;
    this.#firstPeer.resolve();
    const logFailure = (err: unknown) =>
      this.#logger.log(
        "error",
        "cannot record that this member has peers: after a restart it may serve without a quorum",
        { err },
      );
    try {
      mkdirSync(this.#folder, { recursive: true });
      const file = openSync(this.#markerPath, "w");
      fsyncSync(file);
      closeSync(file);
      syncFolder(this.#folder).catch(logFailure);
    } catch (error) {
      logFailure(error);
    }
  }
}
