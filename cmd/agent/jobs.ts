/**
 * Builds the agent's jobs. A job is the compiled pipeline of one promtail scrape config, wired to
 * the runtime's clock, logger and metrics.
 */

import { openGeoIpDatabase } from "../../adapters/geoip/geoip.ts";
import type { CollectorHooks } from "../../core/agent/collector-hooks.ts";
import type { AgentConfig, ScrapeConfig } from "../../core/agent/config/config.ts";
import { compilePipeline, type Inspector } from "../../core/agent/pipeline.ts";
import { PipelineMetrics } from "../../core/agent/pipeline-metrics.ts";
import type { Job } from "../../core/agent/processor.ts";
import type { StageDeps } from "../../core/agent/stage.ts";
import { ContainerFilesStage } from "../../core/agent/stages/container-files.ts";
import { sprigFunctions } from "../../core/lib/template/sprig/sprig.ts";
import { type Logger, NOOP_LOGGER } from "../../core/ports/logger.ts";
import { type Meter, NOOP_METER } from "../../core/ports/meter.ts";
import { runtime } from "../platform/runtime.ts";
import { errorMessage } from "./sources/source.ts";

export interface JobDeps {
  readonly logger: Logger;
  readonly meter: Meter;
  readonly metrics: PipelineMetrics;
  readonly inspector?: Inspector | undefined;
  /** The hooks of each scrape config, in the same order. */
  readonly collector?: { readonly hooks: readonly CollectorHooks[] };
}

/**
 * Creates one job per scrape config. Throws with promtail's message for an invalid stage or
 * encoding.
 */
export function createJobs(
  { scrapes }: AgentConfig,
  deps: JobDeps,
): { job: Job; scrape: ScrapeConfig }[] {
  return scrapes.map((scrape, index) => {
    try {
      // This call only checks that the encoding is known.
      new TextDecoder(scrape.encoding || "utf-8");
      return { job: createJob(scrape, deps, deps.collector?.hooks[index]), scrape };
    } catch (error) {
      throw new Error(
        `failed to make file target manager: ${errorMessage(error)} (job ${scrape.jobName})`,
        { cause: error },
      );
    }
  });
}

/** Validates the scrape configs by creating their jobs and discarding the result. */
export function checkJobs(config: AgentConfig, logger = NOOP_LOGGER): void {
  createJobs(config, {
    logger,
    meter: NOOP_METER,
    metrics: new PipelineMetrics(runtime.clock, logger),
  });
}

function createJob(
  { jobName, stages }: ScrapeConfig,
  deps: JobDeps,
  collector?: CollectorHooks,
): Job {
  const { clock, random } = runtime;
  const { logger, meter, metrics, inspector } = deps;
  const stageDeps: StageDeps = {
    clock,
    random,
    meter,
    logger,
    metrics,
    functions: sprigFunctions({ random, environment: process.env }),
    openGeoIpDatabase,
    pause: (ms) => {
      job.pausedUntilMs = Math.max(job.pausedUntilMs, clock.ticksMs() + ms);
    },
  };
  const configured = compilePipeline(stages, stageDeps, inspector);
  const pipeline =
    collector !== undefined && jobName === "files"
      ? configured.prepend("container files", new ContainerFilesStage(stageDeps))
      : configured;
  const job: Job = { name: jobName, pipeline, pausedUntilMs: 0, collector };
  return job;
}
