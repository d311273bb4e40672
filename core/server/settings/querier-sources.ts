/** What a querier reads: ingester and store, or one of them by `query_store_only` and `query_ingester_only`. */
import type { Config } from "../../config/config.ts";
import type { LogSource } from "../../ports/log-source.ts";

export interface AvailableSources {
  readonly ingester: LogSource;
  /** The chunks that the store's index lists. */
  readonly store: LogSource;
  /** The store, including flushed chunks that only the ingesters know of so far. */
  readonly named: LogSource;
}

/** The ingester comes first: lines move from there to the store while a query runs. */
export function querierSources(
  config: Config,
  { ingester, store, named }: AvailableSources,
): readonly LogSource[] {
  if (config.bool("querier.query_store_only")) return [store];
  return config.bool("querier.query_ingester_only") ? [ingester] : [ingester, named];
}
