/** Tracks the progress and errors of one source of `--collect`, for the log and the web UI. */
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import type {
  CollectedTarget,
  PastError,
  SourceStatus,
} from "../../../core/model/collector-status.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { addRemedy } from "./remedies.ts";
import type { CollectJob } from "./scrape-configs.ts";

const MAX_LISTED_TARGETS = 200;

export class SourceMonitor {
  readonly job: CollectJob;
  lastError: PastError | undefined;
  readonly #startNs: bigint;
  #lines = 0;
  #lastLineNs: bigint | undefined;
  /** Set while lines from before the start are being read. */
  #import: { lines: number; reportedLines: number; reachedNs: bigint } | undefined;

  constructor(job: CollectJob, startNs: bigint) {
    this.job = job;
    this.#startNs = startNs;
  }

  observe(timeNs: bigint): void {
    this.#lines++;
    if (timeNs > (this.#lastLineNs ?? 0n)) this.#lastLineNs = timeNs;
    if (timeNs >= this.#startNs) return;
    this.#import ??= { lines: 0, reportedLines: 0, reachedNs: timeNs };
    this.#import.lines++;
    this.#import.reachedNs = timeNs;
  }

  /** Whether an old line came since the last report. */
  get hasProgressed(): boolean {
    return this.#import !== undefined && this.#import.lines > this.#import.reportedLines;
  }

  /** While the collector is busy, a source without progress may only be waiting for its turn. */
  reportProgress(logger: Logger, isBusy: boolean): void {
    if (this.#import === undefined) return;
    const { lines, reportedLines, reachedNs } = this.#import;
    // A file's times may name no zone.
    const zone = this.job.kind === "files" && {
      assumed_zone: new Intl.DateTimeFormat().resolvedOptions().timeZone,
    };
    const fields = { source: this.job.name, lines, ...zone };
    this.#import.reportedLines = lines;
    if (lines > reportedLines)
      logger.log("info", "importing existing logs", { ...fields, reached: formatTime(reachedNs) });
    if (isBusy) return;
    logger.log("info", "imported existing logs", fields);
    this.#import = undefined;
  }

  getStatus(allTargets: readonly TargetStatus[]): SourceStatus {
    const described = allTargets
      .filter(({ job, dropped }) => job === this.job.scrape.job_name && dropped === undefined)
      .flatMap((target) => this.#describe(target));
    // Several globs may match one file.
    const targets = [...new Map(described.map((target) => [target.name, target])).values()].sort(
      (a, b) => Number(b.failing) - Number(a.failing) || (a.name < b.name ? -1 : 1),
    );
    const activity = this.#import === undefined ? "collecting" : "importing";
    return {
      name: this.job.name,
      state: targets.length > 0 && targets.every(({ failing }) => failing) ? "failing" : activity,
      lines: this.#lines,
      last_line_time: this.#lastLineNs === undefined ? undefined : formatTime(this.#lastLineNs),
      last_error: this.lastError,
      targets: targets.slice(0, MAX_LISTED_TARGETS),
      target_count: targets.length,
    };
  }

  #describe({ labels, details, isReady }: TargetStatus): CollectedTarget[] {
    const { kind } = this.job;
    if (kind === "files")
      return details.map(([name, detail]) => ({
        name,
        detail: addRemedy(kind, detail),
        failing: !/^(?:at byte|read under) /.test(detail),
      }));
    const name = new Map(labels).get("container") ?? kind;
    const error = new Map(details).get("error");
    if (error !== undefined) return [{ name, detail: addRemedy(kind, error), failing: true }];
    if (kind === "journal") return [];
    return [{ name, detail: isReady ? "running" : "stopped", failing: false }];
  }
}

function formatTime(ns: bigint): string {
  return new Date(Number(ns / 1_000_000n)).toISOString();
}
