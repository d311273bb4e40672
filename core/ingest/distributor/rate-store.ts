/**
 * Tells the distributor how fast each stream is written, so that it can shard the fast ones. The
 * store polls the ingesters and keeps an exponentially weighted moving average per stream.
 */
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type {
  StreamRate,
  StreamRateLookup,
  StreamRateSource,
  TotalStreamRate,
} from "../../ports/stream-rates.ts";

/** The weight of the latest poll in the moving average. */
const NEWEST_WEIGHT = 0.4;
/** A stream is forgotten once its average falls below this many bytes per second. */
const MIN_BYTES_PER_SECOND = 1;
const UNNEEDED_INTERVAL_MS = 15_000;

const ZERO_RATE: TotalStreamRate = { bytesPerSecond: 0, pushesPerSecond: 0 };

export interface RateStoreDeps {
  readonly sources: () => readonly StreamRateSource[];
  /** The number of ingesters that report each shard; 1 when left out. */
  readonly replicationFactor?: number;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** The polling interval, set by `distributor.rate_store.stream_rate_update_interval`. */
  readonly intervalMs: number;
  /** False while no tenant shards its streams. Polls are then rare, since each wakes the process. */
  readonly isNeeded?: () => boolean;
}

export class RateStore implements StreamRateLookup {
  readonly #deps: RateStoreDeps;
  #averages = new Map<string, TotalStreamRate>();

  constructor(deps: RateStoreDeps) {
    this.#deps = deps;
  }

  getRate(tenant: Tenant, stream: bigint): TotalStreamRate {
    return this.#averages.get(streamKey(tenant, stream)) ?? ZERO_RATE;
  }

  /** Polls until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, intervalMs, isNeeded = () => true } = this.#deps;
    for (;;) {
      await clock.sleep(isNeeded() ? intervalMs : UNNEEDED_INTERVAL_MS, signal);
      if (signal.aborted) return;
      await this.refresh();
    }
  }

  /** Polls once. A failing ingester is left out. */
  async refresh(): Promise<void> {
    const { sources, clock, meter, logger, replicationFactor = 1 } = this.#deps;
    const started = clock.ticksMs();
    const responses = await Promise.all(
      sources().map((source) =>
        source.streamRates().catch((error: unknown) => {
          meter.count("loki_rate_store_refresh_failures_total", 1, { source: "ingester" });
          logger.log("warn", "failed to fetch stream rates", { err: error });
          return undefined;
        }),
      ),
    );
    const reports = responses.filter((rates) => rates !== undefined);
    this.#updateAverages(sumByStream(reports.flat(), Math.min(replicationFactor, reports.length)));
    const tookMs = clock.ticksMs() - started;
    meter.observe("loki_rate_store_refresh_duration_seconds", tookMs / 1000);
  }

  #updateAverages(newest: ReadonlyMap<string, SummedRate>): void {
    const averages = new Map<string, TotalStreamRate>();
    for (const [key, previous] of this.#averages) {
      const average = updateAverage(previous, newest.get(key) ?? ZERO_RATE);
      if (average.bytesPerSecond >= MIN_BYTES_PER_SECOND) averages.set(key, average);
    }
    const { meter } = this.#deps;
    const expired = this.#averages.size - averages.size;
    if (expired > 0) meter.count("loki_rate_store_expired_streams_total", expired);
    let maxStreamRate = 0;
    let maxShardRate = 0;
    let maxShards = 0;
    for (const [key, { bytesPerSecond, pushesPerSecond, shards }] of newest) {
      if (!averages.has(key)) averages.set(key, { bytesPerSecond, pushesPerSecond });
      maxStreamRate = Math.max(maxStreamRate, bytesPerSecond);
      maxShardRate = Math.max(maxShardRate, bytesPerSecond / shards);
      maxShards = Math.max(maxShards, shards);
    }
    this.#averages = averages;
    meter.gauge("loki_rate_store_streams", averages.size);
    meter.gauge("loki_rate_store_max_stream_shards", maxShards);
    meter.gauge("loki_rate_store_max_stream_rate_bytes", maxShardRate);
    meter.gauge("loki_rate_store_max_unique_stream_rate_bytes", maxStreamRate);
  }
}

interface SummedRate extends TotalStreamRate {
  readonly shards: number;
}

/**
 * Sums over ingesters, since the shards of a stream are spread across them. Each shard is reported
 * by all of its replicas, so the sums are divided by their number.
 */
function sumByStream(rates: readonly StreamRate[], replicas: number): Map<string, SummedRate> {
  const sums = new Map<string, SummedRate>();
  for (const { tenant, stream, shards, bytesPerSecond, pushesPerSecond } of rates) {
    const key = streamKey(tenant, stream);
    const previous = sums.get(key);
    sums.set(key, {
      shards: shards + (previous?.shards ?? 0),
      bytesPerSecond: bytesPerSecond + (previous?.bytesPerSecond ?? 0),
      // One push reaches several ingesters, so a sum would count it repeatedly.
      pushesPerSecond: Math.max(pushesPerSecond, previous?.pushesPerSecond ?? 0),
    });
  }
  for (const [key, sum] of sums) {
    const shards = Math.ceil(sum.shards / replicas);
    sums.set(key, { ...sum, shards, bytesPerSecond: sum.bytesPerSecond / replicas });
  }
  return sums;
}

function updateAverage(previous: TotalStreamRate, newest: TotalStreamRate): TotalStreamRate {
  const mix = (a: number, b: number) => a + NEWEST_WEIGHT * (b - a);
  return {
    bytesPerSecond: mix(previous.bytesPerSecond, newest.bytesPerSecond),
    pushesPerSecond: mix(previous.pushesPerSecond, newest.pushesPerSecond),
  };
}

function streamKey(tenant: Tenant, stream: bigint): string {
  return `${stream} ${tenant}`;
}
