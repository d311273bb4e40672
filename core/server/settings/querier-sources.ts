/** What a querier reads: ingester and store, or one of them by `query_store_only` and `query_ingester_only`. */
import type { Config } from "../../config/config.ts";
import type { LogSource } from "../../ports/log-source.ts";

export interface ReadFrom {
  readonly ingester: LogSource;
  /** What its index names. */
  readonly store: LogSource;
  /** The same with chunks that only ingesters can name. */
  readonly named: LogSource;
}

/** The ingester comes first: lines move from there to the store while a query runs. */
export function querierSources(
  config: Config,
  { ingester, store, named }: ReadFrom,
): readonly LogSource[] {
  if (config.bool("querier.query_store_only")) return [store];
  return config.bool("querier.query_ingester_only") ? [ingester] : [ingester, named];
}
