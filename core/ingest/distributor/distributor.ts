/**
 * The push path: decodes, validates, rate-limits and shards a push, then forwards it to the
 * ingesters.
 */

import { returnBuffer } from "../../lib/bytes/buffer-pool.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { runStepsPaced, type Steps } from "../../lib/concurrency/steps.ts";
import type { Block } from "../../model/block.ts";
import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { StreamRateLookup } from "../../ports/stream-rates.ts";
import { openBody, openOtlpBody, type PushBody } from "../codec/body.ts";
import { LabelCache, type ParsedLabels } from "../codec/label-cache.ts";
import { compileOtlpRules } from "../codec/otlp-rules.ts";
import { OtlpStreams } from "../codec/otlp-streams.ts";
import type { RawStream } from "../codec/raw-stream.ts";
import { withServiceName } from "../codec/service-name.ts";
import { withLevels } from "./detect-level.ts";
import { withFields } from "./discover-fields.ts";
import { RateLimiter } from "./rate-limit.ts";
import { countLinesAndBytes, countReceived } from "./received-metrics.ts";
import { ingestionBlocked } from "./rejections.ts";
import { StreamSharder } from "./shard-streams.ts";
import { shardByTime } from "./time-shards.ts";
import { type ValidationResult, validate } from "./validate.ts";

export interface DistributorOptions {
  readonly pusher: Pusher;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly meter: Meter;
  readonly logger: Logger;
  /** The maximum size of a push after decompression. */
  readonly bodyBytesMax: number;
  /** How many distributors share a tenant's rate; one unless a ring says so. */
  readonly distributors?: () => number;
  /** Without it, streams are not sharded by rate. */
  readonly streamRates?: StreamRateLookup;
  /** `ingester.max_chunk_age`; Loki's default when left out. */
  readonly chunkAgeMaxMs?: number;
}

/** OTLP's partial success: some records were rejected and the rest stored. */
export interface PartialSuccess {
  readonly rejectedRecords: number;
  readonly message: string;
}

const LARGE_BYTES = 64 << 10;

const CHUNK_AGE_MS = 2 * 3_600_000;

export class Distributor {
  readonly #options: DistributorOptions;
  readonly #labels = new LabelCache();
  /**
   * Large pushes are decoded one at a time, because reordering them would force the ingester to
   * sort lines.
   */
  readonly #largePushLock = new Semaphore(1);
  readonly #rateLimiter: RateLimiter;
  readonly #sharder: StreamSharder | undefined;

  constructor(options: DistributorOptions) {
    this.#options = options;
    this.#rateLimiter = new RateLimiter(options.clock, options.distributors);
    const { streamRates, meter, logger } = options;
    if (streamRates !== undefined) {
      const rateOf = streamRates.rateOf.bind(streamRates);
      this.#sharder = new StreamSharder({ rateOf, meter, logger });
    }
  }

