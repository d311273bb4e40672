/** Starts the distributor's store of stream rates. */
import type { Config } from "../../../core/config/config.ts";
import { RateStore } from "../../../core/ingest/distributor/rate-store.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { StreamRateSource } from "../../../core/ports/stream-rates.ts";

/** The store polls the ingesters until the signal aborts. */
export function startRateStore(
  sources: () => readonly StreamRateSource[],
  deps: { config: Config; clock: Clock; meter: Meter; logger: Logger; signal: AbortSignal },
): RateStore {
  const { config, clock, meter, logger, signal } = deps;
  const store = new RateStore({
    sources,
    clock,
    meter,
    logger,
    intervalMs: config.ms("distributor.rate_store.stream_rate_update_interval"),
  });
  void store.run(signal);
  return store;
}
