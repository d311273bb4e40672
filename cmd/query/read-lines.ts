/**
 * Reads log lines in batches for `lokits summary` and `lokits mcp`, either from files or by
 * querying a bucket or server.
 */

import { LineBounds, rowTexts } from "../../core/analysis/logfile/line-splitter.ts";
import { joinEvents } from "../../core/analysis/logfile/multiline.ts";
import { areJsonRecords } from "../../core/analysis/logfile/record-pieces.ts";
import {
  isHeader,
  type RecordFormat,
  readRecord,
} from "../../core/analysis/logfile/records/record.ts";
import { RecordMarker } from "../../core/analysis/summary/record-marker.ts";
import type { SummaryLine } from "../../core/analysis/summary/summarizer.ts";
import { toLanes } from "../../core/lib/bytes/timestamp-lanes.ts";
import { labelValue, printLabels } from "../../core/lib/labels/labels.ts";
import { levelByName } from "../../core/lib/log-format/message-level.ts";
import type { Labels } from "../../core/model/labels.ts";
import { LEVEL_LABELS } from "../../core/model/line-level.ts";
import { nsToMs } from "../../core/model/time.ts";
import { UsageError } from "../terminal/flags.ts";
import type { Progress } from "../terminal/progress.ts";
import type { Window } from "../terminal/time-flags.ts";
import type { InputFile } from "./files/input-file.ts";
import type { UserQuery } from "./user-query.ts";
import { isMetric, type QueryRunner } from "./user-query.ts";

export type LineBatches = AsyncIterable<readonly SummaryLine[]>;

const MAX_SOURCE_LENGTH = 500;
/** The size of the read buffer. With small batches, few objects survive a garbage collection. */
export const READ_SIZE_BYTES = 1 << 16;

/**
 * Yields the lines of the files that fall in the time window. A file without timestamps is read in
 * full.
 */
export async function* readFileLines(
  files: readonly InputFile[],
  { start, end }: Partial<Window>,
  progress?: Progress,
): LineBatches {
  const duplicateFiles = findDuplicateStepFiles(files);
  for (const file of duplicateFiles) file.close();
  const filesToRead = files.filter((file) => !duplicateFiles.has(file));
  const total = filesToRead.reduce((sum, { bytes }) => sum + bytes, 0);
  const isInWindow = (time: bigint) =>
    (start === undefined || time >= start) && (end === undefined || time < end);
  const bounds = new LineBounds();
  for (const file of filesToRead) {
    const reader = await file.openInTimeOrder({
      createProgress: progress && (() => progress.startPhase("sort")),
    });
    let records: RecordMarker | undefined;
    let number = 0;
    try {
      for (let text = await reader.next(); text !== undefined; text = await reader.next()) {
        bounds.split(text);
        const lineCount = bounds.count;
        const firstLines = reader.isMultiline
          ? joinEvents(text, bounds, reader.timestamper)
          : undefined;
        const times = new BigInt64Array(bounds.count);
        reader.timestamper.fill(text, bounds, times);
        const { hasFoundTimestamp, labels } = reader.timestamper;
        const lines = toLines(file.name, rowTexts(text, bounds), times, {
          number,
          firstLines,
          lineNumbers: reader.lineNumbers,
          hasFoundTimestamp,
        });
        number += lineCount;
        progress?.add({ bytes: text.length, items: bounds.count, totalBytes: total });
        const selected =
          hasFoundTimestamp && (start ?? end) !== undefined
            ? lines.filter((_, row) => isInWindow(times[row]!))
            : lines;
        if (file.formatWarning !== undefined)
          yield selected.map((line) => ({ ...line, isUnknownFormat: true }));
        else if (reader.records !== undefined) yield withRecords(selected, reader.records);
        else if (labels.hasPieces && !reader.isMultiline) {
          const isTimed = labels.state.isTimed === true;
          records ??= new RecordMarker(isTimed);
          const areStarts = !isTimed && areJsonRecords(text, bounds);
          yield areStarts ? records.addStarts(selected) : records.add(selected);
        } else yield [...(records?.finish() ?? []), ...selected];
      }
      const rest = records?.finish() ?? [];
      if (rest.length > 0) yield rest;
      file.done(reader);
    } finally {
      reader.close();
    }
  }
}

