/**
 * Reports files for the status pages and metrics. Both are computed on demand, so deleted files
 * leave nothing behind.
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
  readonly matched: ReadonlyMap<string, readonly FileTarget[]>;
  readonly read: ReadonlyMap<string, FileProgress>;
  readonly failed: ReadonlyMap<string, string>;
}

/** The limit on files with per-file metrics. */
const MEASURED_MAX = 20_000;

export function measureFiles(files: readonly FileProgress[], meter: Meter): void {
  meter.gauge("promtail_files_active_total", files.length);
  for (const { name: path, offset, size, lines } of files.slice(0, MEASURED_MAX)) {
    meter.gauge("promtail_read_bytes_total", offset, { path });
    meter.gauge("promtail_file_bytes_total", size, { path });
    meter.count("promtail_read_lines_total", lines, { path });
  }
}

export function describeFileTargets(
  table: TargetTable,
  { matched, read, failed }: FileStates,
): TargetStatus[] {
  // Each target has its own LabelSet object, so that identifies the target.
  const names = new Map<LabelSet, string[]>();
  for (const [name, targets] of matched)
    for (const { labels } of targets) names.get(labels)?.push(name) ?? names.set(labels, [name]);
  const describeFile = (name: string): Label => {
    const file = read.get(name);
    const state = file && `at byte ${file.offset} of ${file.size}`;
    return [name, failed.get(name) ?? state ?? "read under another name"];
  };
  return table.all.flatMap(({ job, targets }) =>
    targets.map((target): TargetStatus => {
      const common = { job: job.name, type: "File", discovered: target.discovered };
      if (target.kind === "dropped")
        return { ...common, isReady: false, labels: [], details: [], dropped: target.reason };
      const fileNames = names.get(target.labels);
      return {
        ...common,
        isReady: fileNames?.some((name) => read.has(name)) ?? false,
        labels: target.labels.labels,
        details: fileNames?.map(describeFile) ?? [
          [target.path, failed.get(target.path) ?? "no file matches"],
        ],
      };
    }),
  );
}
