/**
 * Sends what the queue has to one server, a batch at a time. What is refused for now is tried again after waits that are
 * random within a range that doubles; what is refused for good is dropped and counted. A batch that gets 429 while
 * other streams wait is deferred, and one that gets 413 is halved.
 */
import type { Clock, Random } from "../ports/clock.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { Batch } from "./batcher.ts";
import type { ClientConfig } from "./config/client.ts";
import type { DeferredBatches } from "./deferred-batches.ts";
import { DeferredRetry, type Limited, type Outcome } from "./deferred-retry.ts";
import { withExternalLabels } from "./external-labels.ts";
import type { Queue } from "./queue.ts";
import type { QueueRecord } from "./queue-record.ts";
import { decodeStreams, halveBatch, subBatch } from "./split-batch.ts";

/** What a server answered; a status of -1 when it gave none. */
export interface Answer {
  readonly status: number;
  /** `400 Bad Request`, and the first line of its text or why there was no answer. */
  readonly text: string;
}

/** Never rejects. */
export type Post = (
  body: Uint8Array,
  of: { readonly tenant: string; readonly id: string },
  signal: AbortSignal,
) => Promise<Answer>;

export interface SenderOptions {
  readonly config: ClientConfig;
  readonly post: Post;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly meter: Meter;
  /** Somebody waits for the end: a wrong address or sign-in is final. */
  readonly isAttended?: boolean;
  /** The run must end: sending stops where it would go on trying, and the lines stay queued. */
  readonly isOnce?: boolean;
  readonly deferred?: DeferredBatches;
}

interface Attempt {
  readonly signal: AbortSignal;
  /** The record that the batch belongs to. */
  readonly from?: { readonly queue: Queue; readonly seq: number };
  /** Set for a deferred batch, whose 429s are returned and not retried here. */
  readonly refusals?: number;
}

/** Tries in a run that must end, unless `max_retries` is set. Promtail's default: some eight minutes. */
export const DEFAULT_TRIES = 10;
/** A single 429 is not worth a write to the disk. */
const TRIES_BEFORE_DEFERRING = 2;
const ROOM_POLL_MS = 100;

/** Nobody there, or too much at once. */
const PASSING: ReadonlySet<number> = new Set([-1, 408, 429]);
/** A way or a sign-in that is wrong until somebody mends it. Promtail drops lines for these. */
const MENDABLE: ReadonlySet<number> = new Set([301, 302, 303, 307, 308, 401, 403, 404, 405, 407]);

/** A push without streams, in snappy, and what servers say to one that they let in: Loki 3 says 422. */
const EMPTY_PUSH = Uint8Array.of(0);
const LET_IN: ReadonlySet<number> = new Set([200, 204, 422]);

export class Sender {
  /** Whose batch was taken last. */
  #lastTenant: string | undefined;
  #hasHalved = false;
  /** Up to this record, the queue holds only this stream or tenant. */
  #searched: { key: string | undefined; through: number } = { key: undefined, through: 0 };
  readonly #options: SenderOptions;
  /** Entries that were given up. */
  dropped = 0;
  /** Whether the last try was in vain. */
  isFailing = false;
  /** With `isOnce`: nothing more is sent. */
  hasGivenUp = false;

  constructor(options: SenderOptions) {
    this.#options = options;
    const { host, tenant } = options.config;
    // An alert on a rate misses the first rise of a series that was not there before.
    for (const reason of ["ingester_error", "rate_limited", "stream_limited", "line_too_long"])
      options.meter.count("promtail_dropped_entries_total", 0, { host, reason, tenant });
    options.meter.count("promtail_sent_entries_total", 0, { host });
  }