function withRecords(lines: readonly SummaryLine[], format: RecordFormat): SummaryLine[] {
  return lines
    .filter(({ line }) => !isHeader(line, format))
    .map((line) => {
      const record = readRecord(line.line, format);
      return record === undefined
        ? line
        : { ...line, message: record.message, level: record.level };
    });
}

/** Builds a batch's line objects. `number` is the last line number before the batch. */
function toLines(
  source: string,
  lineAt: (row: number) => string,
  times: BigInt64Array,
  {
    number,
    firstLines,
    lineNumbers,
    hasFoundTimestamp,
  }: {
    number: number;
    lineNumbers: readonly number[] | undefined;
    firstLines: Uint32Array | undefined;
    hasFoundTimestamp: boolean;
  },
): SummaryLine[] {
  const timeHalves = toLanes(times);
  const lines: SummaryLine[] = [];
  for (let row = 0; row < times.length; row++) {
    // `| 0` makes the high half signed.
    const timeMs = hasFoundTimestamp
      ? nanosecondHalvesToMs(timeHalves[2 * row]!, timeHalves[2 * row + 1]! | 0)
      : undefined;
    const index = firstLines?.[row] ?? row;
    lines.push({
      source,
      line: lineAt(row),
      number: lineNumbers?.[index] ?? number + index + 1,
      timeMs,
    });
  }
  return lines;
}

/**
 * Converts nanoseconds, given as the low and high 32-bit halves, to milliseconds without
 * allocating a BigInt. Splitting 2³² ns into 4,294 ms and 967,296 ns keeps each product exact.
 */
export function nanosecondHalvesToMs(low: number, high: number): number {
  return high * 4294 + Math.floor((high * 967_296 + low) / 1e6);
}

/**
 * Returns the per-step files of a GitHub Actions log archive (`JOB/1_STEP.txt`), which duplicate
 * the lines of the job's file (`0_JOB.txt`).
 */
export function findDuplicateStepFiles(files: readonly InputFile[]): Set<InputFile> {
  // Key each job file by the folder of its steps: `run/0_build.txt` becomes `run/build`.
  const jobs = new Map(
    files.map((file) => [file.name.replace(/(^|[/\\])\d+_([^/\\]+)\.txt$/, "$1$2"), file]),
  );
  return new Set(
    files.filter(({ name, bytes, wrapping }) => {
      const folder = /^(.+)[/\\]\d+_[^/\\]+\.txt$/.exec(name)?.[1];
      const job = folder === undefined ? undefined : jobs.get(folder);
      return job !== undefined && job.bytes >= bytes && wrapping.hasPrefixes;
    }),
  );
}

/**
 * Runs a log query and yields its lines. The `source` of each line is its stream's labels, without
 * structured metadata.
 */
export async function* readQueryLines(
  runQuery: QueryRunner,
  query: UserQuery,
  onWarning: (text: string) => void,
  progress?: Progress,
): LineBatches {
  const response = isMetric(query.text) ? undefined : await runQuery(query);
  if (response?.kind !== "lines")
    throw new UsageError("a summary needs a log query, not a metric query");
  for await (const entries of response.lines) {
    const lines = entries.map(({ labels, metadata = [], line, time }) => ({
      source: printLabels(labels.filter(([name]) => labelValue(metadata, name) === "")).slice(
        0,
        MAX_SOURCE_LENGTH,
      ),
      line,
      timeMs: nsToMs(time),
      level: readStoredLevel(labels),
    }));
    progress?.add({
      bytes: lines.reduce((sum, { line }) => sum + line.length, 0),
      items: lines.length,
      totalBytes: 0,
    });
    yield lines;
  }
  for (const warning of new Set(response.diagnostics.warnings)) onWarning(warning);
}

/** Reads the labels in the order in which a search by level does. */
function readStoredLevel(labels: Labels): string | undefined {
  const name = LEVEL_LABELS.map((label) => labelValue(labels, label)).find(Boolean);
  return name && (levelByName(name) ?? "unknown");
}
