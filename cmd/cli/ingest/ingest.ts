/**
 * `lokits ingest`: reads log files or standard input, and pushes the lines to a server or writes
 * them directly to a bucket. Given a Promtail configuration, it runs the log shipping agent
 * instead.
 */

import { type ArgsDef, defineCommand } from "citty";
import type { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { NS_PER_SECOND, printSeconds } from "../../../core/model/time.ts";
import { shouldRunAgent } from "../../agent/choose-ingest-mode.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { runtime } from "../../platform/runtime.ts";
import { INTERRUPTED, onStop } from "../../platform/stop-signals.ts";
import { openFiles, wasFullyRead } from "../../query/files/input-files.ts";
import { describeGuessedTimes } from "../../query/files/timestamp-notes.ts";
import { DistinctEntries } from "../../stores/import/distinct-entries.ts";
import {
  type Batch,
  deliverWhileWaiting,
  LineReader,
  readLineBatches,
  type TimeField,
} from "../../stores/import/line-reader.ts";
import { type Sink, StoreSink } from "../../stores/import/sinks.ts";
import { createTimestampParser } from "../../stores/import/timestamps.ts";
import { type Flags, parseFlags, rejectFlags, UsageError } from "../../terminal/flags.ts";
import { Progress } from "../../terminal/progress.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import {
  ENCODING_ARG,
  getStore,
  MULTILINE_ARG,
  PLAIN_ARG,
  parseEncodingFlag,
  parseLabelFlag,
  SERVER_FLAGS,
  TIME_FIELD_ARG,
  TIME_FORMAT_ARG,
} from "../query/query-flags.ts";
import { ServerSink } from "./server-sink.ts";

const args: ArgsDef = {
  files: {
    type: "positional",
    description: "Files or globs; standard input by default",
    required: false,
  },
  label: { type: "string", description: "Label of the stream, may be repeated", valueHint: "k=v" },
  ...CLIENT_ARGS,
  store: {
    type: "string",
    description: "Bucket to write to, without a server (LOKITS_STORE)",
    valueHint: "BUCKET",
  },
  "config.file": {
    type: "string",
    description: "Promtail's configuration; or Loki's, for the schema of --store",
    valueHint: "FILE",
  },
  "store-config": {
    type: "string",
    description: "Loki's configuration for --store, when --config.file is Promtail's",
    valueHint: "FILE",
  },
  "from-json": {
    type: "boolean",
    description:
      "Read JSON objects with labels, line and timestamp, as printed by query --output jsonl",
  },
  "detect-level": {
    type: "boolean",
    description: "Detect each line's level and store it as detected_level",
  },
  "timestamp-field": TIME_FIELD_ARG,
  "timestamp-format": {
    type: "string",
    description:
      "Timestamp format: RFC3339, RFC3339Nano, RFC1123, Unix, UnixMs, UnixUs, UnixNs, …, or a layout such as '2006-01-02 15:04:05.000' (without a zone: UTC, or an explicit --timezone)",
    valueHint: "FORMAT",
  },
  "time-format": TIME_FORMAT_ARG,
  multiline: MULTILINE_ARG,
  plain: PLAIN_ARG,
  encoding: ENCODING_ARG,
  timezone: GLOBAL_ARGS["timezone"]!,
  quiet: { type: "boolean", alias: "q", description: "Do not show progress" },
};

export const command = defineCommand({
  meta: {
    name: "ingest",
    description: `Send log files to a server or write them to a bucket

Timestamps are read from the start of each line or from its time field. A line without one is placed
after the previous line. Lines may be in any order: they are sorted in bounded memory, with a
temporary file in $TMPDIR. With --store they may be of any age.

With a Promtail configuration it runs as an agent until stopped; lokits ingest -help lists the agent's flags.

Examples:
  lokits ingest --label app=shop /var/log/shop/*.log
  lokits ingest --label job=ci --store file:///srv/loki build.log.gz
  lokits ingest -config.file=/etc/promtail/config.yaml
  lokits ingest --label app=shop --timestamp-field ts --timestamp-format UnixMs --store file:///srv/loki old/*.jsonl
  lokits query '{app="shop"}' --forward -o jsonl | lokits ingest --from-json --store file:///srv/copy`,
  },
  args,
  run: async ({ rawArgs }) =>
    (await shouldRunAgent(rawArgs))
      ? await (await import("../../agent/run.ts")).runAgent(rawArgs)
      : await ingest(rawArgs),
});