  /** The records after `done`, until the signal ends it; what is under way then stays in the queue. */
  async run(
    queue: Queue,
    {
      done,
      sent,
      signal,
    }: { done: number; sent: (record: QueueRecord) => void; signal: AbortSignal },
  ): Promise<void> {
    for (;;) {
      const record = await queue.after(done, signal);
      if (record === undefined) return;
      const attempt = { signal, from: { queue, seq: record.seq } };
      for (const batch of record.batches)
        if ((await this.#route(batch, attempt)) === "stopped") return;
      done = record.seq;
      sent(record);
    }
  }

  /** Runs beside `run`, until the signal ends it. */
  async retryDeferred(signal: AbortSignal): Promise<void> {
    const { deferred, clock, journal } = this.#options;
    if (deferred === undefined) return;
    await new DeferredRetry({
      deferred,
      clock,
      journal,
      send: (batch, refusals) => this.#deliver(batch, { signal, refusals }),
      backoffMs: (round) => this.#waitMs(round),
    }).run(signal);
  }

  /** False when the signal ended the tries. */
  async send(batch: Batch, signal: AbortSignal): Promise<boolean> {
    return (await this.#deliver(batch, { signal })) !== "stopped";
  }

  /** Queued lines follow the deferred lines of their stream: a server refuses what comes too far out of order. */
  async #route(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { deferred, clock } = this.#options;
    if (!attempt.from || !deferred?.streams.size) return await this.#deliver(batch, attempt);
    const streams = decodeStreams(batch);
    while (!attempt.signal.aborted && !this.hasGivenUp) {
      const held = streams.filter(({ key }) => deferred.streams.has(key));
      const free = streams.filter(({ key }) => !deferred.streams.has(key));
      if (held.length === 0 || (await deferred.add(subBatch(batch, held))))
        return free.length === 0 ? "sent" : await this.#deliver(subBatch(batch, free), attempt);
      await clock.sleep(ROOM_POLL_MS, attempt.signal);
    }
    return "stopped";
  }

  async #deliver(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { config, journal, meter, isAttended = false, isOnce = false } = this.#options;
    const { signal, from, refusals } = attempt;
    const { host } = config;
    const tenant = batch.tenant || config.tenant;
    const body =
      config.externalLabels.length === 0
        ? batch.body
        : withExternalLabels(batch.body, config.externalLabels);
    if (refusals === undefined) meter.count("promtail_encoded_bytes_total", body.length, { host });
    for (let tries = 1 + (refusals ?? 0), isOtherLetIn = false; !this.hasGivenUp; tries++) {
      const { status, text } = await this.#post({ ...batch, tenant, body }, signal);
      if (signal.aborted && status === -1) break;
      this.isFailing = false;
      if (status >= 200 && status < 300) return "sent";
      if (status === 413 && batch.entries > 1) return await this.#sendHalves(batch, attempt);
      const fields = { host, status, tenant, error: text };
      const isDenied = status === 401 || status === 403;
      const isFinal = isAttended || (isDenied && isOtherLetIn);
      const isLater = PASSING.has(status) || status >= 500 || (!isFinal && MENDABLE.has(status));
      if (isLater) meter.count("promtail_batch_retries_total", 1, { host, tenant });
      const isLast = config.triesMax > 0 && tries >= config.triesMax;
      if (!isLater || isLast || (status === 429 && config.dropsRateLimited)) {
        journal.log("error", "final error sending batch", fields);
        const reason = status === 429 ? "rate_limited" : "ingester_error";
        const why = { host, reason, tenant };
        meter.count("promtail_dropped_bytes_total", body.length, why);
        meter.count("promtail_dropped_entries_total", batch.entries, why);
        this.dropped += batch.entries;
        return "dropped";
      }
      // One more try follows at once, since the sign-in may have been mended just now.
      isOtherLetIn = isDenied && (await this.#letsInAnother(tenant, from?.queue, signal));
      if (isOtherLetIn) continue;
      const isExhausted =
        tries >= DEFAULT_TRIES && config.http["backoff_config.max_retries"] === undefined;
      if (isOnce && (MENDABLE.has(status) || isExhausted)) {
        journal.log("error", "giving up, unsent lines stay queued for the next run", fields);
        this.hasGivenUp = true;
        break;
      }
      journal.log("warn", "error sending batch, will retry", fields);
      const limited = status === 429 ? limitScope(text) : undefined;
      if (limited && refusals !== undefined) return limited;
      this.isFailing = true;
      if (await this.#waitOrDefer(batch, attempt, tries, limited)) return "sent";
      if (signal.aborted) break;
    }
    return "stopped";
  }

  async #post({ id = "", tenant, body, entries }: Batch, signal: AbortSignal): Promise<Answer> {
    const { config, post, clock, meter } = this.#options;
    const { host } = config;
    const startMs = clock.ticksMs();
    const answer = await post(body, { tenant, id }, signal);
    const { status } = answer;
    if (signal.aborted && status === -1) return answer;
    const seconds = (clock.ticksMs() - startMs) / 1000;
    meter.observe("promtail_request_duration_seconds", seconds, { host, status_code: `${status}` });
    if (status >= 200 && status < 300) {
      meter.count("promtail_sent_bytes_total", body.length, { host });
      meter.count("promtail_sent_entries_total", entries, { host });
      this.#lastTenant = tenant;
    }
    return answer;
  }

  async #sendHalves(batch: Batch, attempt: Attempt): Promise<Outcome> {
    const { config, journal } = this.#options;
    const fields = { host: config.host, bytes: batch.body.length };
    if (!this.#hasHalved)
      journal.log(
        "warn",
        "batches are too large for the server and are split; lower batchsize",
        fields,
      );
    this.#hasHalved = true;
    for (const half of halveBatch(batch)) {
      const outcome = await this.#route(half, attempt);
      if (outcome !== "sent" && outcome !== "dropped") return outcome;
    }
    return "sent";
  }

  /**
   * Waits for the next try, or returns true once the batch is deferred. While the limit holds for everything that
   * is queued, the batch stays in place, which slows reading down to the server's pace.
   */
  async #waitOrDefer(
    batch: Batch,
    { signal, from }: Attempt,
    tries: number,
    limited: Limited | undefined,
  ): Promise<boolean> {
    const { deferred, clock } = this.#options;
    const over = new AbortController();
    const waiting = AbortSignal.any([signal, over.signal]);
    const backoff = clock.sleep(this.#waitMs(tries), waiting).then(() => over.abort());
    if (deferred && from && limited && tries >= TRIES_BEFORE_DEFERRING) {
      if (
        (await this.#holdsUpOthers(batch, limited, from, waiting)) &&
        (await deferred.add(batch))
      ) {
        over.abort();
        this.isFailing = false;
        return true;
      }
    }
    await backoff;
    return false;
  }

  /** Waits until the queue has lines that the limit may not hold for. False when the signal comes first. */
  async #holdsUpOthers(
    batch: Batch,
    limited: Limited,
    { queue, seq }: NonNullable<Attempt["from"]>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const keys = (each: Batch) =>
      limited === "tenant-limited" ? [each.tenant] : decodeStreams(each).map(({ key }) => key);
    const own = keys(batch)[0];
    const through = Math.max(seq - 1, this.#searched.key === own ? this.#searched.through : 0);
    this.#searched = { key: own, through };
    for (;;) {
      const record = await queue.after(this.#searched.through, signal);
      if (record === undefined) return false;
      if (record.batches.flatMap(keys).some((key) => key !== own)) return true;
      this.#searched.through = record.seq;
    }
  }

  /** Stages take tenants from lines. Where the sign-in is good and a tenant is not, to wait would hold up all others. */
  async #letsInAnother(
    refused: string,
    queue: Queue | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { config, post } = this.#options;
    const newest = await queue?.after(queue.seq - 1, signal);
    const waiting = newest?.batches.map(({ tenant }) => tenant || config.tenant) ?? [];
    const others = [...new Set([this.#lastTenant ?? refused, ...waiting])].filter(
      (tenant) => tenant !== refused,
    );
    for (const tenant of others.slice(0, 3))
      if (LET_IN.has((await post(EMPTY_PUSH, { tenant, id: "" }, signal)).status)) return true;
    return false;
  }

  /** 100–200, 200–400, 400–800 ms and so on, up to the longest. */
  #waitMs(tries: number): number {
    const { config, random } = this.#options;
    const { minBackoffMs: min, maxBackoffMs: max } = config;
    const low = Math.min(max, min * 2 ** Math.min(tries - 1, 40));
    const high = Math.min(max, low * 2);
    return high > low ? random.int(Math.floor(low), Math.ceil(high)) : max;
  }
}

function limitScope(answer: string): Limited {
  return /ingestion rate limit/i.test(answer) ? "tenant-limited" : "stream-limited";
}
