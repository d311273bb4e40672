/**
 * The distributor is the first stop of every push. It decodes the body, validates it against the
 * tenant's limits, applies the rate limit, splits very fast streams into shards, and forwards the
 * result to the ingesters, which store it.
 */

import { returnBuffer } from "../../lib/bytes/buffer-pool.ts";
import { release } from "../../lib/bytes/release.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import {
  runStepsPaced,
  runStepsSync,
  StepCounter,
  type Steps,
} from "../../lib/concurrency/steps.ts";
import { lineBytes } from "../../model/block.ts";
import { BadRequest, LimitExceeded, withSettingName } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import { BatchStream, type PushStream } from "../../model/push.ts";
import { rangeOf } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { StreamRateLookup } from "../../ports/stream-rates.ts";
import { openBody, openOtlpBody, type PushBody, type ReceivedBytes } from "../codec/body.ts";
import { sharedLabelCache } from "../codec/label-cache.ts";
import { compileOtlpRules } from "../codec/otlp-rules.ts";
import { OtlpStreamsBuilder } from "../codec/otlp-streams.ts";
import type { PlainPush } from "../codec/push-kernel.ts";
import type { RawStream } from "../codec/raw-stream.ts";
import { withLevels } from "./detect-level.ts";
import { addDiscoveredFields } from "./discover-fields.ts";
import { keepEqualLines } from "./equal-lines.ts";
import { checkPlainPush } from "./plain-push.ts";
import { RateLimiter } from "./rate-limit.ts";
import {
  countAccepted,
  countDiscarded,
  countLinesAndBytes,
  countReceived,
} from "./received-metrics.ts";
import { ingestionBlocked } from "./rejections.ts";
import { COPIES_PER_REPLICA, STREAM_OVERHEAD_BYTES } from "./ring-pusher.ts";
import { StreamSharder, shardByTime } from "./shard-streams.ts";
import { type ValidationContext, type ValidationResult, validate } from "./validate.ts";

export interface DistributorOptions {
  readonly pusher: Pusher;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly meter: Meter;
  readonly logger: Logger;
  /** The maximum size of a push after decompression. */
  readonly maxDecompressedBytes: number;
  /** The part of the memory budget for pushes in flight. */
  readonly memory?: MemoryHolder;
  /** The number of ingesters in other processes that receive each line. It defaults to none. */
  readonly remoteReplicas?: number;
  /** Returns the number of distributors that share a tenant's rate limit. It defaults to one. */
  readonly distributors?: () => number;
  /** Looks up the current rate of a stream. If it is omitted, streams are not sharded by rate. */
  readonly streamRates?: StreamRateLookup;
  /** The `ingester.max_chunk_age` setting. It defaults to two hours. */
  readonly maxChunkAgeMs?: number;
}

/** OTLP's partial success: some records were rejected and the rest stored. */
export interface PartialSuccess {
  readonly rejectedRecords: number;
  readonly message: string;
}

interface Push {
  readonly format: "loki" | "otlp";
  readonly tenant: Tenant;
  readonly limits: Limits;
  readonly body: PushBody;
}

interface DecompressedBody {
  readonly size: number;
  /** Nothing is decoded until these steps run. */
  readonly decode: Steps<PushStream[]>;
  readonly protobuf?: ReceivedBytes | undefined;
}

interface ProcessedPush {
  /** The buffer that the decoded lines of a Loki push are views of. */
  readonly buffer: Uint8Array | undefined;
  /** Settles when the ingesters have responded. */
  readonly result: ValidationResult | Promise<ValidationResult>;
}

const LARGE_PUSH_BYTES = 64 << 10;
/** A push of up to this size fits into one time slice, so its steps need not read the clock. */
const MAX_UNPACED_BYTES = 8 << 10;

/** Besides its body, a push is in memory as decoded columns, and as a WAL record or gRPC message. */
const DECODED_COPIES = 2;

/** Parsing this much of a label set takes about as long as decoding a row. */
const LABEL_CHARS_PER_ROW = 32;

const DEFAULT_CHUNK_AGE_MS = 2 * 3_600_000;