async function ingest(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, args);
  rejectUnusedFlags(flags);
  const userLabels = createLabels(new Map(flags.list("label").map(parseLabelFlag)));
  const fromJson = flags.isEnabled("from-json");
  const isStdin = flags.positionals.length === 0;
  if (userLabels.length === 0 && isStdin && !fromJson)
    throw new UsageError("standard input needs a --label");
  // This call only validates the flags before any input is read, so the modification time is a
  // placeholder.
  parseTimestampFlags(flags, { modifiedMs: 0 });
  const files = await openFiles(flags.positionals, {
    labels: [],
    zone: resolveTimezone(flags).name,
    layout: flags.text("time-format"),
    isMultiline: flags.isEnabled("multiline"),
    splitsIndented: true,
    isPlain: fromJson || flags.isEnabled("plain"),
    encoding: parseEncodingFlag(flags),
    onReadError: warn,
    onNote: warn,
  });
  const { inputs } = files;
  inputs.flatMap(({ formatWarning }) => formatWarning ?? []).forEach(warn);
  // This keeps repeated lines from being dropped as duplicates.
  const distinct = new DistinctEntries({ comparesMetadata: fromJson });
  const sink = await openSink(flags, distinct);
  const progress = new Progress("ingest", { quiet: flags.isEnabled("quiet") });
  const untimed: UntimedLines = { count: 0, leadingCount: 0, example: "" };
  const guard = new TimestampFieldGuard(sink, flags);
  let lines = 0;
  let timeRange: TimeRange | undefined;
  /**
   * The input being read. It must be closed on failure, because an open pipe would keep the process
   * alive.
   */
  let logReader: LogReader | undefined;
  // Ctrl-C only stops reading. The lines read so far are still stored.
  const readController = new AbortController();
  const { signal } = readController;
  const removeStopHandler = onStop(["SIGINT", "SIGTERM"], () => readController.abort());
  try {
    for (const input of inputs) {
      if (signal.aborted) break;
      const labels = isStdin ? userLabels : withFilenameLabel(userLabels, input.name);
      const reader = new LineReader({
        labels: fromJson ? userLabels : labels,
        defaultLabels: labels,
        fromJson,
        ...parseTimestampFlags(flags, input),
      });
      logReader = await input.openInTimeOrder({
        createProgress: () => progress.startPhase("sort"),
        signal,
      });
      const lineBatches = readLineBatches(logReader, {
        signal,
        detectsLevel: flags.isEnabled("detect-level"),
      });
      const isPipe = logReader.file.size === undefined;
      // Flush periodically while a pipe is idle, so that slow input such as `tail -f` arrives
      // promptly.
      const batches = isPipe ? deliverWhileWaiting(lineBatches, () => sink.flush?.()) : lineBatches;
      for await (const lineBatch of batches) {
        const batch: Batch = reader.read(lineBatch);
        timeRange = extendTimeRange(timeRange, batch);
        await guard.send(batch, { lines: lineBatch.lines.length, reader });
        for (const { entries } of batch.streams) lines += entries.length;
        progress.add({
          bytes: lineBatch.bytes,
          items: lineBatch.lines.length,
          totalBytes: input.bytes,
        });
      }
      input.done(logReader);
      logReader.close();
      logReader = undefined;
      if (untimed.count === 0) untimed.example = reader.firstUntimedLine;
      untimed.count += reader.untimedCount;
      untimed.leadingCount += reader.leadingUntimedCount;
    }
    await guard.end();
    await sink.close();
  } catch (error) {
    progress.done();
    logReader?.close();
    console.error(`ingest failed after ${lines} lines were read; ${await sink.abandon()}`);
    throw error;
  } finally {
    distinct.close();
    removeStopHandler();
  }
  // A read that waits on an idle pipe would keep the process alive.
  if (signal.aborted) process.stdin.destroy();
  progress.done();
  if (!fromJson && !flags.wasPassed("timestamp-field"))
    describeGuessedTimes(inputs, resolveTimezone(flags).name, {
      isZoneGiven: flags.wasPassed("timezone"),
    }).forEach(warn);
  if (untimed.count > 0) console.error(formatUntimedWarning(untimed, lines));
  if (timeRange !== undefined && !flags.isEnabled("quiet")) printRangeOfOldLines(timeRange);
  console.error(`${signal.aborted ? "interrupted: " : ""}${pluralize(lines, "line")} ingested`);
  if (signal.aborted) return INTERRUPTED;
  return wasFullyRead(files) ? 0 : 1;
}

function rejectUnusedFlags(flags: Flags): void {
  if (getStore(flags) === undefined)
    rejectFlags(flags, ["store-config", "config.file"], "without --store");
  else rejectFlags(flags, SERVER_FLAGS, "on a bucket");
  if (flags.isEnabled("from-json")) rejectFlags(flags, ["detect-level"], "with --from-json");
}

/** Opens the destination of the lines: the bucket of --store, or else the server. */
async function openSink(flags: Flags, distinct: DistinctEntries): Promise<Sink> {
  const store = getStore(flags);
  if (store === undefined) return new ServerSink(flags, distinct);
  return await StoreSink.open({
    store,
    config: flags.text("store-config") ?? flags.text("config.file"),
    tenant: flags.text("org-id"),
    isExport: flags.isEnabled("from-json"),
    distinct,
  });
}

/** The oldest and the newest timestamp read, in nanoseconds. */
interface TimeRange {
  first: bigint;
  last: bigint;
}

