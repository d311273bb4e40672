/**
 * Parses query shards and restricts a log source to their streams. A shard is a range of stream
 * fingerprints, written as `3_of_16` or with the explicit bounds of Loki 3.x. In a boltdb-shipper
 * period, `3_of_16` divides streams by series ID instead (see `resolveShards`).
 */

import type { StreamId } from "../../../model/block.ts";
import { BadRequest } from "../../../model/errors.ts";
import { isBolt, periodAt, type Schema } from "../../../model/schema.ts";
import { nsToMs } from "../../../model/time.ts";
import type { LogSource } from "../../../ports/log-source.ts";
import { computeRowShard, computeSeriesId } from "../../boltdb/write-index.ts";

const FINGERPRINT_COUNT = 2n ** 64n;

/** Returns a shard's inclusive fingerprint range. Throws BadRequest for invalid text. */
export function parseShard(text: string): { min: bigint; max: bigint } {
  const [, number, count] = NUMBERED_SHARD_PATTERN.exec(text) ?? [];
  if (count !== undefined && BigInt(number!) < BigInt(count)) {
    const shardSize = FINGERPRINT_COUNT / BigInt(count);
    const min = BigInt(number!) * shardSize;
    // The last shard takes the remainder.
    const isLast = BigInt(number!) + 1n === BigInt(count);
    return { min, max: isLast ? FINGERPRINT_COUNT - 1n : min + shardSize - 1n };
  }
  // JSON.parse would lose precision above 2^53.
  const bounds = /"bounds":\{"min":(\d{1,20}),"max":(\d{1,20})\}/.exec(text);
  if (bounds === null) throw new BadRequest(`invalid shard value: ${text}`);
  return { min: BigInt(bounds[1]!), max: BigInt(bounds[2]!) };
}

/**
 * Marks a shard that divides streams by series ID, the hash of the labels that a BoltDB index uses:
 * `series-id:3_of_16`.
 */
const SERIES_ID_PREFIX = "series-id:";
const NUMBERED_SHARD_PATTERN = /^(\d{1,9})_of_(\d{1,9})$/;

/**
 * Marks numbered shards as divided by series ID if the query starts in a boltdb-shipper period.
 * Call it once per query, so that all sources divide the streams in the same way.
 */
export function resolveShards(
  shards: readonly string[] | undefined,
  schema: Schema | undefined,
  start: bigint,
): readonly string[] {
  if (shards === undefined) return [];
  if (!isBolt(periodAt(schema ?? [], nsToMs(start)))) return shards;
  return shards.map((text) => (NUMBERED_SHARD_PATTERN.test(text) ? SERIES_ID_PREFIX + text : text));
}

function compileShard(text: string): (stream: StreamId) => boolean {
  if (!text.startsWith(SERIES_ID_PREFIX)) {
    const { min, max } = parseShard(text);
    return ({ fingerprint }) => fingerprint >= min && fingerprint <= max;
  }
  const numbered = text.slice(SERIES_ID_PREFIX.length);
  const [, index = 0, count = 0] = NUMBERED_SHARD_PATTERN.exec(numbered)?.map(Number) ?? [];
  if (index >= count) throw new BadRequest(`invalid shard value: ${numbered}`);
  return ({ labels }) => Number(computeRowShard(computeSeriesId(labels), count)) === index;
}

export function compileShards(shards: readonly string[]): (stream: StreamId) => boolean {
  const predicates = shards.map(compileShard);
  return (stream) => predicates.some((contains) => contains(stream));
}

/** Restricts a source to the streams in the given shards. An empty list selects all streams. */
export function inShards(source: LogSource, shards: readonly string[]): LogSource {
  if (shards.length === 0) return source;
  const isInShards = compileShards(shards);
  const isWanted = ({ stream }: { stream: StreamId }) => isInShards(stream);
  return {
    streams: async (select, hints) => {
      const wants = (stream: StreamId) => isInShards(stream) && (select.wants?.(stream) ?? true);
      const found = await source.streams({ ...select, wants, shards }, hints);
      // Ingesters apply the shards to unlisted streams, which stay valid only with the same array.
      return found.every(isWanted) ? found : found.filter(isWanted);
    },
    series: async (select) => (await source.series(select)).filter(isInShards),
    volume: async (select) =>
      (await source.volume({ ...select, sumsBy: undefined })).filter(isWanted),
    // Requests for label names and values are never sharded.
    labelNames: (select) => source.labelNames(select),
    labelValues: (select, name) => source.labelValues(select, name),
  };
}
