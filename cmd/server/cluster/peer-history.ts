/**
 * Remembers on disk that this ingester has had peers. A gossiped ring starts empty, so without the marker a member that
 * restarts alone would take itself for a single process and bypass the quorum.
 */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { syncFolder } from "../../../adapters/disk/files.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Ring } from "../../../core/ports/ring.ts";

export class PeerHistory {
  readonly #folder: string;
  readonly #marker: string;
  readonly #logger: Logger;
  readonly #firstPeer = Promise.withResolvers<void>();
  #hadPeers: boolean;
  #isStandalone = false;

  constructor(folder: string, logger: Logger) {
    this.#folder = folder;
    this.#marker = join(folder, "had-peers");
    this.#logger = logger;
    this.#hadPeers = existsSync(this.#marker);
  }

  get hadPeers(): boolean {
    return this.#hadPeers;
  }

  /** Whether this ingester serves by itself: it is alone, and either always was or keeps only one replica. */
  get isStandalone(): boolean {
    return this.#isStandalone;
  }

  /** Resolves when an ingester that has never had a peer sees one. */
  get firstPeer(): Promise<void> {
    return this.#firstPeer.promise;
  }

  watch(ring: Ring, id: string, replicationFactor: number): void {
    let wasAlone = false;
    const check = () => {
      const isAlone = ring.instances().every((instance) => instance.id === id);
      if (!isAlone && !this.#hadPeers) this.#remember();
      this.#isStandalone = isAlone && (!this.#hadPeers || replicationFactor <= 1);
      if (isAlone && !wasAlone && !this.#isStandalone) {
        this.#logger.log(
          "warn",
          "this member has had peers and sees none: pushes and queries fail until a quorum is back; to run it alone, set replication_factor to 1",
          { marker: this.#marker },
        );
      }
      wasAlone = isAlone;
    };
    ring.watch(check);
    check();
  }

  /** Synchronous, so that the marker exists before the first replicated push is acknowledged. */
  #remember(): void {
    this.#hadPeers = true;
    this.#firstPeer.resolve();
    const failed = (err: unknown) =>
      this.#logger.log(
        "error",
        "cannot record that this member has peers: after a restart it may serve without a quorum",
        { err },
      );
    try {
      mkdirSync(this.#folder, { recursive: true });
      const file = openSync(this.#marker, "w");
      fsyncSync(file);
      closeSync(file);
      syncFolder(this.#folder).catch(failed);
    } catch (error) {
      failed(error);
    }
  }
}
