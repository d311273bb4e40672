/**
 * Appends one push to memory, batch by batch, under its tenant's limits. It collects the WAL
 * records and the rejections.
 */

import { lineBytes } from "../../model/block.ts";
import type { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { EntriesToLog } from "../../storage/wal/record.ts";
import {
  type AppendResult,
  appendRows,
  lateWindow,
  type PushRateDecision,
  rateLimitWholePush,
} from "./append.ts";
import type { ChunkFactory } from "./chunk-factory.ts";
import type { Instance } from "./instance.ts";
import type { StreamSlice } from "./push-batches.ts";
import {
  createStreamError,
  mergeRejections,
  type RejectedEntry,
  streamLimitExceeded,
} from "./rejections.ts";
import type { IngesterSettings } from "./settings.ts";
import type { Stream } from "./stream.ts";
import { computeStreamLimit, type RingSize } from "./stream-limit.ts";
import type { StreamRates } from "./stream-rates.ts";

interface AppenderHost {
  readonly deps: {
    readonly settings: IngesterSettings;
    readonly limits: LimitsProvider;
    readonly clock: Clock;
    readonly meter: Meter;
    readonly ring?: () => RingSize;
  };
  readonly rates: StreamRates;
  readonly chunkFactory: ChunkFactory;
}

/** A batch that is in memory but not yet in the WAL. */
export interface AppendedBatch {
  /** Streams that need a series record. */
  readonly newSeries: ReadonlySet<Stream>;
  /** The stream of each group. */
  readonly logged: readonly Stream[];
  readonly groups: readonly EntriesToLog[];
  /** Compressed bytes of the chunks that this batch filled. */
  readonly filled: number;
}

/** State across the slices of one stream, which share one error and count as one push. */
interface CurrentStream {
  readonly pushed: PushStream;
  pushRate?: PushRateDecision;
  isCounted?: true;
  rejections?: { listed: RejectedEntry[]; last: RejectedEntry; rejected: number };
}

export class PushAppender {
  readonly #ingester: AppenderHost;
  readonly #instance: Instance;
  readonly #limits: Limits;
  readonly #hasWal: boolean;
  readonly #errors: BadRequest[] = [];
  #current: CurrentStream | undefined;

  constructor(ingester: AppenderHost, instance: Instance, { isLogged }: { isLogged: boolean }) {
    this.#ingester = ingester;
    this.#instance = instance;
    this.#limits = ingester.deps.limits.of(instance.tenant);
    this.#hasWal = isLogged;
  }

  /** Looks streams up again for each batch, since a flush in between may have removed them. */
  appendBatch(batch: readonly StreamSlice[]): AppendedBatch {
    const newSeries = new Set<Stream>();
    const logged: Stream[] = [];
    const groups: EntriesToLog[] = [];
    let filled = 0;
    for (const slice of batch) {
      const { pushed, rows } = slice;
      const stream = this.#instance.find(pushed.labelText) ?? this.#create(slice);
      if (stream === undefined) continue;
      if (stream.needsSeriesRecord) newSeries.add(stream);
      const appended = this.#append(stream, slice);
      filled += appended.filled;
      if (appended.count === 0) continue;
      if (this.#hasWal) stream.unloggedCounter = stream.entryCount;
      logged.push(stream);
      groups.push({
        ref: stream.fingerprint,
        counter: stream.entryCount,
        rows,
        ...(appended.rows === undefined ? {} : { selection: appended.rows }),
      });
    }
    return { newSeries, logged, groups, filled };
  }

  /** Returns the push's error, if any. Call it after the last batch. */
  rejection(): BadRequest | undefined {
    this.#endStream();
    return this.#errors.length > 0 ? mergeRejections(this.#errors) : undefined;
  }

  #append(stream: Stream, { pushed, rows }: StreamSlice): AppendResult {
    const { deps, rates, chunkFactory } = this.#ingester;
    const { tenant } = this.#instance;
    const { perStreamRateLimit, perStreamRateLimitBurst, shardStreams } = this.#limits;
    if (this.#current?.pushed !== pushed) this.#endStream();
    const current = (this.#current ??= { pushed });
    const nowMs = deps.clock.nowMs();
    const burst = Math.max(perStreamRateLimitBurst, 1);
    const rate = perStreamRateLimit > 0 ? { rate: perStreamRateLimit, burst } : undefined;
    if (shardStreams.enabled)
      current.pushRate ??= rateLimitWholePush(stream, pushed.rows, { rate, nowMs });
    const appended = appendRows(stream, rows, {
      nowMs,
      window: lateWindow(deps.settings),
      acceptsLate: deps.settings.acceptLateLines,
      ordered: !this.#limits.unorderedWrites,
      pushRate: current.pushRate,
      rate,
      listedErrorsMax:
        deps.settings.maxReturnedStreamErrors - (current.rejections?.listed.length ?? 0),
      newChunk: chunkFactory,
    });
    if (shardStreams.enabled && appended.count > 0 && !current.isCounted) {
      rates.add(tenant, stream, lineBytes(pushed.rows));
      current.isCounted = true;
    }
    for (const [reason, { lines, bytes }] of appended.discarded)
      this.#discard(reason, lines, bytes);
    if (appended.lastRejection !== undefined) {
      const { listed = [], rejected = 0 } = current.rejections ?? {};
      current.rejections = {
        listed: [...listed, ...appended.listed],
        last: appended.lastRejection,
        rejected: rejected + appended.rejected,
      };
    }
    return appended;
  }

  #endStream(): void {
    const current = this.#current;
    this.#current = undefined;
    if (current?.rejections === undefined) return;
    const { labelText, rows } = current.pushed;
    const { tenant } = this.#instance;
    this.#errors.push(
      createStreamError({ tenant, labelText, ...current.rejections, total: rows.rows }),
    );
  }

  #create({ pushed, rows }: StreamSlice): Stream | undefined {
    const instance = this.#instance;
    const { tenant } = instance;
    const { meter, ring } = this.#ingester.deps;
    const { limit, streams } = computeStreamLimit(this.#limits, ring?.());
    if (instance.streamCount >= streams) {
      this.#endStream();
      this.#discard("stream_limit", rows.rows, lineBytes(rows));
      this.#errors.push(streamLimitExceeded(tenant, limit, rows.rows));
      return undefined;
    }
    const stream = instance.create(pushed.labels, pushed.labelText);
    stream.needsSeriesRecord = this.#hasWal;
    meter.count("loki_ingester_streams_created_total", 1, { tenant });
    return stream;
  }

  #discard(reason: string, lines: number, bytes: number): void {
    const { meter } = this.#ingester.deps;
    const labels = { reason, tenant: this.#instance.tenant };
    meter.count("loki_discarded_samples_total", lines, labels);
    meter.count("loki_discarded_bytes_total", bytes, labels);
  }
}
