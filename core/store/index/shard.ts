/**
 * Parts of a tenant's streams by their fingerprints, as frontends divide queries: `3_of_16`, or
 * the bounds themselves where Loki 3.x weighs parts. In a boltdb-shipper period `3_of_16` divides
 * by series ID instead; `resolveShards` marks such shards.
 */

import { seriesIdOf, shardOf } from "../../boltdb/series-id.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import { isBolt, periodAt, type Schema } from "../../model/schema.ts";
import { msOf } from "../../model/time.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";

/** First and last fingerprint. */
export interface Shard {
  readonly min: bigint;
  readonly max: bigint;
}

const FINGERPRINTS = 2n ** 64n;

/** Throws BadRequest for what is neither. */
export function parseShard(text: string): Shard {
  const [, number, count] = NUMBERED.exec(text) ?? [];
  if (count !== undefined && BigInt(number!) < BigInt(count)) {
    const width = FINGERPRINTS / BigInt(count);
    const min = BigInt(number!) * width;
    // What a division leaves over is the last one's.
    const isLast = BigInt(number!) + 1n === BigInt(count);
    return { min, max: isLast ? FINGERPRINTS - 1n : min + width - 1n };
  }
  // Not read as JSON: its numbers end at 2^53.
  const bounds = /"bounds":\{"min":(\d{1,20}),"max":(\d{1,20})\}/.exec(text);
  if (bounds === null) throw new BadRequest(`invalid shard value: ${text}`);
  return { min: BigInt(bounds[1]!), max: BigInt(bounds[2]!) };
}

const BY_SERIES_ID = "series-id:";
const NUMBERED = /^(\d{1,9})_of_(\d{1,9})$/;

/** Call it once per query, so that all sources and all reads divide the streams in the same way. */
export function resolveShards(
  shards: readonly string[] | undefined,
  schema: Schema | undefined,
  start: bigint,
): readonly string[] {
  if (shards === undefined) return [];
  if (!isBolt(periodAt(schema ?? [], msOf(start)))) return shards;
  return shards.map((text) => (NUMBERED.test(text) ? BY_SERIES_ID + text : text));
}

type StreamTest = (stream: StreamId) => boolean;

function compileShard(text: string): StreamTest {
  if (!text.startsWith(BY_SERIES_ID)) {
    const { min, max } = parseShard(text);
    return ({ fingerprint }) => fingerprint >= min && fingerprint <= max;
  }
  const numbered = text.slice(BY_SERIES_ID.length);
  const [, index = 0, count = 0] = NUMBERED.exec(numbered)?.map(Number) ?? [];
  if (index >= count) throw new BadRequest(`invalid shard value: ${numbered}`);
  return ({ labels }) => Number(shardOf(seriesIdOf(labels), count)) === index;
}

/** Those streams of a source that are in one of the shards; all where there are none. */
export function inShards(source: LogSource, texts: readonly string[]): LogSource {
  return texts.length === 0 ? source : new ShardedSource(source, texts);
}

class ShardedSource implements LogSource {
  readonly #source: LogSource;
  readonly #texts: readonly string[];
  readonly #shards: readonly StreamTest[];

  constructor(source: LogSource, texts: readonly string[]) {
    this.#source = source;
    this.#texts = texts;
    this.#shards = texts.map(compileShard);
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const wants = (stream: StreamId) => this.#has(stream);
    const found = await this.#source.streams({ ...select, wants, shards: this.#texts });
    return found.filter(({ stream }) => wants(stream));
  }

  /** Names and values are not divided: nobody asks for parts of them. */
  labelNames(select: Select): Promise<string[]> {
    return this.#source.labelNames(select);
  }

  labelValues(select: Select, name: string): Promise<string[]> {
    return this.#source.labelValues(select, name);
  }

  async series(select: Select): Promise<StreamId[]> {
    return (await this.#source.series(select)).filter((stream) => this.#has(stream));
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    return (await this.#source.volume(select)).filter(({ stream }) => this.#has(stream));
  }

  #has(stream: StreamId): boolean {
    return this.#shards.some((contains) => contains(stream));
  }
}
