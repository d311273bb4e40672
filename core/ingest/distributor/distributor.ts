/**
 * Takes a push apart, refuses what must be refused, and hands the rest on: the way
 * from the body to the ingester.
 */

import { returnBuffer } from "../../lib/bytes/buffer-pool.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { runStepsPaced, type Steps } from "../../lib/concurrency/steps.ts";
import { type BadRequest, LimitExceeded } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { StreamRateLookup } from "../../ports/stream-rates.ts";
import { openBody, type PushBody } from "../codec/body.ts";
import { LabelCache } from "../codec/label-cache.ts";
import { openOtlpBody } from "../codec/otlp-body.ts";
import { otlpRulesOf } from "../codec/otlp-rules.ts";
import { OtlpStreams } from "../codec/otlp-streams.ts";
import type { RawStream } from "../codec/raw-stream.ts";
import { discovered, named } from "./discover.ts";
import { joined, NOTHING, nothing, refusalOf } from "./pusher-answer.ts";
import { RateLimiter } from "./rate-limit.ts";
import { countReceived, weigh } from "./received.ts";
import { ingestionBlocked } from "./refusals.ts";
import { StreamSharder } from "./shard-streams.ts";
import { divideByTime } from "./time-shards.ts";
import { type Validated, validate } from "./validate.ts";

export interface DistributorOptions {
  readonly pusher: Pusher;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly meter: Meter;
  readonly journal: Journal;
  /** Bytes of a push after decompression. */
  readonly bodyBytesMax: number;
  /** How many distributors share a tenant's rate; one unless a ring says so. */
  readonly distributors?: () => number;
  /** How fast streams come; without it none is divided by that. */
  readonly streamRates?: StreamRateLookup;
  /** `ingester.max_chunk_age`; Loki's default when left out. */
  readonly chunkAgeMaxMs?: number;
}

/** What OpenTelemetry's protocol calls so: some records were refused, the others are stored. */
export interface PartialSuccess {
  readonly rejectedRecords: number;
  readonly message: string;
}

const LARGE_BYTES = 64 << 10;

const CHUNK_AGE_MS = 2 * 3_600_000;

export class Distributor {
  readonly #options: DistributorOptions;
  readonly #labels = new LabelCache();
  /** Large pushes give turns to others, but not to each other: the lines of one that is overtaken have to be sorted in. */
  readonly #large = new Semaphore(1);
  readonly #rates: RateLimiter;
  readonly #sharder: StreamSharder | undefined;

  constructor(options: DistributorOptions) {
    this.#options = options;
    this.#rates = new RateLimiter(options.clock, options.distributors);
    const { streamRates, meter, journal } = options;
    if (streamRates !== undefined) {
      const rateOf = streamRates.rateOf.bind(streamRates);
      this.#sharder = new StreamSharder({ rateOf, meter, journal });
    }
  }

