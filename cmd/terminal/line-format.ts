/**
 * Formats log lines for printing. In the default mode, labels common to a batch are printed once
 * and the rest are padded to one width. Machine-readable modes never depend on the other lines of
 * the batch.
 */

import { escapeHtmlInJson } from "../../core/lib/go/json-text.ts";
import { trimSpace } from "../../core/lib/go/space.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import type { Zone } from "../../core/lib/go/zone.ts";
import { streamToken } from "../../core/lib/labels/fingerprint.ts";
import { labelValue, printLabels } from "../../core/lib/labels/labels.ts";
import { formatCsvRow } from "../../core/lib/text/csv.ts";
import type { Labels } from "../../core/model/labels.ts";
import { printNanos } from "../../core/model/time.ts";
import { formatAnnotation } from "./github-annotation.ts";
import { formatGrepLine } from "./grep-line.ts";
import type { Highlighter } from "./highlight.ts";
import type { OutputEntry, OutputMode } from "./output.ts";
import { PrettyFormat } from "./pretty-format.ts";

export interface LineOptions {
  readonly mode: OutputMode;
  readonly noLabels: boolean;
  /**
   * If true, labels shared by the whole batch are repeated on every line instead of printed once.
   */
  readonly repeatsCommonLabels: boolean;
  /** `exclude` lists labels to omit. If `include` is not empty, only its labels are printed. */
  readonly exclude: readonly string[];
  readonly include: readonly string[];
  /** Minimum width of the label column. */
  readonly labelsLength: number;
  /** "plain" prints all labels in one colour, and "by labels" picks a colour for each label set. */
  readonly colour: "none" | "plain" | "by labels";
  readonly zone: Zone;
  /** Lines come from several files, so each shows its file name. */
  readonly hasMultipleFiles?: boolean;
  /** Highlights matches when colour is enabled. */
  readonly highlighter?: Highlighter | undefined;
  /** Undefined for the mode's default. */
  readonly timestampFormat: TimestampFormat | undefined;
  /** The terminal's width. It is set only for the compact form of the mode "pretty". */
  readonly columns?: number | undefined;
}

/** Maps the values of --output-timestamp-format to Go time layouts. */
export const TIMESTAMP_FORMATS = {
  rfc3339: "2006-01-02T15:04:05Z07:00",
  rfc3339nano: "2006-01-02T15:04:05.999999999Z07:00",
  rfc822z: "02 Jan 06 15:04 -0700",
  rfc1123z: "Mon, 02 Jan 2006 15:04:05 -0700",
  stampmicro: "Jan _2 15:04:05.000000",
  stampmilli: "Jan _2 15:04:05.000",
  stampnano: "Jan _2 15:04:05.000000000",
  unixdate: "Mon Jan _2 15:04:05 MST 2006",
} as const;

export type TimestampFormat = keyof typeof TIMESTAMP_FORMATS;

export class LineFormat {
  readonly #options: LineOptions;
  readonly #timeLayout: string;
  readonly #pretty: PrettyFormat | undefined;

  constructor(options: LineOptions) {
    const { mode, columns, timestampFormat } = options;
    this.#options = options;
    this.#timeLayout = TIMESTAMP_FORMATS[timestampFormat ?? "rfc3339"];
    const hasShortTimes = columns !== undefined && timestampFormat === undefined;
    if (mode === "pretty")
      this.#pretty = new PrettyFormat(options, hasShortTimes ? undefined : this.#timeLayout);
  }

  /** Whether a stack trace or another long entry was shortened. */
  get hasFolded(): boolean {
    return this.#pretty?.hasFolded === true;
  }

  /** Returns the entries as they are to be shown: a terminal gets a split trace as one. */
  join(entries: readonly OutputEntry[]): readonly OutputEntry[] {
    return this.#pretty?.join(entries) ?? entries;
  }

  /** Returns the lines to print before the first entry. */
  header(): string[] {
    const { mode, noLabels, include } = this.#options;
    if (mode !== "csv") return [];
    const labelColumns = include.length > 0 ? include : ["labels"];
    return [formatCsvRow(["time", ...(noLabels ? [] : labelColumns), "line"])];
  }

  /** Returns the labels to print once for the batch; empty if every line prints its own. */
  findCommonLabels(entries: readonly OutputEntry[]): Labels {
    const { mode, noLabels, repeatsCommonLabels, include } = this.#options;
    const [first] = entries;
    if (mode !== "default" || noLabels || repeatsCommonLabels || first === undefined) return [];
    let common = first.labels.filter(([name]) => !include.includes(name));
    let last = first.labels;
    for (const { labels } of entries) {
      if (labels === last) continue;
      last = labels;
      common = common.filter(([name, value]) =>
        labels.some((label) => label[0] === name && label[1] === value),
      );
    }
    return common;
  }

