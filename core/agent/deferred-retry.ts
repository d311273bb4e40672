/**
 * Retries deferred batches, oldest first. A rejected stream is paused until the next round, so its
 * lines stay in order.
 */
import type { Clock } from "../ports/clock.ts";
import type { Logger } from "../ports/logger.ts";
import type { Batch } from "./batcher.ts";
import type { DeferredBatches, DeferredStream } from "./deferred-batches.ts";
import { type BatchStream, decodeStreams, subBatch } from "./split-batch.ts";

/** A 429 for some stream of the batch, or for all of its tenant. */
export type LimitScope = "stream-limited" | "tenant-limited";
/** After `stopped` the batch must be kept. */
export type Outcome = "sent" | "dropped" | "stopped" | LimitScope;

export interface RetryDeps {
  readonly deferred: DeferredBatches;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `rejections` is how often these streams have been rejected so far. */
  send(batch: Batch, rejections: number): Promise<Outcome>;
  backoffMs(round: number): number;
}

export class DeferredRetry {
  readonly #deps: RetryDeps;
  readonly #paused = new Set<DeferredStream>();
  /** Rounds since a stream was newly rejected. */
  #round = 1;
  #nextRoundMs = Infinity;
  #isStopped = false;

  constructor(deps: RetryDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { deferred, clock, logger } = this.#deps;
    const isReady = (stream: DeferredStream) => !this.#paused.has(stream);
    while (!signal.aborted && !this.#isStopped) {
      if (clock.ticksMs() >= this.#nextRoundMs) {
        this.#paused.clear();
        this.#round++;
        this.#nextRoundMs = Infinity;
      }
      if (![...deferred.streams.values()].some(isReady)) {
        await this.#wait(signal);
        continue;
      }
      for (const [number, { streams }] of [...deferred.files]) {
        if (signal.aborted || this.#isStopped) return;
        if (!streams.some(isReady)) continue;
        await this.#retryFile(number).catch((err) => {
          logger.log("error", "a deferred batch cannot be read or updated", { err });
          this.#pause(streams);
        });
      }
    }
  }

  async #wait(signal: AbortSignal): Promise<void> {
    const { deferred, clock } = this.#deps;
    if (this.#nextRoundMs === Infinity) return await deferred.added.next(signal);
    const controller = new AbortController();
    await Promise.race([
      clock.sleep(this.#nextRoundMs - clock.ticksMs(), controller.signal),
      deferred.added.next(AbortSignal.any([signal, controller.signal])),
    ]);
    controller.abort();
  }

  async #retryFile(number: number): Promise<void> {
    const { deferred } = this.#deps;
    const batch = await deferred.read(number);
    if (batch === undefined) return;
    const streams = decodeStreams(batch);
    const ready = streams.filter(({ key }) => !this.#paused.has(deferred.streams.get(key)!));
    const done = new Set(await this.#send(batch, ready));
    const remaining = streams.filter((stream) => !done.has(stream));
    if (remaining.length === 0) await deferred.remove(number);
    else if (done.size > 0) await deferred.replace(number, subBatch(batch, remaining));
  }

  /** Returns the streams that are done. A 429 does not say which stream it is for, so each is then tried alone. */
  async #send(batch: Batch, streams: readonly BatchStream[]): Promise<readonly BatchStream[]> {
    if (this.#isStopped) return [];
    const { deferred, send } = this.#deps;
    const states = streams.map(({ key }) => deferred.streams.get(key)!);
    const rejections = Math.min(...states.map((state) => state.rejections));
    const outcome = await send(subBatch(batch, streams), rejections);
    if (outcome === "stream-limited" && streams.length > 1) {
      const done: BatchStream[] = [];
      for (const stream of streams) done.push(...(await this.#send(batch, [stream])));
      return done;
    }
    // The count stays, so that a stream past its retry limit is dropped as fast as it comes.
    if (outcome === "dropped") return streams;
    if (outcome === "sent") {
      for (const state of states) state.rejections = 0;
      return streams;
    }
    this.#isStopped = outcome === "stopped";
    if (rejections === 0) this.#round = 1;
    for (const state of states) state.rejections++;
    this.#pause(states);
    return [];
  }

  #pause(streams: readonly DeferredStream[]): void {
    const { clock, backoffMs } = this.#deps;
    for (const stream of streams) this.#paused.add(stream);
    this.#nextRoundMs = Math.min(this.#nextRoundMs, clock.ticksMs() + backoffMs(this.#round));
  }
}
