/**
 * The three steps in which the ingester handles a push:
 * 1. `splitPush` cuts it into batches, so that a large push does not block the event loop.
 * 2. `PushAppender` appends a batch to the tenant's in-memory streams and applies the limits.
 * 3. `PushWalWriter` writes the accepted rows to the write-ahead log (WAL).
 */

import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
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
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { RowBuffer } from "../../storage/chunk/row-generation.ts";
import {
  BatchGroup,
  type EntriesToLog,
  encodeEntries,
  encodeSeries,
} from "../../storage/wal/record.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import {
  type AppendResult,
  appendRows,
  isDuplicateRow,
  lateWindow,
  type PushRateDecision,
  rateLimitWholePush,
} from "./append.ts";
import type { ChunkFactory } from "./chunk-factory.ts";
import { estimateGrowth } from "./chunk-memory.ts";
import type { Instance } from "./instance.ts";
import {
  createStreamError,
  createStreamLimitError,
  mergeRejections,
  type RejectedEntry,
} from "./rejections.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk, Stream } from "./stream.ts";
import type { StreamRates } from "./stream-rates.ts";

export interface AppenderDeps {
  readonly settings: IngesterSettings;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly ring?: () => RingSize;
  readonly rates: StreamRates;
  readonly chunkFactory: ChunkFactory;
}

/** A batch that is in memory but not yet in the WAL. */
export interface AppendedBatch {
  /** Streams that need a series record. */
  readonly newSeries: ReadonlySet<Stream>;
  /** The streams that accepted rows. `logged[i]` is the stream of `groups[i]`. */
  readonly logged: readonly Stream[];
  readonly groups: readonly EntriesToLog[];
  /** For each group, `AppendResult.extended`. */
  readonly extended: readonly (MemChunk | undefined)[];
  /** Compressed bytes of the chunks that this batch filled. */
  readonly filledChunkBytes: number;
  /** The memory that it has added to the chunks. */
  readonly grownBytes: number;
}

/**
 * State shared by all slices of the stream being appended. Their rejections form one error.
 * `isCounted` is set once the push has been added to the stream's rate, which must happen only
 * once.
 */
interface CurrentStream {
  readonly pushed: PushStream;
  pushRate?: PushRateDecision;
  isCounted?: true;
  rejections?: { listed: RejectedEntry[]; last: RejectedEntry; rejected: number };
}

export class PushAppender {
  readonly #deps: AppenderDeps;
  readonly #instance: Instance;
  readonly #limits: Limits;
  readonly #lateWindow: bigint;
  readonly #hasWal: boolean;
  readonly #errors: BadRequest[] = [];
  #current: CurrentStream | undefined;

  constructor(deps: AppenderDeps, instance: Instance, { hasWal }: { hasWal: boolean }) {
    this.#deps = deps;
    this.#instance = instance;
    this.#limits = deps.limits.forTenant(instance.tenant);
    this.#lateWindow = lateWindow(deps.settings);
    this.#hasWal = hasWal;
  }