  /**
   * Formats each entry, without a trailing newline. The default mode omits the labels in `common`.
   */
  formatEntries(entries: readonly OutputEntry[], common: Labels): string[] {
    if (this.#pretty !== undefined) return this.#pretty.formatEntries(entries);
    if (this.#options.mode !== "default")
      return entries.map((entry) => this.#formatOtherMode(entry));
    const shared = new Set(common.map(([name]) => name));
    const texts = new Map<Labels, string>();
    for (const { labels } of entries) {
      if (!texts.has(labels)) texts.set(labels, printLabels(this.#visibleLabels(labels, shared)));
    }
    let width = this.#options.labelsLength;
    for (const text of texts.values()) width = Math.max(width, text.length);
    return entries.map((entry) =>
      this.#formatDefault(entry, texts.get(entry.labels)!.padEnd(width)),
    );
  }

  #visibleLabels(labels: Labels, common: ReadonlySet<string>): Labels {
    const { include, exclude } = this.#options;
    return labels.filter(([name]) => {
      if (common.has(name) || exclude.includes(name)) return false;
      return include.length === 0 || include.includes(name);
    });
  }

  #formatDefault(entry: OutputEntry, labels: string): string {
    const { time, line, match } = entry;
    const { noLabels, colour, zone, highlighter } = this.#options;
    const timeText = formatTime(time, this.#timeLayout, zone);
    const text = trimSpace(line);
    if (colour === "none")
      return noLabels ? `${timeText} ${text}` : `${timeText} ${labels} ${text}`;
    const labelColumn = noLabels ? "" : `${paint(pickLabelColour(labels, colour), labels)} `;
    // A context line is dimmed as a whole.
    if (match === false)
      return paint(DIM, noLabels ? `${timeText} ${text}` : `${timeText} ${labels} ${text}`);
    const shown = highlighter?.paint({ ...entry, line: text }) ?? text;
    return `${paint(BLUE, timeText)} ${labelColumn}${shown}`;
  }

  /** The labels share one column, unless `include` gives each of them its own. */
  #formatCsv({ time, labels, line }: OutputEntry): string {
    const { noLabels, include } = this.#options;
    const labelCells =
      include.length > 0
        ? include.map((name) => labelValue(labels, name))
        : [printLabels(this.#visibleLabels(labels, NO_NAMES))];
    return formatCsvRow([printNanos(time), ...(noLabels ? [] : labelCells), line]);
  }

  #formatOtherMode(entry: OutputEntry): string {
    const { mode } = this.#options;
    const { line } = entry;
    if (mode === "lines") return formatGrepLine(entry, this.#options);
    if (mode === "csv") return this.#formatCsv(entry);
    if (mode === "github") return formatAnnotation(entry);
    if (mode === "raw") return line.endsWith("\n") ? line.slice(0, -1) : line;
    return this.#formatJson(entry);
  }

  #formatJson(entry: OutputEntry): string {
    const { noLabels } = this.#options;
    const { time, labels, line, group, match, number } = entry;
    const metadata = noLabels ? [] : this.#visibleLabels(entry.metadata ?? [], NO_NAMES);
    const record = {
      ...(noLabels ? {} : { labels: Object.fromEntries(this.#visibleLabels(labels, NO_NAMES)) }),
      line: line.toWellFormed(),
      ...(number === undefined ? {} : { number }),
      ...(metadata.length === 0 ? {} : { structuredMetadata: Object.fromEntries(metadata) }),
      timestamp: printNanos(time),
      ...(group === undefined ? {} : { group, match: match === true }),
    };
    return escapeHtmlInJson(JSON.stringify(record));
  }
}

const NO_NAMES: ReadonlySet<string> = new Set();

const DIM = 2;
const BLUE = 34;
const RED = 31;
/** Bright and plain cyan, green, magenta, yellow and red. */
const LABEL_COLOURS = [96, 36, 92, 32, 95, 35, 93, 33, 91, 31];

function paint(code: number, text: string): string {
  return `\x1b[${code}m${text}\x1b[0m`;
}

function pickLabelColour(labels: string, kind: LineOptions["colour"]): number {
  if (kind !== "by labels") return RED;
  // The colour is chosen by the FNV-1 hash of the labels. The ring's token function is reused
  // because it computes that hash.
  return LABEL_COLOURS[streamToken("", labels.trimEnd()) % LABEL_COLOURS.length]!;
}
