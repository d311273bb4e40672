/**
 * Divides streams that come faster than a rate into several, told apart by the label `__stream_shard__`; it is a
 * label like any other.
 */
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { lineBytes } from "../../model/block.ts";
import type { ShardStreams } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import {
  STREAM_SHARD,
  type StreamRateLookup,
  type TotalStreamRate,
} from "../../ports/stream-rates.ts";
import { selectRows } from "./stream-rows.ts";

/** Streams whose last push is remembered. A forgotten one begins with shard 0 again. */
const STREAMS_MAX = 100_000;
/** Shards of one stream, however fast it comes. */
const SHARDS_MAX = 1024;

export interface StreamSharderParts {
  readonly rateOf: StreamRateLookup["rateOf"];
  readonly meter: Meter;
  readonly journal: Journal;
}

export class StreamSharder {
  readonly #parts: StreamSharderParts;
  /** The last push of each stream, and the shard that the next one begins with. */
  readonly #dealt = new Map<string, Dealt>();

  constructor(parts: StreamSharderParts) {
    this.#parts = parts;
  }

  /** The streams of a push, those that come too fast divided. */
  divide(
    tenant: Tenant,
    streams: readonly PushStream[],
    settings: ShardStreams,
  ): readonly PushStream[] {
    return streams.flatMap((stream) => this.#divideOne(tenant, stream, settings));
  }

  #divideOne(tenant: Tenant, stream: PushStream, settings: ShardStreams): readonly PushStream[] {
    const { rateOf, meter, journal } = this.#parts;
    const rate = rateOf(tenant, fingerprint(stream.labels));
    const shards = shardsFor(lineBytes(stream.rows), rate, settings.desiredRate);
    if (shards <= 1) return [stream];
    meter.count("loki_stream_sharding_count", 1);
    if (settings.loggingEnabled) {
      const { labelText } = stream;
      journal.log("info", "stream divided", { org_id: tenant, stream: labelText, shards });
    }
    return this.#deal(tenant, stream, shards);
  }

  /**
   * Row by row in turn, over as many shards as there are rows for. A push that comes again, since nobody knew whether it was
   * stored, is dealt as before: in other shards its lines would be there twice.
   */
  #deal(tenant: Tenant, stream: PushStream, wanted: number): PushStream[] {
    const { labels, labelText, rows } = stream;
    const key = `${tenant} ${labelText}`;
    const push = `${rows.times[0]} ${rows.rows} ${lineBytes(rows)}`;
    const before = this.#dealt.get(key);
    const isAgain = before?.push === push;
    const shards = isAgain ? before.shards : wanted;
    const first = (isAgain ? before.first : (before?.next ?? 0)) % shards;
    const count = Math.min(shards, rows.rows);
    this.#remember(key, { push, shards, first, next: (first + count) % shards });
    return Array.from({ length: count }, (_, index) => {
      const own: number[] = [];
      for (let row = index; row < rows.rows; row += count) own.push(row);
      const shard = String((first + index) % shards);
      const divided = createLabels([...labels, [STREAM_SHARD, shard]]);
      return { labels: divided, labelText: printLabels(divided), rows: selectRows(rows, own) };
    });
  }

  #remember(key: string, dealt: Dealt): void {
    this.#dealt.delete(key);
    this.#dealt.set(key, dealt);
    if (this.#dealt.size <= STREAMS_MAX) return;
    const [oldest] = this.#dealt.keys();
    this.#dealt.delete(oldest!);
  }
}

interface Dealt {
  /** Its first time, rows and bytes: two pushes of one stream differ in these. */
  readonly push: string;
  readonly shards: number;
  readonly first: number;
  readonly next: number;
}

/** Of a stream that nobody knows a rate of there is one: a first push is never divided. */
export function shardsFor(pushBytes: number, rate: TotalStreamRate, desiredRate: number): number {
  if (desiredRate <= 0) return 1;
  const expected = rate.bytesPerSecond + pushBytes * Math.min(rate.pushesPerSecond, 1);
  return Math.min(SHARDS_MAX, Math.max(1, Math.ceil(expected / desiredRate)));
}
