/**
 * Streams that differ only in labels which a query does not look at fare alike in its stages, so one with the others alone stands
 * in for them all: what stages learn of a stream costs more than its kinds of rows.
 */
import type { StreamId } from "../model/block.ts";
import type { OutlineNeed } from "../model/outline.ts";

/** Beyond so many, streams are too unlike to gain by it. */
const KNOWN_MAX = 4096;

export class StandIns {
  readonly #names: OutlineNeed["metadata"];
  readonly #known = new Map<string, StreamId>();
  /** The chunks of a stream come one after the other. */
  #last: { readonly stream: StreamId; readonly standIn: StreamId } | undefined;

  /** `names` are those of the labels that matter. */
  constructor(names: OutlineNeed["metadata"]) {
    this.#names = names;
  }

  /** Not for rows with an error, which keep all labels of their stream. */
  of(stream: StreamId): StreamId {
    if (this.#last?.stream !== stream) this.#last = { stream, standIn: this.#find(stream) };
    return this.#last.standIn;
  }

  #find(stream: StreamId): StreamId {
    const names = this.#names;
    if (names === "all") return stream;
    const labels = stream.labels.filter(([name]) => names.has(name));
    const key = JSON.stringify(labels);
    let standIn = this.#known.get(key);
    if (standIn === undefined && this.#known.size < KNOWN_MAX)
      this.#known.set(key, (standIn = { labels, fingerprint: stream.fingerprint }));
    return standIn ?? stream;
  }
}