export class Distributor {
  readonly memory: MemoryHolder | undefined;
  readonly #options: DistributorOptions;
  /**
   * Large pushes are decoded one at a time, because reordering them would force the ingester to
   * sort lines.
   */
  readonly #largePushLock = new Semaphore(1);
  readonly #rateLimiter: RateLimiter;
  readonly #sharder: StreamSharder | undefined;

  constructor(options: DistributorOptions) {
    this.#options = options;
    this.memory = options.memory;
    this.#rateLimiter = new RateLimiter(options.clock, options.distributors);
    const { streamRates, meter, logger } = options;
    if (streamRates !== undefined) {
      const getRate = streamRates.getRate.bind(streamRates);
      this.#sharder = new StreamSharder({ getRate, meter, logger });
    }
  }

  /**
   * Stores a push, or throws BadRequest or LimitExceeded. If only some entries are rejected, the
   * rest are still stored.
   */
  async push(tenant: Tenant, body: PushBody): Promise<void> {
    const limits = this.#options.limits.forTenant(tenant);
    const { buffer, result } = await this.#processInOrder({ format: "loki", tenant, limits, body });
    const { rejection } = await result;
    // `returnsRows` means that the pusher has finished with the rows, so their buffer can be reused
    // now. Waiting for the garbage collector would double memory use under load.
    if (this.#options.pusher.returnsRows && buffer !== undefined) returnBuffer(buffer);
    if (rejection !== undefined) throw rejection;
  }

  /**
   * Like `push`, for OTLP. A partial rejection is returned rather than thrown, since clients take
   * an error as the loss of all records.
   */
  async pushOtlp(tenant: Tenant, body: PushBody): Promise<PartialSuccess | undefined> {
    const limits = this.#options.limits.forTenant(tenant);
    const { result } = await this.#processInOrder({ format: "otlp", tenant, limits, body });
    const { lines, rejection, rejectedLines } = await result;
    if (rejection === undefined) return undefined;
    if (lines === 0 || rejection.status !== 400) throw rejection;
    return { rejectedRecords: rejectedLines, message: rejection.message };
  }

  /** Processes a small push at once, and a large one after its tenant's earlier large pushes. */
  async #processInOrder(push: Push): Promise<ProcessedPush> {
    await this.#options.pusher.gather?.(push.body.bytes.length);
    const pacer = new Pacer(this.#options.clock, undefined, "ingest");
    // A large body queues while compressed, so it keeps its position and holds less memory.
    const smallBody = await this.#decompressIfSmall(push);
    if (smallBody !== undefined) return await this.#process(push, smallBody, pacer);
    const processLarge = async () => {
      await pacer.yield();
      const body = await this.#decompress(push, this.#options.maxDecompressedBytes);
      return await this.#process(push, body, pacer);
    };
    return await this.#largePushLock.run(processLarge, undefined, push.tenant);
  }

  /** Returns undefined for a large push, including a small body that expands into one. */
  async #decompressIfSmall(push: Push): Promise<DecompressedBody | undefined> {
    if (push.body.bytes.length >= LARGE_PUSH_BYTES) return undefined;
    try {
      return await this.#decompress(
        push,
        Math.min(LARGE_PUSH_BYTES, this.#options.maxDecompressedBytes),
      );
    } catch (error) {
      if (error instanceof LimitExceeded && error.limit === "max_decompressed_size")
        return undefined;
      throw error;
    }
  }

