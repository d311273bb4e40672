/**
 * The ring store for `store: memberlist`, compatible with Loki's members. An update gossips only
 * the entries that changed, and a member that learns something new passes it on.
 *
 * A removed instance is gossiped as a tombstone (an entry in state LEFT), so that older messages
 * cannot bring it back.
 */

import { crc32 } from "node:zlib";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { message } from "../../lib/bytes/proto-message.ts";
import { bytes, string } from "../../lib/bytes/proto-scalars.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { RingMembers, RingStore } from "../../ports/ring.ts";
import type { Broadcast } from "../memberlist/broadcasts.ts";
import { encodeMessage } from "../memberlist/messages.ts";
import type { GossipApplication } from "../memberlist/state.ts";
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

/** Loki's name for the encoding of a ring. Values with other names are ignored. */
export const RING_CODEC = "ringDesc";
/**
 * The number of message hashes kept for deduplication. It is small, so that only one message in
 * millions is dropped by a hash collision. The next full state exchange repairs such a loss.
 */
const MAX_RECENT_HASHES = 128;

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

export interface GossipStoreDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long tombstones are kept. */
  readonly leftTimeoutMs: number;
  readonly broadcast: (broadcast: Broadcast) => void;
}

export class GossipRingStore implements RingStore, GossipApplication {
  readonly #deps: GossipStoreDeps;
  /** `members` is derived from `desc` on the first read. */
  readonly #rings = new Map<string, { readonly desc: RingDesc; members?: RingMembers }>();
  readonly #listeners = new Listeners();
  readonly #recentHashes = new Set<number>();

  constructor(deps: GossipStoreDeps) {
    this.#deps = deps;
  }

  /** Returns the rings in another member's `localState`, for a process that does not join. */
  static fromState(state: Uint8Array, clock: Clock): GossipRingStore {
    const store = new GossipRingStore({
      clock,
      logger: NOOP_LOGGER,
      leftTimeoutMs: Infinity,
      broadcast: () => {},
    });
    store.merge(state);
    return store;
  }

  keys(): readonly string[] {
    return [...this.#rings.keys()];
  }

  read(key: string): RingMembers {
    const ring = this.#rings.get(key);
    return ring === undefined ? NO_MEMBERS : (ring.members ??= toMembers(ring.desc));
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
      const last = this.#rings.get(key)?.desc.get(id);
      const leftSeconds = last?.state === "LEFT" ? last.heartbeatSeconds : -1;
      const heartbeatSeconds = Math.max(instance.heartbeatSeconds, leftSeconds + 1);
      delta.set(id, toInstanceDesc({ ...instance, heartbeatSeconds }));
    }
    const nowSeconds = Math.floor(this.#deps.clock.nowMs() / 1000);
    for (const [id, instance] of before) {
      if (after.has(id)) continue;
      const heartbeatSeconds = Math.max(nowSeconds, instance.heartbeatSeconds);
      delta.set(id, { ...instance, state: "LEFT", tokens: [], heartbeatSeconds });
    }
    // The next heartbeat repeats any other change. A member that misses a tombstone keeps calling
    // the removed instance until its next full state exchange.
    const isUrgent = [...delta.values()].some(({ state }) => state === "LEFT");
    this.applyChange(key, delta, { isUrgent });
  }

  watch(key: string, changed: () => void): () => void {
    return this.#listeners.add(key, changed);
  }

  /** Each change arrives from several members, so recent duplicates are skipped. */
  handleMessage(payload: Uint8Array): void {
    const hash = crc32(payload);
    if (this.#recentHashes.has(hash)) return;
    if (this.#recentHashes.size >= MAX_RECENT_HASHES) this.#recentHashes.clear();
    this.#recentHashes.add(hash);
    this.#mergePair(payload);
  }

  /** Encodes all rings as key-value pairs, each preceded by its size as a u32. */
  localState(): Uint8Array {
    const out = new ByteWriter();
    for (const [key, { desc }] of this.#rings) {
      const pair = encodePair(key, desc);
      out.u32(pair.length);
      out.raw(pair);
    }
    return out.take();
  }

  /** Merges the result of another member's `localState`. */
  merge(state: Uint8Array): void {
    const cursor = new ByteCursor(state);
    while (cursor.remaining > 0) this.#mergePair(cursor.take(cursor.u32()));
  }

  #mergePair(received: Uint8Array): void {
    try {
      const { key, value, codec } = KEY_VALUE_PAIR.decode(received);
      if (codec === RING_CODEC && key !== "")
        this.applyChange(key, decodeRing(value), { received });
    } catch (err) {
      this.#deps.logger.log("warn", "failed to decode a memberlist value", { err });
    }
  }

  /**
   * Merges entries into a ring, then broadcasts those that were new and notifies the watchers.
   * `received` is the encoded pair, if it came from another member.
   */
  protected applyChange(
    key: string,
    incoming: RingDesc,
    { received, isUrgent = false }: { received?: Uint8Array; isUrgent?: boolean },
  ): void {
    const { clock, leftTimeoutMs, broadcast } = this.#deps;
    const before: RingDesc = this.#rings.get(key)?.desc ?? new Map();
    const tombstoneCutoffSeconds = Math.floor((clock.nowMs() - leftTimeoutMs) / 1000);
    const { value: desc, change } = mergeRings(before, incoming, tombstoneCutoffSeconds);
    if (change.size === 0) return;
    this.#rings.set(key, { desc });

    // Fast path: a message that is entirely new is rebroadcast unchanged.
    const pair = received && change.size === incoming.size ? received : encodePair(key, change);
    const delays = Array.from(change, ([id, after]) => chooseDelayMs(before.get(id), after));
    const entryIds = new Set(change.keys());
    broadcast({
      subject: key,
      entryIds,
      bytes: encodeMessage({ kind: "user", payload: pair }),
      isUrgent,
      delayMs: Math.min(...delays),
    });
    this.#listeners.notify(key);
  }
}

const NO_MEMBERS: RingMembers = new Map();

export const KEY_VALUE_PAIR = message({ key: [1, string], value: [2, bytes], codec: [3, string] });

function encodePair(key: string, desc: RingDesc): Uint8Array {
  return KEY_VALUE_PAIR.encode({ key, value: encodeRing(desc), codec: RING_CODEC });
}
