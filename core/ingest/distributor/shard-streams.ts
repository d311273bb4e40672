/**
 * Splits streams into shards, which are ordinary streams with an extra label. High-volume streams
 * are sharded by rate (`__stream_shard__`), and old lines by time (`__time_shard__`).
 */

import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { lineBytes } from "../../model/block.ts";
import type { ShardStreams } from "../../model/limits.ts";
import { evictOldest } from "../../model/maps.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import {
  STREAM_SHARD,
  type StreamRateLookup,
  type TotalStreamRate,
} from "../../ports/stream-rates.ts";
import { selectRows } from "./validate.ts";

/**
 * The maximum number of streams whose last assignment is cached. An evicted stream restarts at
 * shard 0.
 */
const MAX_CACHED_ASSIGNMENTS = 100_000;
const MAX_SHARDS = 1024;

export interface StreamSharderDeps {
  readonly getRate: StreamRateLookup["getRate"];
  readonly meter: Meter;
  readonly logger: Logger;
}

export class StreamSharder {
  readonly #deps: StreamSharderDeps;
  /** The last push of each stream, and the shard that the next one begins with. */
  readonly #assignments = new Map<string, Assignment>();

  constructor(deps: StreamSharderDeps) {
    this.#deps = deps;
  }

  /** Returns the streams, with the fast ones replaced by their shards. */
  shard(
    tenant: Tenant,
    streams: readonly PushStream[],
    settings: ShardStreams,
  ): readonly PushStream[] {
    return streams.flatMap((stream) => this.#shardStream(tenant, stream, settings));
  }

  #shardStream(tenant: Tenant, stream: PushStream, settings: ShardStreams): readonly PushStream[] {
    const { getRate, meter, logger } = this.#deps;
    const rate = getRate(tenant, fingerprint(stream.labels));
    const shards = computeShardCount(countLineBytes(stream), rate, settings.desiredRate);
    if (shards <= 1) return [stream];
    meter.count("loki_stream_sharding_count", 1);
    if (settings.loggingEnabled) {
      const { labelText } = stream;
      logger.log("info", "stream sharded", { org_id: tenant, stream: labelText, shards });
    }
    return this.#assignRows(tenant, stream, shards);
  }

  /**
   * Assigns rows round-robin. A retried push gets its previous assignment, since other shards would
   * store its lines twice.
   */
  #assignRows(tenant: Tenant, stream: PushStream, desiredShards: number): PushStream[] {
    const { labels, labelText, rows } = stream;
    const key = `${tenant} ${labelText}`;
    const push = `${rows.times[0]} ${rows.rows} ${lineBytes(rows)}`;
    const previous = this.#assignments.get(key);
    const isRetry = previous?.push === push;
    const shards = isRetry ? previous.shards : desiredShards;
    const firstShard = (isRetry ? previous.firstShard : (previous?.nextShard ?? 0)) % shards;
    const count = Math.min(shards, rows.rows);
    this.#remember(key, { push, shards, firstShard, nextShard: (firstShard + count) % shards });
    return Array.from({ length: count }, (_, index) => {
      const shardRows: number[] = [];
      for (let row = index; row < rows.rows; row += count) shardRows.push(row);
      const shard = String((firstShard + index) % shards);
      const shardLabels = createLabels([...labels, [STREAM_SHARD, shard]]);
      return {
        labels: shardLabels,
        labelText: printLabels(shardLabels),
        rows: selectRows(rows, shardRows),
      };
    });
  }

  #remember(key: string, assignment: Assignment): void {
    // Deleting first moves the key to the end, so the least recently used key is evicted.
    this.#assignments.delete(key);
    this.#assignments.set(key, assignment);
    evictOldest(this.#assignments, MAX_CACHED_ASSIGNMENTS);
  }
}

interface Assignment {
  /** Identifies a push by its first timestamp, row count and size. */
  readonly push: string;
  readonly shards: number;
  /** The shard of this push's first row. */
  readonly firstShard: number;
  /** The shard at which the next push starts. */
  readonly nextShard: number;
}

/**
 * Returns the number of shards needed to keep each at `desiredRate` bytes per second. A stream
 * without a known rate gets one shard, so a first push is never split.
 */
export function computeShardCount(
  pushBytes: number,
  rate: TotalStreamRate,
  desiredRate: number,
): number {
  if (desiredRate <= 0) return 1;
  // This push is added to the measured rate. If pushes are more than a second apart, its bytes are
  // spread over that interval.
  const expected = rate.bytesPerSecond + pushBytes * Math.min(rate.pushesPerSecond, 1);
  return Math.min(MAX_SHARDS, Math.max(1, Math.ceil(expected / desiredRate)));
}

// Sharding by time. Ingesters reject a line that is more than half the maximum chunk age older than
// its stream's newest line. Old lines therefore go into separate streams, labelled
// `__time_shard__`, that each span only that long. Old and new lines can then arrive in any order.

const TIME_SHARD = "__time_shard__";

/** The limit on time shards per pushed stream. Further lines stay in the original stream. */
const MAX_TIME_SHARDS = 1024;

/**
 * Splits the rows older than `recentMs` (Unix milliseconds) into shards that each span `lengthMs`.
 */
export function shardByTime(
  stream: PushStream,
  { recentMs, lengthMs }: { recentMs: number; lengthMs: number },
): readonly PushStream[] {
  const { labels, rows } = stream;
  const timeHalves = toLanes(rows.times);
  const byShard = new Map<number, number[]>();
  for (let row = 0; row < rows.rows; row++) {
    // A double resolves current times to about 200 ns, and shard boundaries exactly.
    const ms = ((timeHalves[2 * row + 1]! | 0) * 4294967296 + timeHalves[2 * row]!) / 1e6;
    let shard = ms >= recentMs ? RECENT : Math.floor(ms / lengthMs);
    if (byShard.size >= MAX_TIME_SHARDS && !byShard.has(shard)) shard = RECENT;
    const shardRows = byShard.get(shard);
    if (shardRows === undefined) byShard.set(shard, [row]);
    else shardRows.push(row);
  }
  // Fast path: nothing is old.
  if (byShard.size === 1 && byShard.has(RECENT)) return [stream];
  return [...byShard].map(([shard, shardRows]) => {
    const chosen = selectRows(rows, shardRows);
    if (shard === RECENT) return { ...stream, rows: chosen };
    const shardLabels = createLabels([...labels, [TIME_SHARD, formatShard(shard, lengthMs)]]);
    return { labels: shardLabels, labelText: printLabels(shardLabels), rows: chosen };
  });
}

/** The key for rows that stay in the original stream. */
const RECENT = Number.POSITIVE_INFINITY;

/** Returns `<start>_<exclusive end>` in Unix seconds. */
function formatShard(shard: number, lengthMs: number): string {
  return `${Math.floor((shard * lengthMs) / 1000)}_${Math.floor(((shard + 1) * lengthMs) / 1000)}`;
}
