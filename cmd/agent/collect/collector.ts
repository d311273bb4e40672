/**
 * `serve --collect`: runs the agent inside the server. It keeps its queue on disk, where lines and
 * read positions are written together. After a crash it resends identical entries, which the server
 * deduplicates.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { createBacklogTimes } from "../../../core/agent/backlog-times.ts";
import type { CollectorHooks, TimeLines } from "../../../core/agent/collector-hooks.ts";
import { type AgentConfig, readAgentConfig } from "../../../core/agent/config/config.ts";
import { AGENT_FAMILIES } from "../../../core/agent/metric-families.ts";
import { DEFAULT_MAX_TRACE_BYTES } from "../../../core/agent/stages/stack-traces.ts";
import { readCollectSources } from "../../../core/config/collect-sources.ts";
import type { Limits } from "../../../core/model/limits.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../../server/config.ts";
import type { Collector, CollectorDeps } from "../../server/modules/collector.ts";
import { Agent } from "../agent.ts";
import { errorMessage } from "../sources/source.ts";
import { ErrorLog } from "./error-log.ts";
import { createOwnFileTest } from "./own-output.ts";
import { type CollectJob, guessServiceName, planJobs } from "./scrape-configs.ts";
import { SourceMonitor } from "./source-monitor.ts";
import { StreamBudget } from "./stream-budget.ts";
import { generalizeUnit } from "./unit-names.ts";

const PROGRESS_MS = 3000;
/** A file that is found this soon after it was written has no backlog, except at the start. */
const FRESH_FILE_MS = 10_000;
/** Collecting has stalled if the server has refused every batch for this long. */
const STALL_MS = 15_000;

export async function startCollector(
  settings: AppSettings,
  { limits, post, logger }: CollectorDeps,
): Promise<Collector> {
  const { clock } = runtime;
  const startMs = clock.nowMs();
  const maxAgeMs = findMaxAgeMs(settings, limits, startMs);
  const jobs = planJobs(readCollectSources(settings.loaded.config), maxAgeMs);
  const monitors = jobs.map((job) => new SourceMonitor(job, clock.now()));
  const errors = new ErrorLog(monitors, { logger, clock });
  const folder = resolve(settings.dataDir, "collect");
  const storeFolders = settings.storage.stores.flatMap((store) => store.folder ?? []);
  const isOwnFile = createOwnFileTest([folder, resolve(settings.walDir), ...storeFolders]);
  // Each line that is moved to this time advances it, so that equal lines stay distinct.
  let earliestNs = BigInt(Math.ceil(Math.min(startMs, findLastWriteMs(folder)))) * 1_000_000n;
  const hooks = monitors.map(
    (monitor): CollectorHooks => ({
      sinceNs: BigInt(startMs - maxAgeMs) * 1_000_000n,
      observe: (entry) => {
        monitor.observe(entry.time);
        if (monitor.job.kind === "journal") generalizeUnit(entry, limits.allowStructuredMetadata);
      },
      isOwnFile,
      labelFile: (name) => [["service_name", guessServiceName(name)]],
      timeBacklog: (name, wasFollowed) => {
        const timeLines = timeBacklog(name, startMs);
        if (timeLines === undefined || !wasFollowed) return timeLines;
        // These lines were written after the last run. An earlier time is one of another zone.
        return (lines, offset) =>
          timeLines(lines, offset).map((time) => (time < earliestNs ? earliestNs++ : time));
      },
    }),
  );
  const budget = new StreamBudget(limits, (kind, streams) =>
    errors.log("warn", "a source has too many streams", {
      job: jobs.find((job) => job.kind === kind)?.scrape.job_name,
      error: `it has ${streams}, and the lines of further ones are in {job="${kind}", overflow="true"}; raise max_global_streams_per_user`,
    }),
  );
  let refusal: { readonly sinceMs: number; readonly text: string } | undefined;
  const isStalled = () => refusal !== undefined && clock.ticksMs() - refusal.sinceMs > STALL_MS;
  const trackedPost: typeof post = async (...request) => {
    const result = await post(...request);
    const isRetried = result.status === 429 || result.status >= 500;
    refusal = isRetried
      ? { sinceMs: refusal?.sinceMs ?? clock.ticksMs(), text: result.text }
      : undefined;
    return result;
  };
  const agent = await Agent.open({
    config: buildAgentConfig(jobs, folder, limits),
    logger: errors,
    meter: new Metrics(AGENT_FAMILIES),
    collector: {
      post: trackedPost,
      hooks,
      limitStreams: (entry) => budget.admit(entry),
      maxLineBytes: (!limits.maxLineSizeTruncate && limits.maxLineSize) || Infinity,
    },
  });
  const controller = new AbortController();
  let hasFailed = false;
  const running = agent.run(controller.signal).catch((error) => {
    hasFailed = true;
    errors.log("error", "the collector has stopped; restart lokits", {
      error: errorMessage(error),
    });
  });
  const getSources = () => {
    const targets = agent.targets();
    return monitors.map((monitor) => monitor.getStatus(targets));
  };
  for (const { name } of jobs) logger.log("info", "collecting", { source: name });
  // A mistyped glob causes no error, because its files may appear later.
  for (const { name, detail } of getSources().flatMap(({ targets }) => targets))
    if (detail === "no file matches") logger.log("warn", "no file matches yet", { source: name });
  const progress = setInterval(() => {
    budget.advance(PROGRESS_MS);
    if (isStalled())
      errors.log("warn", "collecting has stalled, the server refuses its lines", {
        error: refusal!.text,
      });
    const isBusy = agent.isBehind || monitors.some(({ hasProgressed }) => hasProgressed);
    for (const monitor of monitors) monitor.reportProgress(logger, isBusy);
  }, PROGRESS_MS);
  return {
    getStatus: () => ({
      sources: getSources().map((source) =>
        hasFailed || isStalled() ? { ...source, state: "failing" } : source,
      ),
      last_error: errors.lastError,
    }),
    stop: () => {
      clearInterval(progress);
      controller.abort();
      return running;
    },
  };
}

