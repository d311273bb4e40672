/** Applies the ingester's limits to a push: the number of streams, their rates and the order of lines. */

import { getViews } from "../../lib/bytes/block-views.ts";
import { joinHalves } from "../../lib/bytes/timestamp-lanes.ts";
import { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import type { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import {
  BatchRows,
  countLineBytes,
  countRows,
  type RowRange,
  rangeOf,
} from "../../model/row-range.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Stream } from "./active-stream.ts";
import { lateWindow } from "./chunk-planner.ts";
import type { Instance } from "./instance.ts";
import type { StreamSlice } from "./push-batches.ts";
import {
  createStreamError,
  createStreamLimitError,
  formatStreamRateExceeded,
  formatTooFarBehind,
  mergeRejections,
  OUT_OF_ORDER,
  type RejectedEntry,
  type RejectionReason,
} from "./rejections.ts";
import type { IngesterSettings } from "./settings.ts";
import type { StreamRates } from "./stream-rates.ts";

export interface AdmissionDeps {
  readonly settings: IngesterSettings;
  readonly limits: LimitsProvider;
  readonly meter: Meter;
  readonly ring?: () => RingSize;
  readonly rates: StreamRates;
}

/** Consecutive rows of a push that were accepted. */
export class AcceptedRows extends BatchRows {
  readonly stream: Stream;

  constructor({ batch }: RowRange, first: number, end: number, stream: Stream) {
    super(batch, first, end);
    this.stream = stream;
  }
}

export class PushAdmission {
  readonly #deps: AdmissionDeps;
  readonly #instance: Instance;
  readonly #limits: Limits;
  readonly #rate: { readonly rate: number; readonly burst: number } | undefined;
  readonly #errors: BadRequest[] = [];
  /** The stream whose slices are being admitted. Their rejections form one error. */
  #pushed: PushStream | undefined;
  #rejections: { listed: RejectedEntry[]; last: RejectedEntry; rejected: number } | undefined;
  /** Whether the rate limit was applied to all its rows at once, and the error if they exceed it. */
  #isRateDecided = false;
  #rateError: string | undefined;
  /** Whether it has been added to the stream's rate, which must happen only once. */
  #isCounted = false;

  constructor(deps: AdmissionDeps, instance: Instance) {
    this.#deps = deps;
    this.#instance = instance;
    this.#limits = deps.limits.forTenant(instance.tenant);
    const { perStreamRateLimit: rate, perStreamRateLimitBurst: burst } = this.#limits;
    this.#rate = rate > 0 ? { rate, burst: Math.max(burst, 1) } : undefined;
  }

  /**
   * Adds the slice's accepted rows to `accepted`. They must be appended before the next call, which
   * takes the stream's newest timestamp from them.
   */
  admit(slice: StreamSlice, nowMs: number, accepted: AcceptedRows[]): void {
    const { pushed, batch, end } = slice;
    if (this.#pushed !== pushed) this.#beginStream(pushed);
    // A flush between two batches may have removed the stream.
    const stream = this.#instance.find(pushed.labelText) ?? this.#createStream(slice);
    if (stream === undefined) return;
    this.#decideRate(stream, slice, nowMs);
    const countBefore = accepted.length;
    const { lanes } = getViews(batch);
    let { highestLow, highestHigh } = stream;
    let { first } = slice;
    for (let row = first; row < end; row++) {
      const low = lanes[2 * row]!;
      const high = lanes[2 * row + 1]! | 0;
      const isNewest = high > highestHigh || (high === highestHigh && low >= highestLow);
      const isAccepted =
        this.#admitsSize(stream, slice, row, nowMs) &&
        (isNewest || this.#admitsTime(slice, row, joinHalves(highestLow, highestHigh)));
      if (!isAccepted) {
        if (row > first) accepted.push(new AcceptedRows(slice, first, row, stream));
        first = row + 1;
      } else if (isNewest) {
        highestLow = low;
        highestHigh = high;
      }
    }
    if (end > first) accepted.push(new AcceptedRows(slice, first, end, stream));
    if (this.#limits.shardStreams.enabled && accepted.length > countBefore && !this.#isCounted) {
      this.#deps.rates.add(stream.tenant, stream, countLineBytes(pushed));
      this.#isCounted = true;
    }
  }

  /** Returns the push's error, if any. Call it after the last slice. */
  rejection(): BadRequest | undefined {
    this.#beginStream(undefined);
    return this.#errors.length > 0 ? mergeRejections(this.#errors) : undefined;
  }

  #beginStream(pushed: PushStream | undefined): void {
    if (this.#rejections !== undefined) {
      const { labelText } = this.#pushed!;
      const total = countRows(this.#pushed!);
      const { tenant } = this.#instance;
      this.#errors.push(createStreamError({ tenant, labelText, ...this.#rejections, total }));
    }
    this.#pushed = pushed;
    this.#rejections = this.#rateError = undefined;
    this.#isRateDecided = this.#isCounted = false;
  }

  /** With sharding, and above the burst, a push that is limited line by line would always be cut short. */
  #decideRate(stream: Stream, { pushed, first }: StreamSlice, nowMs: number): void {
    const rate = this.#rate;
    if (rate === undefined || first !== rangeOf(pushed).first) return;
    const bytes = countLineBytes(pushed);
    this.#isRateDecided = this.#limits.shardStreams.enabled || bytes > rate.burst;
    if (this.#isRateDecided && !this.#takeTokens(stream, bytes, nowMs))
      this.#rateError = formatStreamRateExceeded(rate.rate, stream.labelText, bytes);
  }

  #admitsSize(stream: Stream, slice: StreamSlice, row: number, nowMs: number): boolean {
    const rate = this.#rate;
    if (rate === undefined) return true;
    const bytes = slice.batch.ends[row]! - slice.batch.starts[row]!;
    if (this.#isRateDecided ? !this.#rateError : this.#takeTokens(stream, bytes, nowMs))
      return true;
    const text = this.#rateError ?? formatStreamRateExceeded(rate.rate, stream.labelText, bytes);
    return this.#reject(slice, row, "per_stream_rate_limit", text);
  }

  #takeTokens(stream: Stream, bytes: number, nowMs: number): boolean {
    stream.rateLimitBucket ??= new TokenBucket(this.#rate!.burst, nowMs);
    return stream.rateLimitBucket.take(bytes, this.#rate!, nowMs);
  }

  /** Call it for a row that is older than its stream's newest. */
  #admitsTime(slice: StreamSlice, row: number, newest: bigint): boolean {
    const { settings } = this.#deps;
    if (!this.#limits.unorderedWrites)
      return this.#reject(slice, row, "out_of_order", OUT_OF_ORDER);
    if (settings.acceptLateLines) return true;
    const time = slice.batch.times[row]!;
    const oldest = newest - lateWindow(settings);
    if (time >= oldest) return true;
    return this.#reject(slice, row, "too_far_behind", formatTooFarBehind(time, oldest));
  }

  #reject({ batch }: StreamSlice, row: number, reason: RejectionReason, text: string): false {
    const last = { time: batch.times[row]!, reason, text };
    const rejections = (this.#rejections ??= { listed: [], last, rejected: 0 });
    if (rejections.listed.length < this.#deps.settings.maxReturnedStreamErrors)
      rejections.listed.push(last);
    rejections.last = last;
    rejections.rejected++;
    this.#discard(reason, 1, batch.ends[row]! - batch.starts[row]!);
    return false;
  }

  #createStream(slice: StreamSlice): Stream | undefined {
    const { labels, labelText } = slice.pushed;
    const instance = this.#instance;
    const { tenant } = instance;
    const { meter, ring } = this.#deps;
    const { limit, streams } = computeStreamLimit(this.#limits, ring?.());
    if (instance.streamCount >= streams) {
      this.#discard("stream_limit", countRows(slice), countLineBytes(slice));
      this.#errors.push(createStreamLimitError(tenant, limit, countRows(slice)));
      return undefined;
    }
    meter.count("loki_ingester_streams_created_total", 1, { tenant });
    return instance.create(labels, labelText);
  }

  #discard(reason: string, lines: number, bytes: number): void {
    const { meter } = this.#deps;
    const labels = { reason, tenant: this.#instance.tenant };
    meter.count("loki_discarded_samples_total", lines, labels);
    meter.count("loki_discarded_bytes_total", bytes, labels);
  }
}

/** The size of the cluster, which determines one ingester's share of a global stream limit. */
export interface RingSize {
  readonly ingesters: number;
  readonly replicationFactor: number;
}

const STANDALONE: RingSize = { ingesters: 1, replicationFactor: 1 };

/**
 * Returns the smaller of the per-ingester limit and this ingester's share of the global limit. A
 * setting of 0 means no limit.
 */
function computeStreamLimit(
  { maxStreamsPerUser, maxGlobalStreamsPerUser }: Limits,
  { ingesters, replicationFactor } = STANDALONE,
) {
  const local = maxStreamsPerUser || Infinity;
  const share = Math.floor((maxGlobalStreamsPerUser / ingesters) * replicationFactor) || Infinity;
  return local < share
    ? ({ limit: "max_streams_per_user", streams: local } as const)
    : ({ limit: "max_global_streams_per_user", streams: share } as const);
}
