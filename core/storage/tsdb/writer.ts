/**
 * Builds an index file. Series may come in any order and more than once; they are put in order, with
 * their chunks, when the file is finished. The same content gives the same bytes as Loki's writer.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { assert } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { MAGIC } from "./layout.ts";
import { encodeSymbols, writeSymbols, writeTrailer } from "./section-writers.ts";
import { type PendingSeries, type RankedPair, toSortKey, writeSeries } from "./series-writer.ts";
import { sortByBytes } from "./strings.ts";

interface Pair {
  readonly name: string;
  readonly value: string;
}

type SeriesWithChunks = PendingSeries & { readonly chunks: ChunkRef[] };

export class IndexWriter {
  readonly #version: 2 | 3;
  readonly #series = new Map<string, SeriesWithChunks>();
  readonly #pairIdsByLabel = new Map<string, Map<string, number>>();
  readonly #pairs: Pair[] = [];
  #finished = false;

  constructor(options: { version: 2 | 3 }) {
    this.#version = options.version;
  }

  get seriesCount(): number {
    return this.#series.size;
  }

  /**
   * Adds a series, or more chunks to an existing one. Labels identify the series, and its first
   * fingerprint is kept. The chunk array is copied.
   */
  add(labels: Labels, fingerprint: bigint, chunks: readonly ChunkRef[]): void {
    assert(!this.#finished, "series added to a finished index");
    const pairs = this.#internPairs(labels);
    const key = encodeSeriesKey(pairs);
    const existing = this.#series.get(key);
    if (existing === undefined) {
      const sortKey = toSortKey(fingerprint);
      this.#series.set(key, { pairs, fingerprint, sortKey, chunks: [...chunks] });
    } else {
      for (const chunk of chunks) existing.chunks.push(chunk);
    }
  }

  /** Returns the file. No series can be added afterwards. */
  finish(): Uint8Array<ArrayBuffer> {
    this.#finished = true;
    const { symbols, pairs, rankByPairId } = this.#sortSymbols();
    const encodedSymbols = encodeSymbols(symbols);
    const series = [...this.#series.values()];
    for (const entry of series) renumber(entry.pairs, rankByPairId);
    series.sort(compareSeries);

    const out = new ByteWriter(64 * 1024);
    out.u32(MAGIC);
    out.u8(this.#version);

    const symbolsStart = out.size;
    writeSymbols(out, encodedSymbols);
    const seriesStart = out.size;
    const written = writeSeries(out, this.#version, series, pairs);
    const { refs, fromMs, throughMs } = written;
    writeTrailer(out, {
      encodedSymbols,
      pairs,
      series,
      refs,
      symbolsStart,
      seriesStart,
      fromMs,
      throughMs,
    });
    return out.take();
  }

  #internPairs(labels: Labels): Uint32Array {
    const pairIds = new Uint32Array(labels.length);
    let previousName = "";
    for (let index = 0; index < labels.length; index++) {
      const [name, value] = labels[index]!;
      assert(
        index === 0 || compareText(previousName, name) < 0,
        `label ${name} comes after ${previousName} in a series`,
      );
      previousName = name;
      let values = this.#pairIdsByLabel.get(name);
      if (values === undefined) this.#pairIdsByLabel.set(name, (values = new Map()));
      let pairId = values.get(value);
      if (pairId === undefined) {
        pairId = this.#pairs.length;
        values.set(value, pairId);
        this.#pairs.push({ name, value });
      }
      pairIds[index] = pairId;
    }
    return pairIds;
  }

  /**
   * Sorts the label strings ("symbols") by bytes and the label pairs by symbols. `rankByPairId` maps each
   * pair's ID to its sorted position.
   */
  #sortSymbols(): { symbols: string[]; pairs: RankedPair[]; rankByPairId: Uint32Array } {
    const texts = new Set<string>();
    for (const { name, value } of this.#pairs) texts.add(name).add(value);
    const symbols = sortByBytes([...texts]);
    const symbolByText = new Map(symbols.map((symbol, index) => [symbol, index]));

    const ranked = this.#pairs.map(({ name, value }, pairId) => ({
      nameSymbol: symbolByText.get(name)!,
      valueSymbol: symbolByText.get(value)!,
      pairId,
    }));
    ranked.sort((a, b) => a.nameSymbol - b.nameSymbol || a.valueSymbol - b.valueSymbol);
    const rankByPairId = new Uint32Array(ranked.length);
    ranked.forEach(({ pairId }, rank) => {
      rankByPairId[pairId] = rank;
    });
    return { symbols, pairs: ranked, rankByPairId };
  }
}

function renumber(pairs: Uint32Array, rankByPairId: Uint32Array): void {
  for (let index = 0; index < pairs.length; index++) pairs[index] = rankByPairId[pairs[index]!]!;
}

/** Encodes label pair IDs as a unique map key, with two UTF-16 code units per ID. */
function encodeSeriesKey(pairIds: Uint32Array): string {
  let key = "";
  for (const pairId of pairIds) key += String.fromCharCode(pairId & 0xffff, pairId >>> 16);
  return key;
}

/**
 * Orders series by fingerprint, then by labels. Comparing `sortKey` first
 * usually saves comparing bigints.
 */
function compareSeries(a: PendingSeries, b: PendingSeries): number {
  if (a.sortKey !== b.sortKey) return a.sortKey - b.sortKey;
  if (a.fingerprint !== b.fingerprint) return a.fingerprint < b.fingerprint ? -1 : 1;
  const size = Math.min(a.pairs.length, b.pairs.length);
  for (let index = 0; index < size; index++) {
    const order = a.pairs[index]! - b.pairs[index]!;
    if (order !== 0) return order;
  }
  return a.pairs.length - b.pairs.length;
}
