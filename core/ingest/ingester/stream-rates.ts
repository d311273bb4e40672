/**
 * Measures the ingestion rate of each stream, summed over its shards. Distributors poll these rates
 * to decide on sharding, and each poll resets the counters.
 */
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { STREAM_SHARD, type StreamRate, type StreamRateSource } from "../../ports/stream-rates.ts";
import type { Stream } from "./active-stream.ts";

interface RateCounter {
  readonly tenant: Tenant;
  readonly stream: bigint;
  readonly shards: Set<Stream>;
  bytes: number;
  pushes: number;
}

/** Limits the tracked streams, in case no distributor ever polls. */
const MAX_STREAMS = 100_000;

export class StreamRates implements StreamRateSource {
  readonly #clock: Clock;
  #counters = new Map<string, RateCounter>();
  #sinceMs: number;
  /** Caches each stream's fingerprint without the shard label. */
  readonly #unsharded = new WeakMap<Stream, bigint>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = clock.ticksMs();
  }

  add(tenant: Tenant, stream: Stream, bytes: number): void {
    const unsharded = this.#unshardedFingerprint(stream);
    const key = `${unsharded} ${tenant}`;
    let counter = this.#counters.get(key);
    if (counter === undefined) {
      if (this.#counters.size >= MAX_STREAMS) return;
      counter = { tenant, stream: unsharded, shards: new Set(), bytes: 0, pushes: 0 };
      this.#counters.set(key, counter);
    }
    counter.shards.add(stream);
    counter.bytes += bytes;
    counter.pushes++;
  }

  async streamRates(): Promise<readonly StreamRate[]> {
    const now = this.#clock.ticksMs();
    const seconds = Math.max(0.001, (now - this.#sinceMs) / 1000);
    const counters = this.#counters;
    this.#counters = new Map();
    this.#sinceMs = now;
    return Array.from(counters.values(), ({ tenant, stream, shards, bytes, pushes }) => ({
      tenant,
      stream,
      shards: shards.size,
      bytesPerSecond: bytes / seconds,
      // A sharded push was counted once per shard.
      pushesPerSecond: pushes / shards.size / seconds,
    }));
  }

  #unshardedFingerprint(stream: Stream): bigint {
    let unsharded = this.#unsharded.get(stream);
    if (unsharded === undefined) {
      const labels = stream.labels.filter(([name]) => name !== STREAM_SHARD);
      this.#unsharded.set(stream, (unsharded = fingerprint(labels)));
    }
    return unsharded;
  }
}