function buildAgentConfig(
  jobs: readonly CollectJob[],
  folder: string,
  limits: Limits,
): AgentConfig {
  // A batch above a limit's burst size would be rejected for ever.
  const burstBytes = Math.min(
    limits.ingestionBurstBytes,
    limits.perStreamRateLimitBurst || Infinity,
  );
  const batchsize = Math.max(1, Math.floor(Math.min(1 << 20, burstBytes / 2)));
  const max_size = Math.min(DEFAULT_MAX_TRACE_BYTES, limits.maxLineSize || Infinity, batchsize);
  const backoff_config = { min_period: "100ms", max_period: "2s" };
  const config = {
    // No request goes to this URL, which a client must have.
    clients: [{ name: "server", url: "http://server.invalid", batchsize, backoff_config }],
    positions: { filename: join(folder, "positions.yaml") },
    // An import should wait in its source, because new lines would wait behind it in the queue.
    wal: { max_size: "8MB" },
    scrape_configs: jobs.map(({ scrape }) => ({
      ...scrape,
      pipeline_stages: [{ stack_traces: { max_size } }],
    })),
  };
  return readAgentConfig(JSON.stringify(config));
}

/** Returns the age of the oldest line that the server would accept and keep. */
function findMaxAgeMs({ loaded, schema }: AppSettings, limits: Limits, nowMs: number): number {
  const periods = [
    limits.retentionPeriodMs,
    ...limits.retentionStream.map((rule) => rule.periodMs),
  ];
  const expires = loaded.config.bool("compactor.retention_enabled") && !periods.includes(0);
  return Math.min(
    Math.max(0, nowMs - schema[0]!.fromMs),
    expires ? Math.max(...periods) : Infinity,
    limits.rejectOldSamples ? limits.rejectOldSamplesMaxAgeMs : Infinity,
  );
}

/** Returns when the last run last saved a position or queued lines, or 0. */
function findLastWriteMs(folder: string): number {
  const names = existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: "utf8" })
    : [];
  return names.reduce((ms, name) => Math.max(ms, statSync(join(folder, name)).mtimeMs), 0);
}

function timeBacklog(name: string, startMs: number): TimeLines | undefined {
  const { clock } = runtime;
  const nowMs = clock.nowMs();
  const modifiedMs = statSync(name, { throwIfNoEntry: false })?.mtimeMs ?? nowMs;
  if (nowMs - startMs > FRESH_FILE_MS && nowMs - modifiedMs < FRESH_FILE_MS) return undefined;
  const zone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  return createBacklogTimes({ zone, referenceSeconds: Math.ceil(modifiedMs / 1000) }, clock);
}
