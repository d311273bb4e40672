/** The `metrics` stage: updates counters, gauges and histograms from log lines. */
import { goDurationSeconds, parseGoDuration } from "../../lib/go/duration.ts";
import { parseGoFloat } from "../../lib/go/float.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { byteSize } from "../../lib/template/byte-text.ts";
import { type Entry, type ExtractedValue, formatExtracted } from "../entry.ts";
import { type PipelineMetric, VALID_METRIC_NAME } from "../pipeline-metrics.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { type Decoded, decodeStage, isMap, rewordError, type YamlValue } from "../stage-config.ts";

const METRIC_SCHEMA = {
  type: "string",
  description: "string",
  source: "string",
  prefix: "string",
  max_idle_duration: "string",
  config: "any",
} as const;

const CONFIG_SCHEMA = {
  match_all: "bool",
  count_entry_bytes: "bool",
  value: "string",
  action: "string",
  buckets: "any",
} as const;

type Config = Decoded<typeof CONFIG_SCHEMA>;

const KINDS = ["counter", "gauge", "histogram"] as const;
const ACTIONS = { counter: ["inc", "add"], gauge: ["set", "inc", "dec", "add", "sub"] };
const DEFAULT_IDLE_MS = 300_000;
const DEFAULT_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export function metricsStage(config: YamlValue, deps: StageDeps): SimpleStage {
  // This call only throws promtail's error for a configuration that is not a map.
  if (config !== null && !isMap(config)) decodeStage(config, {});
  const steps = Object.entries((config ?? {}) as Record<string, YamlValue>).map(([name, metric]) =>
    compileMetric(name, metric, deps),
  );
  return (entry) => {
    for (const step of steps) step(entry);
    return true;
  };
}

function compileMetric(
  name: string,
  configured: YamlValue,
  deps: StageDeps,
): (entry: Entry) => void {
  const settings = decodeStage(configured, METRIC_SCHEMA);
  const kind = (settings.type ?? "").toLowerCase() as PipelineMetric["kind"];
  if (!KINDS.includes(kind)) {
    throw new GoError(
      `invalid metric type '${kind}', metric type must be one of 'counter', 'gauge', or 'histogram'`,
    );
  }
  const { source = name, prefix, description: help = "" } = settings;
  const metricConfig = decodeStage(settings.config ?? null, CONFIG_SCHEMA);
  const buckets = parseBuckets(metricConfig.buckets);
  const fullName = (prefix || "promtail_custom_") + name;
  if (!VALID_METRIC_NAME.test(fullName)) {
    const fields = { metric: fullName };
    deps.logger.log("warn", "a metric is omitted from /metrics: its name is invalid", fields);
  }
  const idleMs = parseIdleMs(settings.max_idle_duration);
  const { metrics } = deps;
  const action =
    kind === "histogram" ? "observe" : parseAction(metricConfig.action, ACTIONS[kind], kind);
  const countsAllLines = kind === "counter" && checkCounter(metricConfig, action);
  metrics.add({ name: fullName, kind, help, idleMs, buckets });
  const findAmount = (entry: Entry): number | undefined => {
    if (countsAllLines) return metricConfig.count_entry_bytes ? byteSize(entry.line) : 1;
    const extracted = entry.getExtracted(source);
    if (extracted === undefined || !matchesValue(extracted, metricConfig.value)) return undefined;
    return action === "inc" || action === "dec" ? 1 : toNumber(extracted);
  };
  const sign = action === "dec" || action === "sub" ? -1 : 1;
  return (entry) => {
    const amount = findAmount(entry);
    // A counter ignores negative amounts, because a decrease would look like a reset.
    if (amount === undefined || (kind === "counter" && !(amount >= 0))) return;
    if (kind === "histogram") metrics.observe(fullName, entry.labels, amount);
    else
      metrics.change(fullName, entry.labels, (old) =>
        action === "set" ? amount : old + sign * amount,
      );
  };
}

/** Throws if a counter's settings conflict. Returns whether it counts every line. */
function checkCounter(config: Config, action: string): boolean {
  const { match_all: matchAll = false, count_entry_bytes: countsBytes = false, value } = config;
  if (matchAll && value !== undefined) {
    throw new GoError(
      "`match_all: true` cannot be combined with `value`, please remove `match_all` or `value`",
    );
  }
  if (countsBytes && !matchAll) {
    throw new GoError("`count_entry_bytes: true` can only be set with `match_all: true`");
  }
  if (countsBytes && action !== "add") {
    throw new GoError("`count_entry_bytes: true` can only be used with `action: add`");
  }
  return matchAll;
}

function parseAction(
  configured: string | undefined,
  allowed: readonly string[],
  kind: string,
): string {
  const action = (configured ?? "").toLowerCase();
  if (configured === undefined || configured === "") {
    throw new GoError(`action must be defined in \`${kind}\` metric config`);
  }
  if (allowed.includes(action)) return action;
  const names = allowed.map((name) => `\`${name}\``);
  const last = names.pop();
  const list = names.length > 1 ? `${names.join(", ")}, or ${last}` : `${names[0]} or ${last}`;
  throw new GoError(`action ${configured} is not valid, action must be ${list}`);
}

function matchesValue(extracted: ExtractedValue, value: string | undefined): boolean {
  return value === undefined || formatExtracted(extracted) === value;
}

/**
 * Converts an extracted value to a number. A duration such as `250ms` becomes seconds, and true
 * becomes 1.
 */
function toNumber(extracted: ExtractedValue): number | undefined {
  if (extracted === null) return undefined;
  if (typeof extracted !== "string") return Number(extracted);
  return parseGoFloat(extracted) ?? goDurationSeconds(extracted);
}

function parseBuckets(configured: YamlValue | undefined): readonly number[] {
  if (!Array.isArray(configured) || configured.length === 0) return DEFAULT_BUCKETS;
  return configured.map(Number).filter((bound) => !Number.isNaN(bound));
}

function parseIdleMs(text: string | undefined): number {
  if (text === undefined) return DEFAULT_IDLE_MS;
  const idleNs = rewordError(
    () => parseGoDuration(text),
    (reason) => `max_idle_duration could not be parsed as a time.Duration: '${reason}'`,
  );
  const ms = Number(idleNs / 1_000_000n);
  if (ms < 1000) throw new GoError("max_idle_duration must be greater or equal than 1s");
  return ms;
}