  /**
   * Stores a push, or throws BadRequest or LimitExceeded. If only some entries are rejected, the
   * rest are still stored.
   */
  async push(tenant: Tenant, body: PushBody): Promise<void> {
    const { codecs, bodyBytesMax, limits: tenantLimits, pusher } = this.#options;
    const limits = tenantLimits.of(tenant);
    const streams: PushStream[] = [];
    const { rejection } = await this.#store(tenant, body, limits, async () => {
      const { size, steps } = await openBody(body, codecs, bodyBytesMax);
      return { size, steps: this.#read(steps, limits, streams) };
    });
    const text = streams.at(-1)?.rows.text;
    // Left to the garbage collector, these buffers would double memory use under load.
    if (pusher.returnsRows && text !== undefined) returnBuffer(text);
    if (rejection !== undefined) throw rejection;
  }

  /**
   * Like `push`, for OTLP. A partial rejection is returned rather than thrown, since clients take
   * an error as the loss of all records.
   */
  async pushOtlp(tenant: Tenant, body: PushBody): Promise<PartialSuccess | undefined> {
    const { codecs, bodyBytesMax, limits: tenantLimits, clock } = this.#options;
    const limits = tenantLimits.of(tenant);
    const builder = new OtlpStreams(compileOtlpRules(limits.otlp), clock.now());
    const { lines, rejection, rejectedLines } = await this.#store(
      tenant,
      body,
      limits,
      async () => {
        const { size, steps } = await openOtlpBody(body, builder, codecs, bodyBytesMax);
        return { size, steps: this.#readOtlp(steps, builder, limits) };
      },
    );
    if (rejection === undefined) return undefined;
    if (lines === 0 || rejection.status !== 400) throw rejection;
    return { rejectedRecords: rejectedLines, message: rejection.message };
  }

  /** Not a closure: each generator function has its own prototype, which would deoptimize callers. */
  *#read(steps: Steps<RawStream[]>, limits: Limits, streams: PushStream[]): Steps<PushStream[]> {
    for (const { labelText, rows } of yield* steps) {
      streams.push(toPushStream(this.#labels.get(labelText), rows, limits));
      yield;
    }
    return streams;
  }

  *#readOtlp(steps: Steps, builder: OtlpStreams, limits: Limits): Steps<PushStream[]> {
    yield* steps;
    return builder.take().map(({ labels, labelText, rows, isNamed }) => {
      return isNamed
        ? { labels, labelText, rows }
        : toPushStream({ labels, text: labelText }, rows, limits);
    });
  }

  /** Stores the valid entries and reports the rejected ones. */
  async #store(
    tenant: Tenant,
    body: PushBody,
    limits: Limits,
    decompress: () => Promise<{ size: number; steps: Steps<PushStream[]> }>,
  ): Promise<ValidationResult> {
    const { clock } = this.#options;
    const pacer = new Pacer(clock, undefined, "ingest");
    // A large body queues while compressed, so it keeps its position and holds less memory.
    const opened = body.bytes.length < LARGE_BYTES ? await decompress() : undefined;
    const forward = async () => {
      if (opened === undefined) await pacer.yield();
      const { steps } = opened ?? (await decompress());
      return await runStepsPaced(this.#forward(tenant, steps, limits), pacer);
    };
    const isLarge = opened === undefined || opened.size >= LARGE_BYTES;
    const { validated, answer } = await (isLarge ? this.#largePushLock.run(forward) : forward());
    if (validated === EMPTY_RESULT) return EMPTY_RESULT;
    const rejection = await answer;
    if (rejection !== undefined) return mergeRejection(rejection, validated);
    if (limits.simulatedPushLatencyMs > 0) await clock.sleep(limits.simulatedPushLatencyMs);
    return validated;
  }

  /**
   * Ends once the streams are handed to the pusher. `answer` resolves to the pusher's rejection, if
   * any.
   */
  *#forward(
    tenant: Tenant,
    reading: Steps<PushStream[]>,
    limits: Limits,
  ): Steps<{ validated: ValidationResult; answer?: Promise<BadRequest | undefined> }> {
    const { clock, meter, pusher } = this.#options;
    const streams = yield* reading;
    countReceived(meter, tenant, streams, limits);
    if (this.#isBlocked(tenant, streams, limits)) return { validated: EMPTY_RESULT };
    const validated = yield* validate(streams, { tenant, limits, now: clock.now(), meter });
    if (validated.streams.length === 0) return { validated };
    this.#applyRateLimit(tenant, limits, validated);
    const stored = this.#shard(
      tenant,
      yield* addDiscoveredMetadata(validated.streams, limits),
      limits,
    );
    yield;
    return { validated, answer: pusher.push(tenant, stored).then(noRejection, asRejection) };
  }

  /** Shards streams by time, then by rate. */
  #shard(tenant: Tenant, streams: readonly PushStream[], limits: Limits): readonly PushStream[] {
    const { shardStreams } = limits;
    const { clock, chunkAgeMaxMs = CHUNK_AGE_MS } = this.#options;
    const { timeShardsAfterMs } = shardStreams;
    const timed =
      timeShardsAfterMs === undefined || chunkAgeMaxMs <= 0
        ? streams
        : streams.flatMap((stream) =>
            shardByTime(stream, {
              recentMs: clock.nowMs() - timeShardsAfterMs,
              lengthMs: chunkAgeMaxMs / 2,
            }),
          );
    if (this.#sharder === undefined || !shardStreams.enabled) return timed;
    return this.#sharder.shard(tenant, timed, shardStreams);
  }

  /**
   * Throws the configured status while ingestion is blocked. With status 200 the push is dropped
   * but acknowledged.
   */
  #isBlocked(tenant: Tenant, streams: readonly PushStream[], limits: Limits): boolean {
    const { blockIngestionUntilMs: untilMs, blockIngestionStatusCode: status } = limits;
    const { clock, meter } = this.#options;
    if (untilMs <= clock.nowMs()) return false;
    const { reason, text } = ingestionBlocked(tenant, untilMs, status);
    const [lines, bytes] = countLinesAndBytes(streams);
    meter.count("loki_discarded_samples_total", lines, { reason, tenant });
    meter.count("loki_discarded_bytes_total", bytes, { reason, tenant });
    if (status === 200) return true;
    throw new LimitExceeded("block_ingestion_until", text, { status });
  }

  #applyRateLimit(tenant: Tenant, limits: Limits, push: ValidationResult): void {
    try {
      this.#rateLimiter.take(tenant, limits, push);
    } catch (error) {
      if (error instanceof LimitExceeded) {
        const labels = { reason: "rate_limited", tenant };
        this.#options.meter.count("loki_discarded_samples_total", push.lines, labels);
        this.#options.meter.count("loki_discarded_bytes_total", push.bytes, labels);
      }
      throw error;
    }
  }
}