function extendTimeRange(previous: TimeRange | undefined, batch: Batch): TimeRange | undefined {
  let range = previous;
  for (const { entries } of batch.streams) {
    for (const { time } of entries) {
      range ??= { first: time, last: time };
      if (time < range.first) range.first = time;
      if (time > range.last) range.last = time;
    }
  }
  return range;
}

/** A query covers only the last hour by default, so older lines need these flags to be found. */
function printRangeOfOldLines({ first, last }: TimeRange): void {
  const oneHourAgo = runtime.clock.now() - 3600n * NS_PER_SECOND;
  if (first >= oneHourAgo) return;
  console.error(
    `time range: --from ${printSeconds(first)} --to ${printSeconds(last + NS_PER_SECOND)}`,
  );
}

/** The lines in which no timestamp was found. */
interface UntimedLines {
  count: number;
  /** How many of them precede their file's first timestamp. */
  leadingCount: number;
  example: string;
}

const MAX_EXAMPLE_LENGTH = 120;

function formatUntimedWarning(
  { count, leadingCount, example }: UntimedLines,
  totalLines: number,
): string {
  const breakdown: string[] = [];
  if (count > leadingCount)
    breakdown.push(`${count - leadingCount} placed after the previous line`);
  if (leadingCount > 0)
    breakdown.push(
      `${leadingCount} given the file's modification time (for a pipe, the current time)`,
    );
  return `warning: no timestamp in ${count} of ${pluralize(totalLines, "line")}: ${breakdown.join(", ")}; first such line: ${example.slice(0, MAX_EXAMPLE_LENGTH)}`;
}

/** After this many lines without a timestamp, the field name is assumed to be wrong. */
const MAX_UNTIMED_LINES = 1000;

/**
 * Protects against a mistyped --timestamp-field. Batches are held back from the sink until some
 * line has a timestamp in that field. If none does, the import fails without writing anything.
 */
class TimestampFieldGuard {
  readonly #sink: Sink;
  readonly #field: string | undefined;
  /**
   * The batches held back. It is undefined once they are released, or if no timestamp flag was
   * given.
   */
  #buffered: Batch[] | undefined;
  #lines = 0;
  #firstUntimedLine = "";

  constructor(sink: Sink, flags: Flags) {
    this.#sink = sink;
    this.#field = flags.text("timestamp-field");
    // Only the presence of a timestamp flag matters here, so the modification time is a
    // placeholder.
    this.#buffered =
      parseTimestampFlags(flags, { modifiedMs: 0 }).time === undefined ? undefined : [];
  }

  async send(batch: Batch, { lines, reader }: { lines: number; reader: LineReader }) {
    this.#lines += lines;
    this.#firstUntimedLine ||= reader.firstUntimedLine;
    if (this.#buffered !== undefined && !reader.hasSeenTimestamp) {
      this.#buffered.push(batch);
      if (this.#lines >= MAX_UNTIMED_LINES) this.#reject();
      return;
    }
    await this.#release();
    if (batch.streams.length > 0) await this.#sink.send(batch);
  }

  /** Throws if no line had a timestamp, unless all lines were blank. */
  async end(): Promise<void> {
    if (this.#buffered !== undefined && this.#firstUntimedLine !== "") this.#reject();
    await this.#release();
  }

  async #release(): Promise<void> {
    const buffered = this.#buffered ?? [];
    this.#buffered = undefined;
    for (const batch of buffered) if (batch.streams.length > 0) await this.#sink.send(batch);
  }

  #reject(): never {
    const field = this.#field === undefined ? "" : ` in --timestamp-field ${this.#field}`;
    throw new Error(
      `no timestamp found${field} in the first ${pluralize(this.#lines, "line")}, so nothing was written; first line: ${this.#firstUntimedLine.slice(0, MAX_EXAMPLE_LENGTH)}`,
    );
  }
}

/** Reads and validates the timestamp flags. */
function parseTimestampFlags(
  flags: Flags,
  { modifiedMs }: { readonly modifiedMs: number },
): { modifiedMs: number; time?: TimeField } {
  const field = flags.text("timestamp-field");
  const format = flags.text("timestamp-format");
  if (field === undefined && format === undefined) return { modifiedMs };
  if (field === undefined && !flags.isEnabled("from-json")) {
    throw new UsageError("--timestamp-format requires --timestamp-field");
  }
  const zone = flags.wasPassed("timezone") ? resolveTimezone(flags) : undefined;
  return {
    modifiedMs,
    time: {
      field,
      read: createTimestampParser(format ?? flags.text("time-format"), modifiedMs, zone),
    },
  };
}

/** Adds the `filename` label unless the user has set it. */
function withFilenameLabel(userLabels: Labels, filename: string): Labels {
  return userLabels.some(([name]) => name === "filename")
    ? userLabels
    : createLabels([...userLabels, ["filename", filename]]);
}
