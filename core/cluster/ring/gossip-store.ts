/**
 * The ring store for `store: memberlist`, compatible with Loki's members. An update gossips only
 * the entries that changed. A removed instance is gossiped as a tombstone (an entry in state LEFT),
 * so that older messages cannot bring it back.
 */

import type { Clock } from "../../ports/clock.ts";
import type { RingMembers, RingStore } from "../../ports/ring.ts";
import type { GossipCodec, KeyValueStore } from "../memberlist/key-value-store.ts";
import { decodeRing, encodeRing, toInstanceDesc, toMembers } from "./codec.ts";
import type { InstanceDesc, RingDesc } from "./desc.ts";
import { Listeners } from "./listeners.ts";
import { mergeRings } from "./merge.ts";

/** A merge keeps the array of unchanged tokens. */
const STATUS_FIELDS = ["state", "address", "zone", "tokens", "isReadOnly"] as const;
const DELAY_FRACTION = 0.4;
const MAX_DELAY_MS = 2000;
/** After a longer silence, a heartbeat is news. */
const MAX_ROUTINE_PERIOD_MS = 30_000;

/**
 * Creates the codec that encodes and merges gossiped rings. Tombstones are kept for
 * `leftTimeoutMs`.
 */
export function ringCodec(clock: Clock, leftTimeoutMs: number): GossipCodec<RingDesc> {
  return {
    id: "ringDesc",
    decode: decodeRing,
    encode: encodeRing,
    merge: (current = new Map(), incoming) => {
      const tombstoneCutoffSeconds = Math.floor((clock.nowMs() - leftTimeoutMs) / 1000);
      const { value, change } = mergeRings(current, incoming, tombstoneCutoffSeconds);
      return { value, change: change.size === 0 ? undefined : change };
    },
    listEntryIds: (desc) => new Set(desc.keys()),
    chooseDelayMs: (before, change) =>
      Math.min(...Array.from(change, ([id, after]) => chooseDelayMs(before.get(id), after))),
  };
}

/**
 * Loki's transport opens a connection for each packet, which is most of an idle member's CPU time.
 * A mere heartbeat therefore waits for others, for a fraction of its period.
 */
function chooseDelayMs(before: InstanceDesc | undefined, after: InstanceDesc): number {
  if (before === undefined || !STATUS_FIELDS.every((name) => before[name] === after[name]))
    return 0;
  const periodMs = 1000 * (after.heartbeatSeconds - before.heartbeatSeconds);
  return periodMs > MAX_ROUTINE_PERIOD_MS ? 0 : Math.min(MAX_DELAY_MS, DELAY_FRACTION * periodMs);
}

export class GossipRingStore implements RingStore {
  readonly #store: KeyValueStore;
  readonly #codec: GossipCodec<RingDesc>;
  readonly #clock: Clock;
  readonly #listeners = new Listeners();
  readonly #cache = new Map<string, { readonly desc: RingDesc; readonly members: RingMembers }>();

  constructor(store: KeyValueStore, codec: GossipCodec<RingDesc>, clock: Clock) {
    this.#store = store;
    this.#codec = codec;
    this.#clock = clock;
    store.watch((key) => this.#listeners.notify(key));
  }

  read(key: string): RingMembers {
    const desc = this.#store.read(key, this.#codec) ?? EMPTY_RING;
    const cached = this.#cache.get(key);
    if (cached?.desc === desc) return cached.members;
    const members = toMembers(desc);
    this.#cache.set(key, { desc, members });
    return members;
  }

  async update(key: string, change: (members: RingMembers) => RingMembers | undefined) {
    const before = this.read(key);
    const after = change(before);
    if (after === undefined) return;
    const delta = new Map<string, InstanceDesc>();
    for (const [id, instance] of after) {
      if (instance === before.get(id)) continue;
      // A rejoining instance needs a heartbeat newer than its tombstone, even if the tombstone was
      // written by a member whose clock is ahead.
      const last = this.#store.read(key, this.#codec)?.get(id);
      const leftSeconds = last?.state === "LEFT" ? last.heartbeatSeconds : -1;
      const heartbeatSeconds = Math.max(instance.heartbeatSeconds, leftSeconds + 1);
      delta.set(id, toInstanceDesc({ ...instance, heartbeatSeconds }));
    }
    const nowSeconds = Math.floor(this.#clock.nowMs() / 1000);
    for (const [id, instance] of before) {
      if (after.has(id)) continue;
      const heartbeatSeconds = Math.max(nowSeconds, instance.heartbeatSeconds);
      delta.set(id, { ...instance, state: "LEFT", tokens: [], heartbeatSeconds });
    }
    // The next heartbeat repeats any other change. A member that misses a tombstone keeps calling
    // the removed instance until its next full state exchange.
    const isUrgent = [...delta.values()].some(({ state }) => state === "LEFT");
    this.#store.put(key, this.#codec, delta, { isUrgent });
  }

  watch(key: string, changed: () => void): () => void {
    return this.#listeners.add(key, changed);
  }
}

const EMPTY_RING: RingDesc = new Map();
