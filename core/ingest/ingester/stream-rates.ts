/** Measures each stream's rate, summed over its shards, between two polls. */
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { STREAM_SHARD, type StreamRate, type StreamRateSource } from "../../ports/stream-rates.ts";
import type { Stream } from "./stream.ts";

interface RateCounter {
  readonly tenant: Tenant;
  readonly stream: bigint;
  readonly shards: Set<Stream>;
  bytes: number;
  pushes: number;
}

/** Bounds the tracked streams, since no distributor may ever poll. */
const STREAMS_MAX = 100_000;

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
    let counted = this.#counters.get(key);
    if (counted === undefined) {
      if (this.#counters.size >= STREAMS_MAX) return;
      counted = { tenant, stream: unsharded, shards: new Set(), bytes: 0, pushes: 0 };
      this.#counters.set(key, counted);
    }
    counted.shards.add(stream);
    counted.bytes += bytes;
    counted.pushes++;
  }

  async streamRates(): Promise<readonly StreamRate[]> {
    const now = this.#clock.ticksMs();
    const seconds = Math.max(0.001, (now - this.#sinceMs) / 1000);
    const counted = this.#counters;
    this.#counters = new Map();
    this.#sinceMs = now;
    return Array.from(counted.values(), ({ tenant, stream, shards, bytes, pushes }) => ({
      tenant,
      stream,
      shards: shards.size,
      bytesPerSecond: bytes / seconds,
      // Each shard gets a part of one push.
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
