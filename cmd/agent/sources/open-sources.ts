/**
 * Opens the log sources (files, journal, Docker, syslog, push API, stdin) that the scrape configs
 * ask for. Most are imported on demand, so an agent that only tails files uses less memory.
 */
import { hostname } from "node:os";
import {
  type Discovery,
  type ScrapeJob,
  staticDiscovery,
  TargetTable,
} from "../../../core/agent/target-table.ts";
import type { Item } from "../../../core/config/value.ts";
import { runtime } from "../../platform/runtime.ts";
import { FileSource } from "../files/file-source.ts";
import {
  errorMessage,
  type JobSourceDeps,
  type Source,
  type SourceDeps,
  waitForAbort,
} from "./source.ts";

export interface Sources {
  readonly sources: readonly Source[];
  readonly discoveries: readonly Discovery[];
}

/** Opens all sources. If one fails to open, closes those that are already listening and rejects. */
export async function openSources(
  jobs: readonly Pick<ScrapeJob, "job" | "scrape">[],
  settings: Item,
  deps: SourceDeps,
): Promise<Sources> {
  if (settings["target_config.stdin"] === true) {
    const { createStdinSource } = await import("./stdin.ts");
    return { sources: [createStdinSource({ ...deps, ...jobs[0]! })], discoveries: [] };
  }
  const host = process.env["HOSTNAME"] || hostname();
  const sources: Source[] = [];
  const scrapeJobs: ScrapeJob[] = [];
  for (const scrapeJob of jobs) {
    try {
      for await (const source of openJobSources({ ...deps, ...scrapeJob })) sources.push(source);
      scrapeJobs.push({
        ...scrapeJob,
        discoveries: await createDiscoveries({ ...deps, ...scrapeJob }, host),
      });
    } catch (error) {
      // Running with an aborted signal only closes a source's listener.
      await Promise.all(sources.map((source) => source.run(AbortSignal.abort())));
      throw new Error(`scrape config "${scrapeJob.job.name}": ${errorMessage(error)}`, {
        cause: error,
      });
    }
  }
  const needsNoFiles =
    jobs.length > 0 &&
    jobs.every(({ job, scrape }) => job.collector && scrape.statics.length === 0);
  if (needsNoFiles) return { sources, discoveries: [] };
  sources.push(
    new FileSource(new TargetTable(scrapeJobs, { host, meter: deps.meter }), settings, deps),
  );
  return { sources, discoveries: scrapeJobs.flatMap(({ discoveries }) => discoveries) };
}

async function* openJobSources(deps: JobSourceDeps): AsyncGenerator<Source> {
  const { journal, docker, syslog, pushApi, relabel } = deps.scrape;
  const lacksStaticLabels =
    docker.length > 0 || [journal, syslog].some((config) => config?.labels.length === 0);
  if (lacksStaticLabels && relabel.length === 0)
    deps.logger.log("warn", "lines without a label are dropped: set labels or relabel_configs", {
      job: deps.job.name,
    });
  if (journal !== undefined) yield new (await import("./journald.ts")).JournalSource(deps);
  for (const config of docker) yield new (await import("./docker.ts")).DockerSource(config, deps);
  if (syslog === undefined && pushApi === undefined) return;
  if (deps.isOneShot) {
    deps.logger.log("warn", "listeners are not started in a one-shot run", { job: deps.job.name });
    return;
  }
  if (syslog !== undefined) yield await (await import("./syslog.ts")).openSyslog(deps);
  if (pushApi !== undefined) yield await openPushApi(deps);
}

async function createDiscoveries(deps: JobSourceDeps, host: string): Promise<Discovery[]> {
  const { scrape } = deps;
  const discoveries = [staticDiscovery(scrape)];
  for (const config of scrape.fileDiscovery)
    discoveries.push(new (await import("./file-discovery.ts")).FileDiscovery(config, deps));
  for (const config of scrape.kubernetes)
    discoveries.push(new (await import("./kubernetes.ts")).PodDiscovery(config, host, deps));
  return discoveries;
}

/** How long shutdown waits for pushes in flight. */
const PUSH_DRAIN_MS = 5000;

async function openPushApi(deps: JobSourceDeps): Promise<Source> {
  const { pushReceiver } = await import("../../../core/agent/sources/push-receiver.ts");
  const { openListener } = await import("../http-server.ts");
  const { settings, labels } = deps.scrape.pushApi!;
  const { url, stop } = await openListener(
    settings,
    pushReceiver({ ...deps, codecs: runtime.codecs }),
    deps.logger,
  );
  return {
    targets: () => [
      { job: deps.job.name, type: "Push", isReady: true, labels, details: [["address", url]] },
    ],
    run: (signal) => waitForAbort(signal).then(() => stop(PUSH_DRAIN_MS)),
  };
}