// Merges the ingester's rejection of a push with the distributor's own.

const EMPTY_RESULT: ValidationResult = {
  streams: [],
  lines: 0,
  bytes: 0,
  rejection: undefined,
  rejectedLines: 0,
};

const noRejection = () => undefined;

/** Returns a client error as a value and rethrows any other error. */
function asRejection(error: unknown): BadRequest {
  if (error instanceof BadRequest) return error;
  throw error;
}

/** The ingester's rejection sets the status and comes first, since Loki reports only that one. */
function mergeRejection(rejection: BadRequest, validated: ValidationResult): ValidationResult {
  const { lines, rejection: before } = validated;
  const { status, message, entries = lines } = rejection;
  return {
    ...validated,
    lines: lines - entries,
    rejectedLines: validated.rejectedLines + entries,
    rejection:
      before === undefined
        ? rejection
        : new BadRequest(`${message}\n${before.message}`, { status }),
  };
}

// Adds the service name, log levels and fields that Loki 3 discovers.

/** Builds a push stream, with `service_name` if the tenant enables it. */
function toPushStream(labels: ParsedLabels, rows: Block, limits: Limits): PushStream {
  const set = withServiceName(labels, limits.discoverServiceName);
  return { labels: set.labels, labelText: set.text, rows };
}

/** Runs after validation, because limits apply only to what the client sent. */
function* addDiscoveredMetadata(
  streams: readonly PushStream[],
  limits: Limits,
): Steps<readonly PushStream[]> {
  const { discoverFields, discoverLogLevels, allowStructuredMetadata } = limits;
  if (!allowStructuredMetadata) return streams;
  const result: PushStream[] = [];
  for (const stream of streams) {
    let { rows } = stream;
    if (discoverFields.length > 0) rows = yield* withFields(rows, stream.labels, discoverFields);
    if (discoverLogLevels) rows = yield* withLevels(rows, stream.labels, limits);
    result.push(rows === stream.rows ? stream : { ...stream, rows });
    yield;
  }
  return result;
}
