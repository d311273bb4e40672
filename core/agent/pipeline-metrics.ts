/**
 * Stores the user-defined metrics of the `metrics` pipeline stage and prints them for /metrics.
 * Each label set has its own series, which expires when idle.
 */

import { escapeLabelValue } from "../lib/text/escape-label-value.ts";
import type { Clock } from "../ports/clock.ts";
import type { Logger } from "../ports/logger.ts";
import { printFamilies } from "../server/telemetry/exposition.ts";
import type { LabelSet } from "./label-set.ts";

export interface PipelineMetric {
  readonly name: string;
  readonly kind: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly idleMs: number;
  readonly buckets: readonly number[];
}

interface Series {
  /** For a histogram, this is the sum of the observations. */
  value: number;
  updatedMs: number;
  /** A histogram's number of observations per bucket. */
  readonly counts: Float64Array;
  /** A histogram's total number of observations. */
  count: number;
}

/** The limit on series per metric, so that a high-cardinality label cannot exhaust memory. */
const MAX_SERIES = 100_000;
const WARNING_INTERVAL_MS = 60_000;

export const VALID_METRIC_NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;

export class PipelineMetrics {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #warnedMs = new Map<string, number>();
  readonly #metrics = new Map<string, { metric: PipelineMetric; series: Map<string, Series> }>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Registers a metric. Stages that use the same name share the first definition. */
  add(metric: PipelineMetric): void {
    if (!this.#metrics.has(metric.name)) {
      this.#metrics.set(metric.name, { metric, series: new Map() });
    }
  }

  change(name: string, labels: LabelSet, change: (value: number) => number): void {
    const series = this.#getOrCreateSeries(name, labels);
    if (series !== undefined) series.value = change(series.value);
  }

  observe(name: string, labels: LabelSet, value: number): void {
    const series = this.#getOrCreateSeries(name, labels);
    if (series === undefined) return;
    const { buckets } = this.#metrics.get(name)!.metric;
    let bucketIndex = 0;
    while (bucketIndex < buckets.length && value > buckets[bucketIndex]!) bucketIndex++;
    series.counts[bucketIndex]! += 1;
    series.count += 1;
    series.value += value;
  }

  print(): string {
    const now = this.#clock.ticksMs();
    let out = "";
    for (const name of [...this.#metrics.keys()].sort()) {
      const { metric, series } = this.#metrics.get(name)!;
      for (const [labels, { updatedMs }] of series)
        if (now - updatedMs > metric.idleMs) series.delete(labels);
      if (series.size === 0) continue;
      if (!VALID_METRIC_NAME.test(name)) {
        out += `# "${name}" is not a valid metric name\n`;
        continue;
      }
      const sorted = [...series]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([labels, state]) => {
          const { value, counts, count } = state;
          const histogram = { bounds: metric.buckets, counts, count };
          return [labels, metric.kind === "histogram" ? { value, histogram } : { value }] as const;
        });
      // The help text is left empty because the HELP line is written below.
      const family = { kind: metric.kind, help: "", series: new Map(sorted) };
      out += `# HELP ${name} ${metric.help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n")}\n`;
      out += printFamilies(new Map([[name, family]]), "text");
    }
    return out;
  }

  #getOrCreateSeries(name: string, labels: LabelSet): Series | undefined {
    const { metric, series } = this.#metrics.get(name)!;
    const key = formatLabels(labels);
    let found = series.get(key);
    if (found === undefined) {
      if (series.size >= MAX_SERIES) {
        this.#warnAtLimit(name, key);
        return undefined;
      }
      // The extra count is for values above the last bucket.
      const counts = new Float64Array(metric.kind === "histogram" ? metric.buckets.length + 1 : 0);
      series.set(key, (found = { value: 0, updatedMs: 0, counts, count: 0 }));
    }
    found.updatedMs = this.#clock.ticksMs();
    return found;
  }

  #warnAtLimit(metric: string, labels: string): void {
    const nowMs = this.#clock.ticksMs();
    if (nowMs - (this.#warnedMs.get(metric) ?? -Infinity) < WARNING_INTERVAL_MS) return;
    this.#warnedMs.set(metric, nowMs);
    this.#logger.log(
      "warn",
      "dropping new series of a metrics stage; use fewer labels or lower max_idle_duration",
      { metric, limit: MAX_SERIES, labels },
    );
  }
}

const FORMATTED_LABELS = new WeakMap<LabelSet, string>();

function formatLabels(set: LabelSet): string {
  return FORMATTED_LABELS.getOrInsertComputed(set, () => {
    const pairs = set.labels
      .filter(([name, value]) => !name.startsWith("__") && value !== "")
      .map(([name, value]) => `${name}="${escapeLabelValue(value)}"`);
    return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
  });
}
