/**
 * Splits streams that exceed a rate into shards, distinguished by the ordinary label
 * `__stream_shard__`.
 */
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { lineBytes } from "../../model/block.ts";
import type { ShardStreams } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import {
  STREAM_SHARD,
  type StreamRateLookup,
  type TotalStreamRate,
} from "../../ports/stream-rates.ts";
import { selectRows } from "./validate.ts";

/** Streams whose last push is remembered. A forgotten one begins with shard 0 again. */
const STREAMS_MAX = 100_000;
const SHARDS_MAX = 1024;

export interface StreamSharderDeps {
  readonly rateOf: StreamRateLookup["rateOf"];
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
    const { rateOf, meter, logger } = this.#deps;
    const rate = rateOf(tenant, fingerprint(stream.labels));
    const shards = shardsFor(lineBytes(stream.rows), rate, settings.desiredRate);
    if (shards <= 1) return [stream];
    meter.count("loki_stream_sharding_count", 1);
    if (settings.loggingEnabled) {
      const { labelText } = stream;
      logger.log("info", "stream divided", { org_id: tenant, stream: labelText, shards });
    }
    return this.#assignRows(tenant, stream, shards);
  }

  /**
   * Assigns rows round-robin. A retried push gets its previous assignment, since other shards would
   * store its lines twice.
   */
  #assignRows(tenant: Tenant, stream: PushStream, wanted: number): PushStream[] {
    const { labels, labelText, rows } = stream;
    const key = `${tenant} ${labelText}`;
    const push = `${rows.times[0]} ${rows.rows} ${lineBytes(rows)}`;
    const before = this.#assignments.get(key);
    const isRetry = before?.push === push;
    const shards = isRetry ? before.shards : wanted;
    const first = (isRetry ? before.first : (before?.next ?? 0)) % shards;
    const count = Math.min(shards, rows.rows);
    this.#remember(key, { push, shards, first, next: (first + count) % shards });
    return Array.from({ length: count }, (_, index) => {
      const shardRows: number[] = [];
      for (let row = index; row < rows.rows; row += count) shardRows.push(row);
      const shard = String((first + index) % shards);
      const shardLabels = createLabels([...labels, [STREAM_SHARD, shard]]);
      return {
        labels: shardLabels,
        labelText: printLabels(shardLabels),
        rows: selectRows(rows, shardRows),
      };
    });
  }

  #remember(key: string, assignment: Assignment): void {
    this.#assignments.delete(key);
    this.#assignments.set(key, assignment);
    if (this.#assignments.size <= STREAMS_MAX) return;
    const [oldest] = this.#assignments.keys();
    this.#assignments.delete(oldest!);
  }
}

interface Assignment {
  /** Identifies a push by its first timestamp, row count and size. */
  readonly push: string;
  readonly shards: number;
  readonly first: number;
  readonly next: number;
}

/** A stream without a known rate gets one shard, so a first push is never split. */
export function shardsFor(pushBytes: number, rate: TotalStreamRate, desiredRate: number): number {
  if (desiredRate <= 0) return 1;
  const expected = rate.bytesPerSecond + pushBytes * Math.min(rate.pushesPerSecond, 1);
  return Math.min(SHARDS_MAX, Math.max(1, Math.ceil(expected / desiredRate)));
}
