/**
 * The `limit` stage, which rate-limits lines, and the `sampling` stage, which keeps a random
 * fraction.
 */
import { formatFixed } from "../../lib/go/float.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { countDropped, type SimpleStage, type StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";

export const LIMIT_SCHEMA = {
  rate: "float64",
  burst: "int",
  drop: "bool",
  by_label_name: "string",
  max_distinct_labels: "int",
} as const;

/** The default and the lowest effective value of `max_distinct_labels`. */
const DEFAULT_MAX_LABEL_VALUES = 10_000;

export function limitStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const settings = decodeStage(config, LIMIT_SCHEMA);
  const { rate = 0, burst = 0, drop: dropsExcess = false, by_label_name: name = "" } = settings;
  if (rate <= 0 || burst <= 0) throw new GoError("limit stage failed to parse rate or burst");
  if (name !== "" && !dropsExcess) {
    throw new GoError("When ratelimiting by label, drop must be true");
  }
  const { clock } = deps;
  const reason = "ratelimit_drop_stage";
  if (name === "") {
    const bucket = new TokenBucket(rate, burst, clock.ticksMs());
    return () => {
      const waitMs = bucket.take(clock.ticksMs(), !dropsExcess);
      if (waitMs < 0) countDropped(deps, reason);
      else if (waitMs > 0) deps.pause(waitMs);
      return waitMs >= 0;
    };
  }
  const maxLabelValues = Math.max(DEFAULT_MAX_LABEL_VALUES, settings.max_distinct_labels ?? 0);
  const bucketsByLabelValue = new Map<string, TokenBucket>();
  return (entry) => {
    const value = entry.labels.get(name);
    if (value === undefined) return true;
    let bucket = bucketsByLabelValue.get(value);
    if (bucket === undefined) {
      if (bucketsByLabelValue.size >= maxLabelValues) bucketsByLabelValue.clear();
      bucketsByLabelValue.set(value, (bucket = new TokenBucket(rate, burst, clock.ticksMs())));
    }
    if (bucket.take(clock.ticksMs(), false) === 0) return true;
    countDropped(deps, reason);
    const labels = { label_name: name, label_value: value };
    deps.meter.count("logentry_dropped_lines_by_label_total", 1, labels);
    return false;
  };
}

/** A token bucket. A caller that is willing to wait may take a token before it is available. */
export class TokenBucket {
  readonly #rate: number;
  readonly #burst: number;
  #tokens: number;
  #updatedMs: number;

  constructor(rate: number, burst: number, nowMs: number) {
    this.#rate = rate;
    this.#burst = burst;
    this.#tokens = burst;
    this.#updatedMs = nowMs;
  }

  /**
   * Takes a token and returns the milliseconds to wait, or -1 if none is available and `canWait` is
   * false.
   */
  take(nowMs: number, canWait: boolean): number {
    const elapsedMs = Math.max(0, nowMs - this.#updatedMs);
    this.#tokens = Math.min(this.#burst, this.#tokens + (elapsedMs * this.#rate) / 1000);
    this.#updatedMs = nowMs;
    if (this.#tokens < 1 && !canWait) return -1;
    this.#tokens -= 1;
    return this.#tokens >= 0 ? 0 : (-this.#tokens * 1000) / this.#rate;
  }
}

export const SAMPLING_SCHEMA = { rate: "float64", drop_counter_reason: "string" } as const;

/** The sampling rate is accurate to one part in this many. */
const SAMPLING_RESOLUTION = 2 ** 31;

export function samplingStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const settings = decodeStage(config, SAMPLING_SCHEMA);
  const { rate = 0, drop_counter_reason: reason } = settings;
  if (rate < 0 || rate > 1) {
    throw new GoError(
      `sampling stage failed to parse rate,Sampling Rate must be between 0.0 and 1.0, received ${formatFixed(rate, 6)}`,
    );
  }
  return () => {
    if (deps.random.int(0, SAMPLING_RESOLUTION) < rate * SAMPLING_RESOLUTION) return true;
    countDropped(deps, reason || "sampling_stage");
    return false;
  };
}
