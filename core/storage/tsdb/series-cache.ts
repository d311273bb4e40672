/**
 * Caches the decoded series of an index file. A series is decoded when a query first selects it.
 * Later queries share that object, and allocate nothing if all its chunks are in their time range.
 */

import { hashLabels32 } from "../../lib/labels/stream-pass.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { overlaps, UNBOUNDED_WINDOW, type Window } from "./chunk-list.ts";
import type { Refs } from "./refs.ts";
import type { SeriesCursor } from "./series-cursor.ts";
import type { SymbolTable } from "./symbols.ts";

/** Heap sizes, as scripts/bench/index-memory.ts measures them. */
const SERIES_BYTES = 300;
const CHUNK_BYTES = 72;
const LABEL_POINTER_BYTES = 8;
const LABEL_BYTES = 96;

export interface IndexedSeries {
  readonly stream: StreamId;
  readonly chunks: readonly ChunkRef[];
}

/**
 * A decoded series. Its bounds are deliberately reversed: `fromMs` is the latest start of its
 * chunks, and `throughMs` the earliest end. One `overlaps` call then shows whether a window
 * overlaps every chunk.
 */
interface CachedSeries extends IndexedSeries, Window {}

interface SeriesCacheOptions {
  /** Whether the cache has reached its limit. Further series are then decoded for every query. */
  readonly isFull: (bytes: number) => boolean;
  /** A label name to leave out. */
  readonly omittedLabel: string | undefined;
}

export class SeriesCache {
  readonly #cursor: SeriesCursor;
  readonly #labels: LabelPool;
  readonly #options: SeriesCacheOptions;
  readonly #series = new Map<number, CachedSeries>();
  #bytes = 0;

  constructor(cursor: SeriesCursor, symbols: SymbolTable, options: SeriesCacheOptions) {
    this.#cursor = cursor;
    this.#labels = new LabelPool(symbols);
    this.#options = options;
  }

  get bytes(): number {
    return this.#bytes + this.#labels.bytes;
  }

  /** Appends the series that have chunks in the window, with those chunks. Throws Corrupt. */
  read(refs: Refs, window: Window, results: IndexedSeries[]): void {
    const overlapsWindow = (ref: ChunkRef) => overlaps(ref, window);
    for (let index = 0; index < refs.length; index++) {
      const decoded = this.#series.get(refs[index]!) ?? this.#decode(refs[index]!, window);
      const series = overlaps(decoded, window)
        ? decoded
        : { stream: decoded.stream, chunks: decoded.chunks.filter(overlapsWindow) };
      if (series.chunks.length > 0) results.push(series);
    }
  }

  #decode(reference: number, window: Window): CachedSeries {
    const { isFull, omittedLabel } = this.#options;
    const shouldCache = !isFull(this.bytes);
    const cursor = this.#cursor;
    cursor.seek(reference);
    const allLabels = shouldCache ? this.#labels.labels(cursor.pairs) : cursor.labels();
    const labels =
      omittedLabel === undefined
        ? allLabels
        : allLabels.filter((label) => label[0] !== omittedLabel);
    const chunks = orderChunks(cursor.chunks(shouldCache ? UNBOUNDED_WINDOW : window));
    const { fingerprint } = cursor;
    const series = {
      // `cachedNumber` is assigned later. It is initialized here because adding a property to so
      // many existing objects is slow.
      stream: {
        labels,
        fingerprint,
        cachedNumber: 0,
        hash32: hashLabels32({ labels, fingerprint }),
      },
      chunks,
      fromMs: chunks.at(-1)?.fromMs ?? 0,
      throughMs: chunks.reduce((end, ref) => Math.min(end, ref.throughMs), Infinity),
    };
    if (shouldCache) {
      this.#series.set(reference, series);
      this.#bytes +=
        SERIES_BYTES + LABEL_POINTER_BYTES * labels.length + CHUNK_BYTES * chunks.length;
    }
    return series;
  }
}

/** Sorts by start, end and checksum and removes duplicates, in place. Most lists are sorted already. */
export function orderChunks(chunks: ChunkRef[]): ChunkRef[] {
  let uniqueCount = 1;
  for (let index = 1; index < chunks.length; index++) {
    const order = compareChunks(chunks[uniqueCount - 1]!, chunks[index]!);
    if (order > 0) return orderChunks(chunks.sort(compareChunks));
    if (order < 0) chunks[uniqueCount++] = chunks[index]!;
  }
  if (uniqueCount < chunks.length) chunks.length = uniqueCount;
  return chunks;
}

function compareChunks(a: ChunkRef, b: ChunkRef): number {
  return a.fromMs - b.fromMs || a.throughMs - b.throughMs || a.checksum - b.checksum;
}

/** Interns labels, so that all series share one object per name and value. */
class LabelPool {
  bytes = 0;
  readonly #symbols: SymbolTable;
  readonly #byName = new Map<number, Map<number, Label>>();

  constructor(symbols: SymbolTable) {
    this.#symbols = symbols;
  }

  labels(pairs: Uint32Array): Labels {
    const labels = new Array<Label>(pairs.length / 2);
    for (let index = 0; index < pairs.length; index += 2)
      labels[index / 2] = this.#intern(pairs[index]!, pairs[index + 1]!);
    return labels;
  }

  #intern(name: number, value: number): Label {
    let byValue = this.#byName.get(name);
    if (byValue === undefined) this.#byName.set(name, (byValue = new Map()));
    let label = byValue.get(value);
    if (label === undefined) {
      byValue.set(value, (label = [this.#symbols.text(name), this.#symbols.text(value)]));
      this.bytes += LABEL_BYTES + this.#symbols.measureKept(label[1]);
    }
    return label;
  }
}
