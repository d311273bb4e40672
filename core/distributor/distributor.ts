/**
 * Takes a push apart, refuses what must be refused, and hands the rest on: the walk of spec http-api
 * §3.2 from the body to the ingester.
 */

import { returnBuffer } from "../bytes/spare.ts";
import { Pacer } from "../concurrency/pacer.ts";
import { Semaphore } from "../concurrency/semaphore.ts";
import { BadRequest, LimitExceeded } from "../model/errors.ts";
import type { Limits, LimitsOf } from "../model/limits.ts";
import type { PushStream } from "../model/push.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Clock } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { Pusher } from "../ports/pusher.ts";
import type { StreamRateBook } from "../ports/stream-rates.ts";
import { type PushBody, readBody } from "./body.ts";
import { discovered, named } from "./discover.ts";
import { LabelCache } from "./label-cache.ts";
import { readOtlpBody } from "./otlp-body.ts";
import { otlpRulesOf } from "./otlp-rules.ts";
import { OtlpStreams } from "./otlp-streams.ts";
import { RateLimiter } from "./rate-limit.ts";
import { countReceived, weigh } from "./received.ts";
import { ingestionBlocked } from "./refusals.ts";
import { StreamSharder } from "./shard-streams.ts";
import { divideByTime } from "./time-shards.ts";
import { type Validated, validate } from "./validate.ts";

export interface DistributorOptions {
  readonly pusher: Pusher;
  readonly limits: LimitsOf;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly meter: Meter;
  readonly journal: Journal;
  /** Bytes of a push after decompression. */
  readonly bodyBytesMax: number;
  /** How many distributors share a tenant's rate; one unless a ring says so. */
  readonly distributors?: () => number;
  /** How fast streams come; without it none is divided by that. */
  readonly streamRates?: StreamRateBook;
  /** `ingester.max_chunk_age`; Loki's default when left out. */
  readonly chunkAgeMaxMs?: number;
}

/** What OpenTelemetry's protocol calls so: some records were refused, the others are stored. */
export interface PartialSuccess {
  readonly rejectedRecords: number;
  readonly message: string;
}

/** Work on one push without a turn for others: several come in at once. */
const STRETCH_MS = 2;

const LARGE_BYTES = 64 << 10;
const MANY_LINES = 10_000;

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
    await this.#turnFor(body);
    const raw = await readBody(body, codecs, bodyBytesMax);
    const limits = limitsOf.of(tenant);
    const streams = raw.map(({ labelText, rows }) =>
      named(this.#labels.get(labelText), rows, limits),
    );
    const { refused } = await this.#store(tenant, streams, limits);
    // Under load there would be as much of it as of all that is held.
    if (pusher.returnsRows) for (const { rows } of raw.slice(0, 1)) returnBuffer(rows.text);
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
    await this.#turnFor(body);
    await readOtlpBody(body, into, codecs, bodyBytesMax);
    const streams = into.take().map(({ labels, labelText, rows, isNamed }) => {
      return isNamed
        ? { labels, labelText, rows }
        : named({ labels, text: labelText }, rows, limits);
    });
    const { lines, refused, refusedLines } = await this.#store(tenant, streams, limits);
    if (refused === undefined) return undefined;
    if (lines === 0 || refused.status !== 400) throw refused;
    return { rejectedRecords: refusedLines, message: refused.message };
  }

  /** Large pushes that come together are read one in a turn. */
  #turnFor({ bytes }: PushBody): Promise<void> | undefined {
    return bytes.length < LARGE_BYTES ? undefined : this.#options.clock.sleep(0);
  }

  /** Stores what may be; gives what was refused of it. */
  async #store(tenant: Tenant, streams: readonly PushStream[], limits: Limits): Promise<Validated> {
    const { clock, meter } = this.#options;
    // Reading so many lines, looking at them and appending them each take as long as others should wait.
    const hasManyLines = streams.reduce((sum, { rows }) => sum + rows.rows, 0) >= MANY_LINES;
    if (hasManyLines) await clock.sleep(0);
    countReceived(meter, tenant, streams, limits);
    if (this.#isBlocked(tenant, streams, limits)) return NOTHING;
    const validated = validate(streams, { tenant, limits, now: clock.now(), meter });
    if (validated.streams.length > 0) {
      this.#takeRate(tenant, limits, validated);
      if (hasManyLines) await clock.sleep(0);
      const handOver = () => this.#handOver(tenant, validated.streams, limits);
      const isLarge = validated.bytes >= LARGE_BYTES;
      const { answer } = await (isLarge ? this.#large.through(handOver) : handOver());
      const refused = await answer;
      if (refused !== undefined) return joined(refused, validated);
    }
    if (limits.simulatedPushLatencyMs > 0) await clock.sleep(limits.simulatedPushLatencyMs);
    return validated;
  }

  /** Resolves when the pusher has the streams, with what it will refuse of them. */
  async #handOver(
    tenant: Tenant,
    streams: readonly PushStream[],
    limits: Limits,
  ): Promise<{ answer: Promise<BadRequest | undefined> }> {
    const { clock, pusher } = this.#options;
    const known: PushStream[] = [];
    const pacer = new Pacer(clock, undefined, STRETCH_MS);
    for (const stream of streams) {
      known.push(discovered(stream, limits));
      // What is found in the lines of a large push takes longer than all else.
      const turn = pacer.step();
      if (turn !== undefined) await turn;
    }
    const stored = this.#divided(tenant, known, limits);
    return { answer: pusher.push(tenant, stored).then(nothing, refusalOf) };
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

const NOTHING: Validated = {
  streams: [],
  lines: 0,
  bytes: 0,
  refused: undefined,
  refusedLines: 0,
};

const nothing = () => undefined;

/** What the ingester refused; any other error goes on. */
function refusalOf(error: unknown): BadRequest {
  if (error instanceof BadRequest) return error;
  throw error;
}

/** The ingester's refusal decides the status and comes first; Loki tells of it alone. */
function joined(refused: BadRequest, validated: Validated): Validated {
  const { lines, refused: before } = validated;
  const { status, message, entries = lines } = refused;
  return {
    ...validated,
    lines: lines - entries,
    refusedLines: validated.refusedLines + entries,
    refused:
      before === undefined ? refused : new BadRequest(`${message}\n${before.message}`, { status }),
  };
}