  /**
   * Appends a batch to memory and returns what must be written to the WAL. Streams are looked up
   * again for each batch, since a flush in between may have removed them.
   */
  appendBatch(batch: readonly StreamSlice[], rowBuffer?: RowBuffer): AppendedBatch {
    const newSeries = new Set<Stream>();
    const logged: Stream[] = [];
    const groups: EntriesToLog[] = [];
    const extended: (MemChunk | undefined)[] = [];
    const nowMs = this.#deps.clock.ticksMs();
    let filledChunkBytes = 0;
    let grownBytes = 0;
    const find = ({ pushed }: StreamSlice) => this.#instance.find(pushed.labelText);
    // The loops are short and separate so that the processor can wait for many cache misses at once.
    const known = batch.map(find);
    const lastChunks = known.map((stream) => stream?.chunks.at(-1));
    const bytesBefore = lastChunks.map((chunk) => chunk?.builder.bufferBytes ?? 0);
    for (let index = 0; index < batch.length; index++) {
      const slice = batch[index]!;
      // An earlier slice may have created the stream.
      const stream = known[index] ?? find(slice) ?? this.#createStream(slice);
      if (stream === undefined) continue;
      if (stream.needsSeriesRecord) newSeries.add(stream);
      const appended = this.#append(stream, slice, nowMs, rowBuffer);
      filledChunkBytes += appended.filledChunkBytes;
      const chunk = lastChunks[index];
      grownBytes +=
        chunk !== undefined && chunk === appended.extended
          ? Math.max(0, chunk.builder.bufferBytes - bytesBefore[index]!)
          : estimateGrowth(slice);
      if (appended.count === 0) continue;
      if (this.#hasWal) stream.unloggedCounter = stream.entryCount;
      logged.push(stream);
      extended.push(appended.extended);
      const group = new BatchGroup(slice, stream.fingerprint, stream.entryCount);
      if (appended.rows !== undefined) group.selection = appended.rows;
      groups.push(group);
    }
    return { newSeries, logged, groups, extended, filledChunkBytes, grownBytes };
  }

  /** Returns the push's error, if any. Call it after the last batch. */
  rejection(): BadRequest | undefined {
    this.#endStream();
    return this.#errors.length > 0 ? mergeRejections(this.#errors) : undefined;
  }

  #append(stream: Stream, slice: StreamSlice, nowMs: number, rowBuffer?: RowBuffer): AppendResult {
    const { pushed } = slice;
    const { settings, rates, chunkFactory } = this.#deps;
    const { tenant } = this.#instance;
    const { perStreamRateLimit, perStreamRateLimitBurst, shardStreams } = this.#limits;
    if (this.#current?.pushed !== pushed) this.#endStream();
    const current = (this.#current ??= { pushed });
    const burst = Math.max(perStreamRateLimitBurst, 1);
    const rate = perStreamRateLimit > 0 ? { rate: perStreamRateLimit, burst } : undefined;
    // Line by line, a push above the burst would be cut short at every retry.
    const isFirstSlice = slice.first === rangeOf(pushed).first;
    if (shardStreams.enabled || (isFirstSlice && countLineBytes(pushed) > burst))
      current.pushRate ??= rateLimitWholePush(stream, pushed, { rate, nowMs });
    const appended = appendRows(stream, slice, {
      nowMs,
      window: this.#lateWindow,
      acceptsLate: settings.acceptLateLines,
      ordered: !this.#limits.unorderedWrites,
      pushRate: current.pushRate,
      rate,
      maxListedErrors: settings.maxReturnedStreamErrors - (current.rejections?.listed.length ?? 0),
      newChunk: chunkFactory,
      settings,
      rowBuffer,
    });
    if (shardStreams.enabled && appended.count > 0 && !current.isCounted) {
      rates.add(tenant, stream, countLineBytes(pushed));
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
    const { labelText } = current.pushed;
    const total = countRows(current.pushed);
    const { tenant } = this.#instance;
    this.#errors.push(createStreamError({ tenant, labelText, ...current.rejections, total }));
  }

  #createStream(slice: StreamSlice): Stream | undefined {
    const { pushed } = slice;
    const instance = this.#instance;
    const { tenant } = instance;
    const { meter, ring } = this.#deps;
    const { limit, streams } = computeStreamLimit(this.#limits, ring?.());
    if (instance.streamCount >= streams) {
      this.#endStream();
      this.#discard("stream_limit", countRows(slice), countLineBytes(slice));
      this.#errors.push(createStreamLimitError(tenant, limit, countRows(slice)));
      return undefined;
    }
    const stream = instance.create(pushed.labels, pushed.labelText);
    stream.needsSeriesRecord = this.#hasWal;
    meter.count("loki_ingester_streams_created_total", 1, { tenant });
    return stream;
  }

  #discard(reason: string, lines: number, bytes: number): void {
    const { meter } = this.#deps;
    const labels = { reason, tenant: this.#instance.tenant };
    meter.count("loki_discarded_samples_total", lines, labels);
    meter.count("loki_discarded_bytes_total", bytes, labels);
  }
}

/** Consecutive rows of one pushed stream. */
class StreamSlice extends BatchRows {
  readonly pushed: PushStream;

  constructor({ batch, first, end }: RowRange, pushed: PushStream) {
    super(batch, first, end);
    this.pushed = pushed;
  }
}

/**
 * The amount of work per batch. One unit is the work for a short line, about 0.25 µs, so Promtail's
 * 1 MB push fits in one batch.
 */
const BATCH_WEIGHT = 32_768;
/** This many line bytes cost one unit, as does a metadata pair. */
const LINE_BYTES_PER_WEIGHT = 128;
const STREAM_WEIGHT = 32;

/**
 * Splits a push into one or more batches, preserving row order. Each is appended and logged like a
 * separate push, so checkpoints and flushes may interleave. After a crash, the first batches of an
 * unacknowledged push may survive; a retry is deduplicated.
 */
export function* splitPush(streams: readonly PushStream[]): Generator<StreamSlice[]> {
  let batch: StreamSlice[] = [];
  let remainingWeight = BATCH_WEIGHT;
  for (const pushed of streams) {
    const range = rangeOf(pushed);
    let { first } = range;
    do {
      if (remainingWeight <= 0) {
        yield batch;
        batch = [];
        remainingWeight = BATCH_WEIGHT;
      }
      const { end, weight } = findSliceEnd(range, first, remainingWeight);
      batch.push(new StreamSlice({ batch: range.batch, first, end }, pushed));
      remainingWeight -= STREAM_WEIGHT + weight;
      first = end;
    } while (first < range.end);
  }
  yield batch;
}

/**
 * Takes rows from `first` until their weight reaches the limit. Returns the exclusive end row and
 * the weight taken.
 */
function findSliceEnd(
  { batch: rows, end: rangeEnd }: RowRange,
  first: number,
  maxWeight: number,
): { end: number; weight: number } {
  const { starts, ends } = rows;
  const pairStarts = rows.metadata?.pairStarts;
  let end = first;
  let weight = 0;
  for (; end < rangeEnd && weight < maxWeight; end++) {
    weight += 1 + (((ends[end]! - starts[end]!) / LINE_BYTES_PER_WEIGHT) | 0);
    if (pairStarts !== undefined) weight += pairStarts[end + 1]! - pairStarts[end]!;
  }
  if (end === rangeEnd) return { end, weight };
  // A duplicate stays in the batch of its original, where it can be detected.
  const lines = { ...rows, lanes: toLanes(rows.times) };
  while (end < rangeEnd && isDuplicateRow(rows, lines, end - 1, end)) end++;
  return { end, weight };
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

/** The number of record buffers pooled between pushes. */
const MAX_POOLED_WRITERS = 8;

/** Writes a batch to the WAL: a series record with the labels of new streams, then the entries. */
export class PushWalWriter {
  readonly #writers: ByteWriter[] = [];

  /** Resolves once the batch has been written to the WAL. */
  async write(
    wal: WalWriter | undefined,
    tenant: Tenant,
    { newSeries, groups }: AppendedBatch,
  ): Promise<void> {
    if (wal === undefined || (newSeries.size === 0 && groups.length === 0)) return;
    const series = Array.from(newSeries, ({ fingerprint, labels }) => ({
      ref: fingerprint,
      labels,
    }));
    const out = this.#writers.pop() ?? new ByteWriter(4 << 10);
    const records: Uint8Array[] = [];
    if (series.length > 0) encodeSeries(out, { tenant, series });
    const seriesEnd = out.size;
    if (groups.length > 0) encodeEntries(out, tenant, groups);
    if (seriesEnd > 0) records.push(out.view().subarray(0, seriesEnd));
    if (out.size > seriesEnd) records.push(out.view(seriesEnd));
    try {
      await wal.log(records);
    } finally {
      out.reset();
      if (this.#writers.length < MAX_POOLED_WRITERS) this.#writers.push(out);
    }
  }
}