  /**
   * Decodes, validates, limits, shards and forwards a push. It does not wait for the ingesters, so
   * that the next large push is decoded while this one is written to the WAL.
   */
  async #process(
    { tenant, limits, body: { reserveDecoded } }: Push,
    body: DecompressedBody,
    pacer: Pacer,
  ): Promise<ProcessedPush> {
    const { clock, meter, remoteReplicas = 0 } = this.#options;
    const runSteps = body.size <= MAX_UNPACED_BYTES ? runStepsSync : runStepsPaced;

    await reserveDecoded?.(body.size * (DECODED_COPIES + COPIES_PER_REPLICA * remoteReplicas));
    const context = { tenant, limits, now: clock.now(), meter };
    const plain = body.protobuf && this.#checkPlain(body.protobuf, context);
    const streams = plain?.streams ?? (await runSteps(body.decode, pacer));
    await reserveDecoded?.(STREAM_OVERHEAD_BYTES * streams.length);
    // All streams of a push share one text buffer, so any of them gives it.
    const buffer = streams[0] && rangeOf(streams[0]).batch.text;
    countReceived(meter, tenant, streams, limits);
    if (this.#isBlocked(tenant, streams, limits)) return { buffer, result: EMPTY_RESULT };

    const validated = plain ? acceptAll(plain) : await runSteps(validate(streams, context), pacer);
    if (validated.streams.length > 0) this.#applyRateLimit(tenant, limits, validated);

    const distinct = plain ? streams : await runSteps(complete(validated.streams, limits), pacer);
    const sharded = this.#shard(tenant, distinct, limits);
    await pacer.step();

    return { buffer, result: this.#forward(tenant, sharded, limits, validated) };
  }

  /** Also frees the buffers that neither path needs any more. */
  #checkPlain(received: ReceivedBytes, context: ValidationContext): PlainPush | undefined {
    const { remoteReplicas = 0 } = this.#options;
    const plain = checkPlainPush(received, context, remoteReplicas > 0);
    if (plain?.batch.received === undefined) release(received.compressed);
    if (plain !== undefined) returnBuffer(received.message);
    return plain;
  }

  async #decompress({ format, body, limits }: Push, maxBytes: number): Promise<DecompressedBody> {
    const { codecs, clock } = this.#options;
    if (format === "loki") {
      const { size, steps, protobuf } = await openBody(body, codecs, maxBytes);
      return { size, decode: this.#decodeLoki(steps, limits), protobuf };
    }
    const builder = new OtlpStreamsBuilder(compileOtlpRules(limits.otlp), clock.now());
    const { size, steps } = await openOtlpBody(body, builder, codecs, maxBytes);
    return { size, decode: this.#decodeOtlp(steps, builder, limits) };
  }

  /**
   * Decodes a push in Loki's format and parses its labels. This is a method rather than a closure,
   * because each new generator function has its own prototype, which would deoptimize callers.
   */
  *#decodeLoki(steps: Steps<RawStream[]>, limits: Limits): Steps<PushStream[]> {
    const streams: PushStream[] = [];
    const counter = new StepCounter();
    for (const raw of yield* steps) {
      const resolved = sharedLabelCache.resolve(raw.labelText, limits.discoverServiceName);
      streams.push(new BatchStream(raw, resolved.labels, resolved.text, resolved));
      if (counter.endsStep(raw.labelText.length / LABEL_CHARS_PER_ROW)) yield;
    }
    return streams;
  }

  *#decodeOtlp(steps: Steps, builder: OtlpStreamsBuilder, limits: Limits): Steps<PushStream[]> {
    yield* steps;
    return builder.take(limits.discoverServiceName);
  }

  /**
   * Returns false unless the tenant's ingestion is blocked. A blocked push throws the configured
   * status, except that status 200 returns true, so that the push is dropped but acknowledged.
   */
  #isBlocked(tenant: Tenant, streams: readonly PushStream[], limits: Limits): boolean {
    const { blockIngestionUntilMs: untilMs, blockIngestionStatusCode: status } = limits;
    if (untilMs <= this.#options.clock.nowMs()) return false;
    const { reason, text } = ingestionBlocked(tenant, untilMs, status);
    countDiscarded(this.#options.meter, tenant, reason, countLinesAndBytes(streams));
    if (status === 200) return true;
    const message = withSettingName(text, "limits_config.block_ingestion_until");
    throw new LimitExceeded("block_ingestion_until", message, { status });
  }

  #applyRateLimit(tenant: Tenant, limits: Limits, push: ValidationResult): void {
    try {
      this.#rateLimiter.take(tenant, limits, push);
    } catch (error) {
      if (error instanceof LimitExceeded)
        countDiscarded(this.#options.meter, tenant, "rate_limited", push);
      throw error;
    }
  }

  /** Shards streams by time, then by rate. */
  #shard(tenant: Tenant, streams: readonly PushStream[], limits: Limits): readonly PushStream[] {
    const { shardStreams } = limits;
    const { clock, maxChunkAgeMs = DEFAULT_CHUNK_AGE_MS } = this.#options;
    const { timeShardsAfterMs } = shardStreams;
    const timeSharded =
      timeShardsAfterMs === undefined || maxChunkAgeMs <= 0
        ? streams
        : streams.flatMap((stream) =>
            shardByTime(stream, {
              recentMs: clock.nowMs() - timeShardsAfterMs,
              // Ingesters accept out-of-order entries within half of the maximum chunk age.
              lengthMs: maxChunkAgeMs / 2,
            }),
          );
    if (this.#sharder === undefined || !shardStreams.enabled) return timeSharded;
    return this.#sharder.shard(tenant, timeSharded, shardStreams);
  }

  /** Sends the streams to the ingesters and adds their rejection, if any, to the result. */
  async #forward(
    tenant: Tenant,
    streams: readonly PushStream[],
    limits: Limits,
    validated: ValidationResult,
  ): Promise<ValidationResult> {
    const { pusher, clock, meter } = this.#options;
    try {
      if (streams.length > 0) await pusher.push(tenant, streams);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      const merged = mergeRejection(error, validated);
      countAccepted(meter, tenant, merged);
      return merged;
    }
    countAccepted(meter, tenant, validated);
    if (limits.simulatedPushLatencyMs > 0) await clock.sleep(limits.simulatedPushLatencyMs);
    return validated;
  }
}

