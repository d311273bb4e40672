/** The ring store for `store: inmemory`, used by a standalone process and by tests. */
import type { RingMembers, RingStore } from "../../ports/ring.ts";
import { Listeners } from "./listeners.ts";

const EMPTY_RING: RingMembers = new Map();

export class MemoryRingStore implements RingStore {
  readonly #rings = new Map<string, RingMembers>();
  readonly #listeners = new Listeners();

  read(key: string): RingMembers {
    return this.#rings.get(key) ?? EMPTY_RING;
  }

  async update(key: string, change: (members: RingMembers) => RingMembers | undefined) {
    const changed = change(this.read(key));
    if (changed === undefined) return;
    this.#rings.set(key, changed);
    this.#listeners.notify(key);
  }

  watch(key: string, changed: () => void): () => void {
    return this.#listeners.add(key, changed);
  }
}
