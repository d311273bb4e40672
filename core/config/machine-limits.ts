/** Derives the default server's limits on rate, streams and series from its memory budget. */
import { KEYS } from "./keys.ts";
import type { Layer } from "./value.ts";

const MB = 2 ** 20;
/**
 * An active stream takes about half of this. The rest lets the compactor fit the day's index into
 * the same process.
 */
const BYTES_PER_STREAM = 10 << 10;
/** Beyond this, the time to flush every stream matters more than memory. */
const MAX_STREAMS = 250_000;
/** Pushes are guaranteed an eighth of the budget, which then holds one second of them. */
const RATE_PER_BUDGET_BYTE = 1 / 8;
const BURST_SECONDS = 4;

/** Returns the limits that `layers` leave open. None is lower than Loki's default. */
export function createMachineLayer(budgetBytes: number, layers: readonly Layer[]): Layer {
  const streams = Math.min(MAX_STREAMS, Math.floor(budgetBytes / BYTES_PER_STREAM));
  const rateMb = Math.floor((budgetBytes * RATE_PER_BUDGET_BYTE) / MB);
  const layer = new Map<string, number>();
  /** Returns the configured value, or else `value`. */
  const derive = (key: string, value: number): number => {
    const path = `limits_config.${key}`;
    const configured = layers.find((given) => given.has(path));
    if (configured === undefined)
      layer.set(path, Math.max(value, Number(KEYS.get(path)!.defaultValue)));
    return Number(configured?.get(path) ?? value);
  };
  derive("ingestion_burst_size_mb", BURST_SECONDS * derive("ingestion_rate_mb", rateMb));
  derive(
    "per_stream_rate_limit_burst",
    BURST_SECONDS * derive("per_stream_rate_limit", rateMb * MB),
  );
  for (const key of ["max_global_streams_per_user", "max_query_series", "volume_max_series"])
    derive(key, streams);
  return layer;
}
