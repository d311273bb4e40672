/**
 * Prints tailed lines and remembers recent ones, so that a reconnect can fill the gap without
 * duplicates.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { createLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { EmittedLines } from "../../../core/model/emitted-lines.ts";
import { NS_PER_SECOND } from "../../../core/model/time.ts";
import { parseResponseLabels } from "../../../core/query/frontend/parse-response.ts";
import { excerpt } from "../../client/response.ts";
import { getQueryHighlights } from "../../query/grep-to-logql.ts";
import type { Flags } from "../../terminal/flags.ts";
import { Highlighter } from "../../terminal/highlight.ts";
import { LineFormat } from "../../terminal/line-format.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { getWriter, Output, type OutputEntry } from "../../terminal/output.ts";
import { logToStderr } from "../../terminal/stderr-log.ts";
import { defaultToLastHour, parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { buildLineOptions, labelFilterNotes } from "../query/query-flags.ts";

/** The number of recent lines kept for deduplication. */
const MAX_RECENT_LINES = 20_000;
/** Senders batch lines, so a line may arrive this long after newer ones. */
const LATE_ARRIVAL_NS = 10n * NS_PER_SECOND;

/**
 * One JSON message of the tail WebSocket. `dropped_more` counts dropped entries beyond those
 * listed.
 */
interface Frame {
  readonly streams?:
    | readonly {
        stream: Record<string, string>;
        values: readonly (readonly [string, string])[];
      }[]
    | null;
  readonly dropped_entries?:
    | readonly { timestamp: string; labels: Record<string, string> }[]
    | null;
  readonly dropped_more?: number;
}

interface PrintedLine {
  readonly time: bigint;
  readonly key: string;
}

export class TailPrinter {
  readonly #output: Output;
  readonly #format: LineFormat;
  /**
   * The notes and the header are printed once, with the first frame and the first line
   * respectively.
   */
  readonly #pendingNotes: string[];
  readonly #pendingHeader: string[];
  /** The timestamp of the newest line, or initially the start of the requested range. */
  #resumeTime: bigint;
  /** Recent lines in print order. */
  #recent: PrintedLine[] = [];
  /** Printed lines that this connection may send again. */
  #duplicates = new EmittedLines();
  /** The time from which lines may be missing. */
  #gapStart: bigint | undefined;
  readonly #flags: Flags;
  readonly #isCompact: boolean;

  constructor(flags: Flags, query: string) {
    const options = buildLineOptions(flags);
    const highlighter =
      options.mode === "pretty" ? new Highlighter(getQueryHighlights(query)) : undefined;
    this.#flags = flags;
    this.#isCompact = options.columns !== undefined;
    this.#output = new Output(getWriter(options.mode));
    this.#format = new LineFormat({ ...options, highlighter, repeatsCommonLabels: true });
    this.#pendingHeader = this.#format.header();
    const now = systemClock.now();
    this.#resumeTime = defaultToLastHour(
      { start: parseTimeRangeFlags(flags, now).start, end: undefined },
      now,
    ).start;
    this.#pendingNotes = flags.isEnabled("quiet") ? [] : labelFilterNotes(options);
  }

  /** The `start` parameter for the next connection, in Unix nanoseconds. */
  get startParam(): string {
    return String(this.#resumeTime);
  }

  /**
   * Fills the gap after a reconnect. `linesFrom` fetches the lines since a timestamp, oldest first.
   */
  async catchUp(
    linesFrom: (start: bigint) => Promise<AsyncIterable<readonly OutputEntry[]>>,
  ): Promise<void> {
    // If an earlier catch-up failed, its gap is still open and keeps its start.
    this.#gapStart ??= this.#findGapStart();
    this.#duplicates = this.#collectPrinted();
    for await (const entries of await linesFrom(this.#gapStart)) await this.#printEntries(entries);
    this.#gapStart = undefined;
  }

  /**
   * Resets duplicate detection for a new connection, whose first frames replay lines that may
   * already have been printed.
   */
  expectReplayedLines(): void {
    this.#duplicates = this.#collectPrinted();
  }

  async printFrame(text: string): Promise<void> {
    const frame = parseFrame(text);
    for (const note of this.#pendingNotes.splice(0)) logToStderr(note);
    const entries = (frame.streams ?? []).flatMap(({ stream, values }) => {
      const labels = parseResponseLabels(stream);
      return values.map(([time, line]) => ({ time: BigInt(time), labels, line }));
    });
    // A frame lists one stream after another.
    if (this.#isCompact) entries.sort((a, b) => Number(a.time - b.time));
    await this.#printEntries(entries);
    reportDropped(frame);
  }

  async #printEntries(entries: readonly OutputEntry[]): Promise<void> {
    const newEntries = this.#format.join(entries.filter((entry) => this.#rememberIfNew(entry)));
    if (newEntries.length === 0) return;
    const hadFolded = this.#format.hasFolded;
    // Only the compact form aligns the lines of a batch.
    const texts = this.#isCompact
      ? this.#format.formatEntries(newEntries, [])
      : newEntries.flatMap((entry) => this.#format.formatEntries([entry], []));
    for (const text of this.#pendingHeader.splice(0).concat(texts)) await this.#output.line(text);
    await this.#output.flush();
    if (!hadFolded) reportOmissions(this.#flags, { hasFolded: this.#format.hasFolded });
  }

  #rememberIfNew(entry: OutputEntry): boolean {
    const key = `${entry.time} ${printLabels(entry.labels)} ${entry.line}`;
    if (this.#duplicates.consume(key)) return false;
    if (entry.time > this.#resumeTime) this.#resumeTime = entry.time;
    this.#recent.push({ time: entry.time, key });
    // Trimming only at twice the limit avoids a copy for every line.
    if (this.#recent.length >= 2 * MAX_RECENT_LINES)
      this.#recent = this.#recent.slice(-MAX_RECENT_LINES);
    return true;
  }

  #collectPrinted(): EmittedLines {
    const shown = new EmittedLines();
    for (const { key } of this.#recent) shown.add(key);
    return shown;
  }

  /**
   * Returns the timestamp from which to refetch after a reconnect: shortly before the newest
   * printed line, to catch late arrivals, but not before the oldest remembered line.
   */
  #findGapStart(): bigint {
    const oldestRemembered = this.#recent.reduce(
      (min, { time }) => (time < min ? time : min),
      this.#resumeTime,
    );
    const lateArrivalStart = this.#resumeTime - LATE_ARRIVAL_NS;
    return this.#recent.length > 0 && lateArrivalStart > oldestRemembered
      ? lateArrivalStart
      : oldestRemembered;
  }
}

function parseFrame(text: string): Frame {
  try {
    return JSON.parse(text) as Frame;
  } catch {
    throw new Error(`a tail frame is not valid JSON: ${excerpt(text)}`);
  }
}

function reportDropped({ dropped_entries: dropped, dropped_more: unlistedCount = 0 }: Frame): void {
  if ((dropped ?? []).length + unlistedCount === 0) return;
  console.error(`Server dropped following entries due to slow client`);
  for (const { timestamp, labels } of dropped ?? [])
    console.error(`${timestamp} ${printLabels(createLabels(labels))}`);
  if (unlistedCount > 0) console.error(`and ${unlistedCount} more`);
}
