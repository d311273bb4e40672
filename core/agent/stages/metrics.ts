/** `metrics`: counters, gauges and histograms of what lines say. */
import { goDurationSeconds, parseGoDuration } from "../../golang/duration.ts";
import { parseGoFloat } from "../../golang/float.ts";
import { GoError } from "../../golang/go-error.ts";
import { byteSize } from "../../golang/template/byte-text.ts";
import { type Entry, type ExtractedValue, formatExtracted } from "../entry.ts";
import { type PipelineMetric, type PipelineMetrics, VALID_NAME } from "../pipeline-metrics.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { type Decoded, decodeStage, isMap, type YamlValue } from "../stage-config.ts";

const METRIC_SHAPE = {
  type: "string",
  description: "string",
  source: "string",
  prefix: "string",
  max_idle_duration: "string",
  config: "any",
} as const;

const CONFIG_SHAPE = {
  match_all: "bool",
  count_entry_bytes: "bool",
  value: "string",
  action: "string",
  buckets: "any",
} as const;

type Config = Decoded<typeof CONFIG_SHAPE>;

const KINDS = ["counter", "gauge", "histogram"] as const;
const IDLE_MS = 300_000;
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export function metricsStage(config: YamlValue, deps: StageDeps): SimpleStage {
  if (config !== null && !isMap(config)) decodeStage(config, {});
  const steps = Object.entries((config ?? {}) as Record<string, YamlValue>).map(([name, metric]) =>
    metricStep(name, metric, deps),
  );
  return (entry) => {
    for (const step of steps) step(entry);
    return true;
  };
}

function metricStep(name: string, given: YamlValue, deps: StageDeps): (entry: Entry) => void {
  const settings = decodeStage(given, METRIC_SHAPE);
  const kind = (settings.type ?? "").toLowerCase() as PipelineMetric["kind"];
  if (!KINDS.includes(kind)) {
    throw new GoError(
      `invalid metric type '${kind}', metric type must be one of 'counter', 'gauge', or 'histogram'`,
    );
  }
  const { source = name, prefix, description: help = "" } = settings;
  const own = decodeStage(settings.config ?? null, CONFIG_SHAPE);
  const buckets = bucketsOf(own.buckets);
  const full = (prefix || "promtail_custom_") + name;
  if (!VALID_NAME.test(full)) {
    const fields = { metric: full };
    deps.journal.log("warn", "a metric is left out of /metrics: its name is none", fields);
  }
  const idleMs = idleOf(settings.max_idle_duration);
  const { metrics } = deps;
  const step = STEPS[kind](full, source, own, metrics);
  metrics.add({ name: full, kind, help, idleMs, buckets });
  return step;
}

type MakeStep = (
  name: string,
  source: string,
  config: Config,
  metrics: PipelineMetrics,
) => (entry: Entry) => void;

const STEPS: Readonly<Record<PipelineMetric["kind"], MakeStep>> = {
  counter(name, source, config, metrics) {
    const { match_all: all = false, count_entry_bytes: bytes = false, value } = config;
    const action = actionOf(config.action, ["inc", "add"], "counter");
    if (all && value !== undefined) {
      throw new GoError(
        "`match_all: true` cannot be combined with `value`, please remove `match_all` or `value`",
      );
    }
    if (bytes && !all) {
      throw new GoError("`count_entry_bytes: true` can only be set with `match_all: true`");
    }
    if (bytes && action !== "add") {
      throw new GoError("`count_entry_bytes: true` can only be used with `action: add`");
    }
    const add = (entry: Entry, by: number) => {
      // A counter that went down would be taken for one that began anew.
      if (by >= 0) metrics.change(name, entry.labels, (sum) => sum + by);
    };
    if (all) return (entry) => add(entry, bytes ? byteSize(entry.line) : 1);
    return (entry) => {
      const found = entry.getExtracted(source);
      if (found === undefined || !isWanted(found, value)) return;
      const by = action === "inc" ? 1 : numberOf(found);
      if (by !== undefined) add(entry, by);
    };
  },

  gauge(name, source, config, metrics) {
    const { value } = config;
    const action = actionOf(config.action, ["set", "inc", "dec", "add", "sub"], "gauge");
    return (entry) => {
      const found = entry.getExtracted(source);
      if (found === undefined || !isWanted(found, value)) return;
      const number = action === "inc" || action === "dec" ? 1 : numberOf(found);
      if (number === undefined) return;
      metrics.change(name, entry.labels, (old) => {
        if (action === "set") return number;
        return action === "inc" || action === "add" ? old + number : old - number;
      });
    };
  },

  histogram(name, source, { value }, metrics) {
    return (entry) => {
      const found = entry.getExtracted(source);
      if (found === undefined || !isWanted(found, value)) return;
      const number = numberOf(found);
      if (number !== undefined) metrics.observe(name, entry.labels, number);
    };
  },
};

function actionOf(given: string | undefined, known: readonly string[], kind: string): string {
  const action = (given ?? "").toLowerCase();
  if (given === undefined || given === "") {
    throw new GoError(`action must be defined in \`${kind}\` metric config`);
  }
  if (known.includes(action)) return action;
  const names = known.map((name) => `\`${name}\``);
  const last = names.pop();
  const list = names.length > 1 ? `${names.join(", ")}, or ${last}` : `${names[0]} or ${last}`;
  throw new GoError(`action ${given} is not valid, action must be ${list}`);
}

function isWanted(found: ExtractedValue, value: string | undefined): boolean {
  return value === undefined || formatExtracted(found) === value;
}

/** Also `250ms` in seconds, and true as 1. */
function numberOf(found: ExtractedValue): number | undefined {
  if (found === null) return undefined;
  if (typeof found !== "string") return Number(found);
  return parseGoFloat(found) ?? goDurationSeconds(found);
}

function bucketsOf(given: YamlValue | undefined): readonly number[] {
  if (!Array.isArray(given) || given.length === 0) return BUCKETS;
  return given.map(Number).filter((bound) => !Number.isNaN(bound));
}

function idleOf(text: string | undefined): number {
  if (text === undefined) return IDLE_MS;
  let ms: number;
  try {
    ms = Number(parseGoDuration(text) / 1_000_000n);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new GoError(`max_idle_duration could not be parsed as a time.Duration: '${reason}'`);
  }
  if (ms < 1000) throw new GoError("max_idle_duration must be greater or equal than 1s");
  return ms;
}
