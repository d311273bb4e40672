/**
 * A store with the chunks that its index does not name yet, or not to this process: ingesters know their names. Loki's
 * ingesters forget a chunk's lines once it is stored, long before others see it in an index.
 */
import { type ChunkName, parseChunkKey } from "../../chunk/keys.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import type { Buckets } from "../objects/buckets.ts";
import { streamOfChunks } from "./chunk-labels.ts";

/** Keys of chunks that match, more than once where several know them. */
export type ChunkNames = (select: Select) => Promise<readonly string[]>;

export interface NamedChunksParts {
  readonly buckets: Buckets;
  /** What their index says: theirs, or whoever knows it. */
  readonly index: LogSource;
  readonly names: ChunkNames;
}

export class NamedChunks implements LogSource {
  readonly #parts: NamedChunksParts;

  constructor(parts: NamedChunksParts) {
    this.#parts = parts;
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const { buckets, names: namesOf, index } = this.#parts;
    const [found, names] = await Promise.all([index.streams(select), namesOf(select)]);
    if (names.length === 0) return found;
    const indexed = new Set<string>();
    const streams = new Map<bigint, StreamId>();
    for (const { stream, spans } of found) {
      streams.set(stream.fingerprint, stream);
      for (const { stored } of spans)
        if (stored) indexed.add(keyOf(stream.fingerprint, stored.ref));
    }
    const unnamed = new Map<bigint, ChunkRef[]>();
    for (const name of new Set(names)) {
      const chunk = parseChunkKey(name);
      if (chunk === undefined || chunk.tenant !== select.tenant) continue;
      if (indexed.has(keyOf(chunk.fingerprint, chunk))) continue;
      const ref = refOf(chunk);
      const known = unnamed.get(chunk.fingerprint);
      if (known === undefined) unnamed.set(chunk.fingerprint, [ref]);
      else known.push(ref);
    }
    const more = Array.from(unnamed, async ([fingerprint, refs]) => {
      const stream =
        streams.get(fingerprint) ?? (await streamOfChunks(buckets, select, { fingerprint, refs }));
      return stream && { stream, spans: buckets.spans(select, stream, refs) };
    });
    return [...found, ...(await Promise.all(more)).filter((some) => some !== undefined)];
  }

  labelNames(select: Select): Promise<string[]> {
    return this.#parts.index.labelNames(select);
  }

  labelValues(select: Select, name: string): Promise<string[]> {
    return this.#parts.index.labelValues(select, name);
  }

  series(select: Select): Promise<StreamId[]> {
    return this.#parts.index.series(select);
  }

  /** An ingester in this process is asked like the others, and counts what no index file names yet. */
  volume(select: Select): Promise<StreamVolume[]> {
    return this.#parts.index.volume({ ...select, uploadedOnly: true });
  }
}

function keyOf(
  fingerprint: bigint,
  { fromMs, throughMs, checksum }: Pick<ChunkRef, "fromMs" | "throughMs" | "checksum">,
): string {
  return `${fingerprint} ${fromMs} ${throughMs} ${checksum}`;
}

/** Of its size nothing is known. */
export function refOf({
  fromMs,
  throughMs,
  checksum,
}: Omit<ChunkName, "tenant" | "fingerprint">): ChunkRef {
  return { fromMs, throughMs, checksum, kb: 0, entries: 0 };
}
