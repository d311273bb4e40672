/**
 * Reports the read progress of log files for the agent's status pages and metrics. Both are
 * computed on demand, so a deleted file leaves no stale entry or series.
 */
import type { LabelSet } from "../../../core/agent/label-set.ts";
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import type { TargetTable } from "../../../core/agent/target-table.ts";
import type { Label } from "../../../core/model/labels.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { FileTarget } from "./tailer.ts";

export interface FileProgress {
  readonly name: string;
  readonly offset: number;
  readonly size: number;
  readonly lines: number;
}

/** All maps are keyed by file path. */
interface FileStates {
  readonly targetsByFile: ReadonlyMap<string, readonly FileTarget[]>;
  readonly progress: ReadonlyMap<string, FileProgress>;
  readonly errors: ReadonlyMap<string, string>;
}

/** The limit on files with per-file metrics. */
const MAX_FILES_WITH_METRICS = 20_000;

export function recordFileMetrics(files: readonly FileProgress[], meter: Meter): void {
  meter.gauge("promtail_files_active_total", files.length);
  for (const { name: path, offset, size, lines } of files.slice(0, MAX_FILES_WITH_METRICS)) {
    meter.gauge("promtail_read_bytes_total", offset, { path });
    meter.gauge("promtail_file_bytes_total", size, { path });
    meter.count("promtail_read_lines_total", lines, { path });
  }
}

/** Returns each target's row on the /targets page: its files, and how far each has been read. */
export function describeFileTargets(
  table: TargetTable,
  { targetsByFile, progress, errors }: FileStates,
): TargetStatus[] {
  // Each target has its own LabelSet object, so that identifies the target.
  const filesByTarget = new Map<LabelSet, string[]>();
  for (const [name, targets] of targetsByFile) {
    for (const { labels } of targets) filesByTarget.getOrInsert(labels, []).push(name);
  }
  const describeFile = (name: string): Label => {
    const file = progress.get(name);
    const state = file && `at byte ${file.offset} of ${file.size}`;
    return [name, errors.get(name) ?? state ?? "read under another name"];
  };
  return table.all.flatMap(({ job, targets }) =>
    targets.map((target): TargetStatus => {
      const baseStatus = { job: job.name, type: "File", discovered: target.discovered };
      if (target.kind === "dropped")
        return { ...baseStatus, isReady: false, labels: [], details: [], dropped: target.reason };
      const fileNames = filesByTarget.get(target.labels);
      return {
        ...baseStatus,
        isReady: fileNames?.some((name) => progress.has(name)) ?? false,
        labels: target.labels.labels,
        details: fileNames?.map(describeFile) ?? [
          [target.path, errors.get(target.path) ?? "no file matches"],
        ],
      };
    }),
  );
}