  /**
   * Stores what the body has. Throws BadRequest or LimitExceeded for what was refused; when only
   * entries were, the others are stored all the same.
   */
  async push(tenant: Tenant, body: PushBody): Promise<void> {
    const { codecs, bodyBytesMax, limits: limitsOf, pusher } = this.#options;
    const limits = limitsOf.of(tenant);
    const streams: PushStream[] = [];
    const { refused } = await this.#store(tenant, body, limits, async () => {
      const { size, steps } = await openBody(body, codecs, bodyBytesMax);
      return { size, steps: this.#read(steps, limits, streams) };
    });
    const text = streams.at(-1)?.rows.text;
    // Under load there would be as much of it as of all that is held.
    if (pusher.returnsRows && text !== undefined) returnBuffer(text);
    if (refused !== undefined) throw refused;
  }

  /**
   * As `push`, of a body in OpenTelemetry's form. That some records were refused is no error there but an answer:
   * senders take an error for the loss of all.
   */
  async pushOtlp(tenant: Tenant, body: PushBody): Promise<PartialSuccess | undefined> {
    const { codecs, bodyBytesMax, limits: limitsOf, clock } = this.#options;
    const limits = limitsOf.of(tenant);
    const into = new OtlpStreams(otlpRulesOf(limits.otlp), clock.now());
    const { lines, refused, refusedLines } = await this.#store(tenant, body, limits, async () => {
      const { size, steps } = await openOtlpBody(body, into, codecs, bodyBytesMax);
      return { size, steps: this.#readOtlp(steps, into, limits) };
    });
    if (refused === undefined) return undefined;
    if (lines === 0 || refused.status !== 400) throw refused;
    return { rejectedRecords: refusedLines, message: refused.message };
  }

  /** Not a closure: each generator function has its own prototype, which would deoptimize callers. */
  *#read(steps: Steps<RawStream[]>, limits: Limits, streams: PushStream[]): Steps<PushStream[]> {
    for (const { labelText, rows } of yield* steps) {
      streams.push(named(this.#labels.get(labelText), rows, limits));
      yield;
    }
    return streams;
  }

  *#readOtlp(steps: Steps, into: OtlpStreams, limits: Limits): Steps<PushStream[]> {
    yield* steps;
    return into.take().map(({ labels, labelText, rows, isNamed }) => {
      return isNamed
        ? { labels, labelText, rows }
        : named({ labels, text: labelText }, rows, limits);
    });
  }

  /** Stores what may be; gives what was refused of it. */
  async #store(
    tenant: Tenant,
    body: PushBody,
    limits: Limits,
    decompress: () => Promise<{ size: number; steps: Steps<PushStream[]> }>,
  ): Promise<Validated> {
    const { clock } = this.#options;
    const pacer = new Pacer(clock, undefined, "ingest");
    // A large body queues while compressed, so it keeps its position and holds less memory.
    const opened = body.bytes.length < LARGE_BYTES ? await decompress() : undefined;
    const handOver = async () => {
      if (opened === undefined) await pacer.yield();
      const { steps } = opened ?? (await decompress());
      return await runStepsPaced(this.#handOver(tenant, steps, limits), pacer);
    };
    const isLarge = opened === undefined || opened.size >= LARGE_BYTES;
    const { validated, answer } = await (isLarge ? this.#large.run(handOver) : handOver());
    if (validated === NOTHING) return NOTHING;
    const refused = await answer;
    if (refused !== undefined) return joined(refused, validated);
    if (limits.simulatedPushLatencyMs > 0) await clock.sleep(limits.simulatedPushLatencyMs);
    return validated;
  }

  /** Ends when the pusher has the streams; the answer is what it will refuse of them. */
  *#handOver(
    tenant: Tenant,
    reading: Steps<PushStream[]>,
    limits: Limits,
  ): Steps<{ validated: Validated; answer?: Promise<BadRequest | undefined> }> {
    const { clock, meter, pusher } = this.#options;
    const streams = yield* reading;
    countReceived(meter, tenant, streams, limits);
    if (this.#isBlocked(tenant, streams, limits)) return { validated: NOTHING };
    const validated = yield* validate(streams, { tenant, limits, now: clock.now(), meter });
    if (validated.streams.length === 0) return { validated };
    this.#takeRate(tenant, limits, validated);
    const stored = this.#divided(tenant, yield* discovered(validated.streams, limits), limits);
    yield;
    return { validated, answer: pusher.push(tenant, stored).then(nothing, refusalOf) };
  }

  /** By their time first, then by how fast they come. */
  #divided(tenant: Tenant, streams: readonly PushStream[], limits: Limits): readonly PushStream[] {
    const { shardStreams } = limits;
    const { clock, chunkAgeMaxMs = CHUNK_AGE_MS } = this.#options;
    const { timeShardsAfterMs } = shardStreams;
    const timed =
      timeShardsAfterMs === undefined || chunkAgeMaxMs <= 0
        ? streams
        : streams.flatMap((stream) =>
            divideByTime(stream, {
              recentMs: clock.nowMs() - timeShardsAfterMs,
              lengthMs: chunkAgeMaxMs / 2,
            }),
          );
    if (this.#sharder === undefined || !shardStreams.enabled) return timed;
    return this.#sharder.divide(tenant, timed, shardStreams);
  }

  /** Throws what operators said to answer. With a status of 200 agents are told that all went well. */
  #isBlocked(tenant: Tenant, streams: readonly PushStream[], limits: Limits): boolean {
    const { blockIngestionUntilMs: untilMs, blockIngestionStatusCode: status } = limits;
    const { clock, meter } = this.#options;
    if (untilMs <= clock.nowMs()) return false;
    const { reason, text } = ingestionBlocked(tenant, untilMs, status);
    const [lines, bytes] = weigh(streams);
    meter.count("loki_discarded_samples_total", lines, { reason, tenant });
    meter.count("loki_discarded_bytes_total", bytes, { reason, tenant });
    if (status === 200) return true;
    throw new LimitExceeded("block_ingestion_until", text, { status });
  }

  #takeRate(tenant: Tenant, limits: Limits, push: Validated): void {
    try {
      this.#rates.take(tenant, limits, push);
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
