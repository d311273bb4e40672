/**
 * A replicated key-value store on top of gossip. Each change is broadcast as a delta, and a member
 * that learns something new rebroadcasts it. There is no coordination: each value's codec merges
 * concurrent changes.
 */

import { crc32 } from "node:zlib";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ProtoReader, ProtoWriter } from "../../lib/bytes/proto.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Bug } from "../../model/errors.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Broadcast } from "./broadcasts.ts";
import { MESSAGE_TYPE } from "./messages.ts";
import type { GossipApplication } from "./state.ts";

/** Encodes and merges one type of value. */
export interface GossipCodec<T> {
  /** Loki's name for the codec, such as `ringDesc`. */
  readonly id: string;
  decode(bytes: Uint8Array): T;
  encode(value: T): Uint8Array;
  /**
   * Returns the merged value and the delta, which is undefined if nothing changed. The result must
   * not depend on the order of changes.
   */
  merge(current: T | undefined, incoming: T): { readonly value: T; readonly change: T | undefined };
  /**
   * Lists the entries in a value, such as a ring's instance IDs. A new delta replaces a queued
   * delta if it includes all of the queued delta's entries.
   */
  listEntryIds(value: T): ReadonlySet<string>;
  /** Returns the `delayMs` of the change's broadcast. */
  chooseDelayMs?(before: T, change: T): number;
}

interface Entry<T = unknown> {
  readonly codec: GossipCodec<T>;
  readonly value: T;
}

/**
 * The number of message hashes kept for deduplication. It is small, so that only one message in
 * millions is dropped by a hash collision. The next full state exchange repairs such a loss.
 */
const MAX_RECENT_HASHES = 128;

export class KeyValueStore implements GossipApplication {
  readonly #codecs: ReadonlyMap<string, GossipCodec<unknown>>;
  readonly #entries = new Map<string, Entry>();
  readonly #watchers = new Set<(key: string) => void>();
  readonly #logger: Logger;
  readonly #recentHashes = new Set<number>();
  #broadcast: (broadcast: Broadcast) => void = () => {};

  // biome-ignore lint/suspicious/noExplicitAny: each codec has a type of its own, and only meets its own values.
  constructor(codecs: readonly GossipCodec<any>[], logger: Logger) {
    this.#codecs = new Map(codecs.map((codec) => [codec.id, codec]));
    this.#logger = logger;
  }

  /** Sets the function that broadcasts changes. */
  setBroadcaster(broadcast: (broadcast: Broadcast) => void): void {
    this.#broadcast = broadcast;
  }

  keys(): readonly string[] {
    return [...this.#entries.keys()];
  }

  /** Returns the codec ID for the status page, or undefined for an unknown key. */
  getCodecId(key: string): string | undefined {
    return this.#entries.get(key)?.codec.id;
  }

  read<T>(key: string, codec: GossipCodec<T>): T | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (entry.codec.id !== codec.id)
      throw new Bug(`${key} holds ${entry.codec.id}, not ${codec.id}`);
    return entry.value as T;
  }

  /** Merges and broadcasts a local change. Returns whether the value changed. */
  put<T>(key: string, codec: GossipCodec<T>, change: T, { isUrgent = false } = {}): boolean {
    return this.#merge(key, codec as GossipCodec<unknown>, change, { isUrgent });
  }

  /** Calls back with the key of each changed value. Returns an unsubscribe function. */
  watch(changed: (key: string) => void): () => void {
    this.#watchers.add(changed);
    return () => this.#watchers.delete(changed);
  }

  /**
   * Merges a broadcast change. Each change arrives from several members, so recent duplicates are
   * skipped.
   */
  handleMessage(payload: Uint8Array): void {
    const hash = crc32(payload);
    if (this.#recentHashes.has(hash)) return;
    if (this.#recentHashes.size >= MAX_RECENT_HASHES) this.#recentHashes.clear();
    this.#recentHashes.add(hash);
    this.#mergePair(payload);
  }

  /** Encodes the whole store as key-value pairs, each preceded by its size as a u32. */
  localState(): Uint8Array {
    const out = new ByteWriter();
    for (const [key, { codec, value }] of this.#entries) {
      const pair = encodePair(key, codec.id, codec.encode(value));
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

  /** Decodes and merges one received key-value pair. Values with an unknown codec are ignored. */
  #mergePair(bytes: Uint8Array): void {
    try {
      const { key, value, codec: id } = decodePair(bytes);
      const codec = this.#codecs.get(id);
      if (codec === undefined || key === "") return;
      this.#merge(key, codec, codec.decode(value), { received: bytes });
    } catch (err) {
      this.#logger.log("warn", "failed to decode a memberlist value", { err });
    }
  }

  /**
   * Merges a value, then broadcasts the delta and notifies the watchers. `received` is the encoded
   * pair, if it came from another member. Returns whether the value changed.
   */
  #merge(
    key: string,
    codec: GossipCodec<unknown>,
    incoming: unknown,
    { received, isUrgent = false }: { received?: Uint8Array; isUrgent?: boolean },
  ): boolean {
    const current = this.#entries.get(key);
    if (current !== undefined && current.codec !== codec) return false;
    const { value, change } = codec.merge(current?.value, incoming);
    if (change === undefined) return false;
    this.#entries.set(key, { codec, value });
    const entryIds = codec.listEntryIds(change);
    // Fast path: a message that is entirely new is rebroadcast unchanged.
    const isAllNew = received !== undefined && entryIds.size === codec.listEntryIds(incoming).size;
    const pair = isAllNew ? received : encodePair(key, codec.id, codec.encode(change));
    const bytes = new Uint8Array(1 + pair.length);
    bytes[0] = MESSAGE_TYPE.user;
    bytes.set(pair, 1);
    const delayMs = (current && codec.chooseDelayMs?.(current.value, change)) ?? 0;
    this.#broadcast({ subject: key, entryIds, bytes, isUrgent, delayMs });
    for (const changed of [...this.#watchers]) changed(key);
    return true;
  }
}

export interface KeyValuePair {
  readonly key: string;
  /** The value as encoded by its codec. */
  readonly value: Uint8Array;
  readonly codec: string;
}

export function encodePair(key: string, codec: string, value: Uint8Array): Uint8Array {
  return new ProtoWriter().string(1, key).bytes(2, value).string(3, codec).take();
}

export function decodePair(bytes: Uint8Array): KeyValuePair {
  let key = "";
  let codec = "";
  let value = new Uint8Array() as Uint8Array;
  const field = new ProtoReader(bytes);
  while (field.next()) {
    if (field.number === 1) key = field.string();
    else if (field.number === 2) value = field.bytes();
    else if (field.number === 3) codec = field.string();
    else field.skip();
  }
  return { key, codec, value };
}
