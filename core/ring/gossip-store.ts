/** Rings that members tell each other by gossip (`store: memberlist`), as Loki's members do. */

import type { GossipCodec, KeyValueStore } from "../gossip/key-value-store.ts";
import type { Clock } from "../ports/clock.ts";
import type { RingMembers, RingStore } from "../ports/ring.ts";
import type { RingDesc, ToldInstance } from "./desc.ts";
import { Listeners } from "./listeners.ts";
import { mergeRings } from "./merge.ts";
import { membersOf, packRing, toldOf, unpackRing } from "./value.ts";

/** `leftTimeoutMs`: how long it is remembered that somebody has left. */
export function ringCodec(clock: Clock, leftTimeoutMs: number): GossipCodec<RingDesc> {
  return {
    id: "ringDesc",
    decode: unpackRing,
    encode: packRing,
    merge: (known = new Map(), incoming) => {
      const forgetSeconds = Math.floor((clock.nowMs() - leftTimeoutMs) / 1000);
      const { value, change } = mergeRings(known, incoming, forgetSeconds);
      return { value, change: change.size === 0 ? undefined : change };
    },
    listParts: (desc) => new Set(desc.keys()),
  };
}

export class GossipRingStore implements RingStore {
  readonly #store: KeyValueStore;
  readonly #codec: GossipCodec<RingDesc>;
  readonly #clock: Clock;
  readonly #listeners = new Listeners();
  readonly #seen = new Map<string, { readonly desc: RingDesc; readonly members: RingMembers }>();

  constructor(store: KeyValueStore, codec: GossipCodec<RingDesc>, clock: Clock) {
    this.#store = store;
    this.#codec = codec;
    this.#clock = clock;
    store.watch((key) => this.#listeners.tell(key));
  }

  read(key: string): RingMembers {
    const desc = this.#store.read(key, this.#codec) ?? NOBODY;
    const seen = this.#seen.get(key);
    if (seen?.desc === desc) return seen.members;
    const members = membersOf(desc);
    this.#seen.set(key, { desc, members });
    return members;
  }

  async update(key: string, change: (members: RingMembers) => RingMembers | undefined) {
    const before = this.read(key);
    const after = change(before);
    if (after === undefined) return;
    const told = new Map<string, ToldInstance>();
    for (const [id, instance] of after) {
      if (instance === before.get(id)) continue;
      // Who comes back is newer than the news that it left, whatever clock gave that its time.
      const last = this.#store.read(key, this.#codec)?.get(id);
      const leftSeconds = last?.state === "LEFT" ? last.heartbeatSeconds : -1;
      const heartbeatSeconds = Math.max(instance.heartbeatSeconds, leftSeconds + 1);
      told.set(id, toldOf({ ...instance, heartbeatSeconds }));
    }
    const nowSeconds = Math.floor(this.#clock.nowMs() / 1000);
    for (const [id, instance] of before) {
      if (after.has(id)) continue;
      const heartbeatSeconds = Math.max(nowSeconds, instance.heartbeatSeconds);
      told.set(id, { ...instance, state: "LEFT", tokens: [], heartbeatSeconds });
    }
    this.#store.put(key, this.#codec, told);
  }

  watch(key: string, changed: () => void): () => void {
    return this.#listeners.add(key, changed);
  }
}

const NOBODY: RingDesc = new Map();