const EMPTY_RESULT: ValidationResult = {
  streams: [],
  lines: 0,
  bytes: 0,
  rejection: undefined,
  rejectedLines: 0,
};

function acceptAll({ streams, batch }: PlainPush): ValidationResult {
  const bytes = lineBytes(batch) + batch.sentMetadataBytes[batch.rows]!;
  return { streams, lines: batch.rows, bytes, rejection: undefined, rejectedLines: 0 };
}

/**
 * Adds an ingester's rejection to the validation result. If validation also rejected entries, the
 * ingester's status wins and its message comes first, because Loki reports only the ingester's.
 */
function mergeRejection(rejection: BadRequest, validated: ValidationResult): ValidationResult {
  const { lines, rejection: validationError } = validated;
  // A rejection without an entry count applies to all forwarded lines.
  const { status, message, entries = lines } = rejection;
  return {
    ...validated,
    lines: lines - entries,
    // The ingester reports no sizes, so its rejected lines count as average ones.
    bytes: Math.round((validated.bytes * (lines - entries)) / lines),
    rejectedLines: validated.rejectedLines + entries,
    rejection:
      validationError === undefined
        ? rejection
        : new BadRequest(`${message}\n${validationError.message}`, { status }),
  };
}

/** Makes the changes that valid streams need before they are stored. */
function* complete(streams: readonly PushStream[], limits: Limits): Steps<readonly PushStream[]> {
  const enriched = yield* addDiscoveredMetadata(streams, limits);
  // Under ordered writes, a moved line would get the next push's lines of its time rejected.
  return limits.unorderedWrites ? yield* keepEqualLines(enriched) : enriched;
}

/**
 * Adds discovered fields and log levels as metadata. It runs after validation, because limits apply
 * only to what the client sent.
 */
function* addDiscoveredMetadata(
  streams: readonly PushStream[],
  limits: Limits,
): Steps<readonly PushStream[]> {
  const { discoverFields, discoverLogLevels, allowStructuredMetadata } = limits;
  const discoversAny = discoverLogLevels || discoverFields.length > 0;
  if (!allowStructuredMetadata || !discoversAny) return streams;
  let result = streams;
  if (discoverFields.length > 0) {
    const withFields: PushStream[] = [];
    for (const stream of streams) {
      const rows = yield* addDiscoveredFields(stream.rows, stream.labels, discoverFields);
      withFields.push({ ...stream, rows });
      yield;
    }
    result = withFields;
  }
  return discoverLogLevels ? yield* withLevels(result, limits) : result;
}
