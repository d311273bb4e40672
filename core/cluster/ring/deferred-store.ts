/**
 * Lets a standalone process start while Consul or etcd is down. This store keeps each hash ring in
 * memory until that server responds. It then writes the local entries to the server, and uses the
 * server's ring from then on.
 */
import type { Clock } from "../../ports/clock.ts";
import type { RingMembers, RingStore } from "../../ports/ring.ts";
import { MemoryRingStore } from "./memory-store.ts";

const RETRY_MS = 1000;

export class DeferredRingStore implements RingStore {
  readonly #server: RingStore;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #local = new MemoryRingStore();
  readonly #activeStoreByKey = new Map<string, RingStore>();

  constructor(server: RingStore, clock: Clock, signal: AbortSignal) {
    this.#server = server;
    this.#clock = clock;
    this.#signal = signal;
  }

  read(key: string): RingMembers {
    return this.#selectStore(key).read(key);
  }

  update(key: string, change: Parameters<RingStore["update"]>[1]): Promise<void> {
    return this.#selectStore(key).update(key, change);
  }

  watch(key: string, changed: () => void): () => void {
    // The first use of a key starts the attempts to reach the server.
    this.#selectStore(key);
    return this.#local.watch(key, changed);
  }

  #selectStore(key: string): RingStore {
    if (!this.#activeStoreByKey.has(key)) {
      this.#activeStoreByKey.set(key, this.#local);
      void this.#switchToServerWhenReachable(key);
    }
    return this.#activeStoreByKey.get(key)!;
  }

  async #switchToServerWhenReachable(key: string): Promise<void> {
    do {
      await this.#clock.sleep(RETRY_MS, this.#signal);
      if (this.#signal.aborted) return;
    } while (!(await this.#publish(key)));
    this.#activeStoreByKey.set(key, this.#server);
    // Watchers stay on the local store, so the server's changes are copied there.
    const notify = () => void this.#local.update(key, () => this.#server.read(key));
    this.#server.watch(key, notify);
    notify();
  }

  /**
   * Writes the local entries to the server. Returns false if that failed, or if they changed
   * meanwhile.
   */
  async #publish(key: string): Promise<boolean> {
    const local = this.#local.read(key);
    return await this.#server
      .update(key, (members) => (local.size === 0 ? undefined : new Map([...members, ...local])))
      .then(
        () => local === this.#local.read(key),
        () => false,
      );
  }
}
