/**
 * The types and helpers shared by the agent's pipeline stages, which parse, rewrite or drop log
 * entries before they are sent.
 */
import type { Functions } from "../lib/template/sprig/sprig.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Logger } from "../ports/logger.ts";
import type { Meter } from "../ports/meter.ts";
import type { Entry } from "./entry.ts";
import type { PipelineMetrics } from "./pipeline-metrics.ts";
import type { YamlValue } from "./stage-config.ts";

/** Receives the entries that a stage emits. */
export type Next = (entry: Entry) => void;

/** A stage that may modify an entry, and returns whether to keep it. */
export type SimpleStage = (entry: Entry) => boolean;

/** A stage that may buffer entries or merge several into one. */
export interface BufferingStage {
  run(entry: Entry, next: Next): void;
  /** Emits the entries whose timeout has passed. */
  tick?(next: Next): void;
  /** Emits the entries that can be completed at the end of input. */
  end?(next: Next): void;
  /** Returns the buffered entries, whose lines must be read again after a crash. */
  bufferedEntries(): Iterable<Entry>;
}

export type Stage = SimpleStage | BufferingStage;

/** Compiles a nested pipeline. */
export type CompileStages = (stages: YamlValue) => Required<BufferingStage>;

/** Looks up the location of an IP address. */
export type GeoLookup = (address: string) => unknown;

export interface StageDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly functions: Functions;
  readonly metrics: PipelineMetrics;
  /** Throws if the database cannot be opened. */
  readonly openGeoIpDatabase: (path: string) => GeoLookup;
  /** Pauses the job's sources before their next line. */
  readonly pause: (ms: number) => void;
}

/**
 * Wraps a stage so that an exception on one line, for example from deeply nested JSON, does not
 * stop the agent. The wrapper counts the failure, logs the first one, and returns `resultOnError`.
 */
export function catchStageErrors(
  step: SimpleStage,
  { stage, resultOnError }: { stage: string; resultOnError: boolean },
  { logger, meter }: StageDeps,
): SimpleStage {
  let hasLogged = false;
  return (entry) => {
    try {
      return step(entry);
    } catch (error) {
      if (!hasLogged)
        logger.log("warn", "a stage failed on a line and was skipped", {
          stage,
          error: String(error),
        });
      hasLogged = true;
      meter.count("lokits_agent_stage_failures_total", 1, { stage });
      return resultOnError;
    }
  };
}

export function countDropped({ meter }: Pick<StageDeps, "meter">, reason: string): void {
  meter.count("logentry_dropped_lines_total", 1, { reason });
}
