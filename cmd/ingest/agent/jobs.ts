/** A scrape config at work: its pipeline, with what stages may know of the world. */
import { openPlaces } from "../../../adapters/mmdb/places.ts";
import type { AgentConfig, ScrapeConfig } from "../../../core/agent/config/config.ts";
import type { Job } from "../../../core/agent/intake.ts";
import { OwnMetrics } from "../../../core/agent/own-metrics.ts";
import { compilePipeline, type Inspector } from "../../../core/agent/pipeline.ts";
import type { StageWorld } from "../../../core/agent/stage.ts";
import { sprigFunctions } from "../../../core/golang/template/sprig/sprig.ts";
import { type Journal, SILENT } from "../../../core/ports/journal.ts";
import { type Meter, UNMETERED } from "../../../core/ports/meter.ts";
import { runtime } from "../../wire/runtime.ts";
import { LineCutter } from "./files/line-cutter.ts";
import { reasonOf } from "./sources/source.ts";

export interface JobParts {
  readonly journal: Journal;
  readonly meter: Meter;
  readonly metrics: OwnMetrics;
  readonly inspector?: Inspector | undefined;
}

/** Throws in promtail's words for stages that are none. */
export function jobsOf(
  { scrapes }: AgentConfig,
  parts: JobParts,
): { job: Job; scrape: ScrapeConfig }[] {
  return scrapes.map((scrape) => {
    try {
      LineCutter.of(scrape.encoding);
      return { job: jobOf(scrape, parts), scrape };
    } catch (error) {
      throw new Error(
        `failed to make file target manager: ${reasonOf(error)} (job ${scrape.jobName})`,
        { cause: error },
      );
    }
  });
}

/** Throws what a start would. */
export function checkJobs(config: AgentConfig, journal = SILENT): void {
  jobsOf(config, { journal, meter: UNMETERED, metrics: new OwnMetrics(runtime.clock) });
}

function jobOf({ jobName, stages }: ScrapeConfig, parts: JobParts): Job {
  const { clock, random, search } = runtime;
  const { journal, meter, metrics, inspector } = parts;
  const world: StageWorld = {
    clock,
    random,
    search,
    meter,
    journal,
    metrics,
    functions: sprigFunctions({ random, environment: process.env }),
    openPlaces,
    pause: (ms) => {
      job.pausedUntilMs = Math.max(job.pausedUntilMs, clock.ticksMs() + ms);
    },
  };
  const pipeline = compilePipeline(stages, world, inspector);
  const job: Job = { name: jobName, pipeline, pausedUntilMs: 0 };
  return job;
}
