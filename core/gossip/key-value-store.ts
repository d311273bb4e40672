/**
 * Values that all members share, on top of gossip: each change is told as the part that changed, and whoever learns
 * something from it tells it on. Nobody is asked first; what two members change at once is put together by the value's own
 * rules.
 */

import { crc32 } from "../bytes/crc32.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { ProtoReader, ProtoWriter } from "../bytes/proto.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { Bug } from "../model/errors.ts";
import type { Journal } from "../ports/journal.ts";
import type { Broadcast } from "./broadcasts.ts";
import { TYPE } from "./messages.ts";
import type { GossipApplication } from "./state.ts";

/** How a value travels, and how two of it become one. */
export interface GossipCodec<T> {
  /** As Loki calls it: `ringDesc`. */
  readonly id: string;
  decode(bytes: Uint8Array): T;
  encode(value: T): Uint8Array;
  /**
   * What is known after `incoming` was heard, and what of that is new; undefined when nothing is. The order in which
   * members hear of changes makes no difference.
   */
  merge(known: T | undefined, incoming: T): { readonly value: T; readonly change: T | undefined };
  /** What the value has parts of, by names: a change of more parts replaces one of fewer that was not told yet. */
  partsOf(value: T): ReadonlySet<string>;
}

interface Entry<T = unknown> {
  readonly codec: GossipCodec<T>;
  readonly value: T;
}

/** So few that one message in millions is taken for another; it comes again with the next exchange of everything. */
const HEARD_MAX = 128;

export class KeyValueStore implements GossipApplication {
  readonly #codecs: ReadonlyMap<string, GossipCodec<unknown>>;
  readonly #entries = new Map<string, Entry>();
  readonly #watchers = new Set<(key: string) => void>();
  readonly #journal: Journal;
  readonly #heard = new Set<number>();
  #broadcast: (broadcast: Broadcast) => void = () => {};

  // biome-ignore lint/suspicious/noExplicitAny: each codec has a type of its own, and only meets its own values.
  constructor(codecs: readonly GossipCodec<any>[], journal: Journal) {
    this.#codecs = new Map(codecs.map((codec) => [codec.id, codec]));
    this.#journal = journal;
  }

  /** From now on changes are told to the others. */
  tellBy(broadcast: (broadcast: Broadcast) => void): void {
    this.#broadcast = broadcast;
  }

  keys(): readonly string[] {
    return [...this.#entries.keys()];
  }

  /** The id of the value's codec, for pages; undefined when there is no such key. */
  codecOf(key: string): string | undefined {
    return this.#entries.get(key)?.codec.id;
  }

  read<T>(key: string, codec: GossipCodec<T>): T | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (entry.codec.id !== codec.id)
      throw new Bug(`${key} holds ${entry.codec.id}, not ${codec.id}`);
    return entry.value as T;
  }

  /** Puts a change of this member into the value, and tells it. Says whether it was one. */
  put<T>(key: string, codec: GossipCodec<T>, change: T): boolean {
    return this.#merge(key, codec as GossipCodec<unknown>, change);
  }

  /** Calls back with the key of each value that changes. Gives what ends it. */
  watch(changed: (key: string) => void): () => void {
    this.#watchers.add(changed);
    return () => this.#watchers.delete(changed);
  }

  /** Each change comes from several members: what was heard a moment ago is not read again. */
  hear(payload: Uint8Array): void {
    const hash = crc32(payload);
    if (this.#heard.has(hash)) return;
    if (this.#heard.size >= HEARD_MAX) this.#heard.clear();
    this.#heard.add(hash);
    this.#hearPair(payload);
  }

  localState(): Uint8Array {
    const out = new ByteWriter();
    for (const [key, { codec, value }] of this.#entries) {
      const pair = encodePair(key, codec.id, codec.encode(value));
      out.u32(pair.length);
      out.raw(pair);
    }
    return out.take();
  }

  merge(state: Uint8Array): void {
    const from = new ByteCursor(state);
    while (from.left > 0) this.#hearPair(from.take(from.u32()));
  }

  /** Values of kinds that we do not know are other members' business. */
  #hearPair(bytes: Uint8Array): void {
    try {
      const { key, value, codec: id } = decodePair(bytes);
      const codec = this.#codecs.get(id);
      if (codec === undefined || key === "") return;
      this.#merge(key, codec, codec.decode(value), bytes);
    } catch (err) {
      this.#journal.log("warn", "memberlist value not understood", { err });
    }
  }

  #merge(key: string, codec: GossipCodec<unknown>, incoming: unknown, heard?: Uint8Array): boolean {
    const known = this.#entries.get(key);
    if (known !== undefined && known.codec !== codec) return false;
    const { value, change } = codec.merge(known?.value, incoming);
    if (change === undefined) return false;
    this.#entries.set(key, { codec, value });
    const parts = codec.partsOf(change);
    // Fast path: a message that is all news is told on as it came.
    const isAllNews = heard !== undefined && parts.size === codec.partsOf(incoming).size;
    const pair = isAllNews ? heard : encodePair(key, codec.id, codec.encode(change));
    const bytes = new Uint8Array(1 + pair.length);
    bytes[0] = TYPE.user;
    bytes.set(pair, 1);
    this.#broadcast({ about: key, parts, bytes });
    for (const changed of [...this.#watchers]) changed(key);
    return true;
  }
}

export interface KeyValuePair {
  readonly key: string;
  /** As the codec writes it. */
  readonly value: Uint8Array;
  readonly codec: string;
}

export function encodePair(key: string, codec: string, value: Uint8Array): Uint8Array {
  return new ProtoWriter().string(1, key).bytes(2, value).string(3, codec).take();
}

export function decodePair(bytes: Uint8Array): KeyValuePair {
  let [key, codec, value] = ["", "", new Uint8Array() as Uint8Array];
  const field = new ProtoReader(bytes);
  while (field.next()) {
    if (field.number === 1) key = field.string();
    else if (field.number === 2) value = field.bytes();
    else if (field.number === 3) codec = field.string();
    else field.skip();
  }
  return { key, codec, value };
}
