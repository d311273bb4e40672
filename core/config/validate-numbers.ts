/**
 * Rejects out-of-range numbers that would make a component stall or spin without a visible cause.
 */
import type { Config } from "./config.ts";
import { KEYS, type Key } from "./keys.ts";
import { SCALARS } from "./scalars.ts";

interface AllowedRange {
  /** The bounds are written in flag syntax. */
  readonly min: string;
  readonly max?: string;
}

const PORT: AllowedRange = { min: "0", max: "65535" };
const AT_LEAST_ONE: AllowedRange = { min: "1" };
/** For the interval of a periodic task. */
const PERIOD: AllowedRange = { min: "1ms" };
/** For durations that may be 0. */
const NOT_NEGATIVE: AllowedRange = { min: "0s" };

const BOUNDS: Readonly<Record<string, AllowedRange>> = {
  "server.http_listen_port": PORT,
  "internal_server.http_listen_port": PORT,
  "server.grpc_listen_port": PORT,
  "server.graceful_shutdown_timeout": NOT_NEGATIVE,
  "server.http_server_read_timeout": NOT_NEGATIVE,
  "server.http_server_write_timeout": NOT_NEGATIVE,
  "server.http_server_idle_timeout": NOT_NEGATIVE,
  shutdown_delay: NOT_NEGATIVE,
  "ingester.concurrent_flushes": AT_LEAST_ONE,
  "ingester.flush_check_period": PERIOD,
  "ingester.chunk_block_size": AT_LEAST_ONE,
  "ingester.chunk_target_size": { min: "0" },
  "ingester.max_chunk_age": NOT_NEGATIVE,
  "ingester.chunk_idle_period": NOT_NEGATIVE,
  "ingester.chunk_retain_period": NOT_NEGATIVE,
  "compactor.compaction_interval": PERIOD,
  "compactor.retention_delete_delay": NOT_NEGATIVE,
  "compactor.retention_delete_worker_count": AT_LEAST_ONE,
  "compactor.delete_request_cancel_period": NOT_NEGATIVE,
  "compactor.delete_batch_size": AT_LEAST_ONE,
  "compactor.skip_latest_n_tables": { min: "0" },
  "storage_config.max_bytes_in_flight": AT_LEAST_ONE,
  "storage_config.max_parallel_get_chunk": AT_LEAST_ONE,
  "querier.tail_max_duration": NOT_NEGATIVE,
};

export function numberProblems(config: Config): readonly string[] {
  const problems: string[] = [];
  for (const [path, bounds] of Object.entries(BOUNDS)) {
    const text = checkRange(KEYS.get(path)!, config, bounds);
    if (text !== undefined) problems.push(text);
  }
  for (const { path, type } of KEYS.values()) {
    if (type !== "float" || !Number.isNaN(config.value(path))) continue;
    problems.push(`${path} is .nan, want a number`);
  }
  return problems;
}

function checkRange(
  { path, type }: Key,
  config: Config,
  { min, max }: AllowedRange,
): string | undefined {
  const scalar = SCALARS[type as keyof typeof SCALARS];
  const value = config.value(path);
  const isBelow = value !== undefined && value < scalar.flag(min);
  if (value === undefined || !(isBelow || (max !== undefined && value > scalar.flag(max)))) {
    return undefined;
  }
  const want = max === undefined ? `at least ${min}` : `${min} to ${max}`;
  return `${path} is ${scalar.print(value)}, want ${want}`;
}
