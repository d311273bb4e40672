/**
 * Selects the sources that a querier reads: by default both the ingesters and the store, or only
 * one of them if `query_store_only` or `query_ingester_only` is set.
 */
import type { Config } from "../../config/config.ts";
import type { LogSource } from "../../ports/log-source.ts";

export interface AvailableSources {
  readonly ingester: LogSource;
  /** The chunks that the store's index lists. */
  readonly store: LogSource;
  /** The sources that cover both, in read order. */
  readonly both: readonly LogSource[];
}

/**
 * Returns the sources in read order. The ingesters come first, so that lines flushed during the
 * query are still found in the store.
 */
export function querierSources(
  config: Config,
  { ingester, store, both }: AvailableSources,
): readonly LogSource[] {
  if (config.bool("querier.query_store_only")) return [store];
  return config.bool("querier.query_ingester_only") ? [ingester] : both;
}
