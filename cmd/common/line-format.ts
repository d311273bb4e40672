/**
 * Formats log lines for printing: what labels all lines of a batch share is left out of each
 * and said once, the rest is padded to one width. Raw and JSON lines are for programs: these have a
 * line's labels whole, whatever lines stand beside it.
 */

import { escapeHtmlInJson } from "../../core/golang/json-text.ts";
import { trimSpace } from "../../core/golang/space.ts";
import { formatTime } from "../../core/golang/time-layout.ts";
import type { Zone } from "../../core/golang/zone.ts";
import { streamToken } from "../../core/labels/fingerprint.ts";
import { printLabels } from "../../core/labels/labels.ts";
import type { Labels } from "../../core/model/labels.ts";
import { printNanos } from "../../core/model/time.ts";
import { annotation } from "./github-annotation.ts";
import { grepLine } from "./grep-line.ts";
import type { Highlighter } from "./highlight.ts";
import type { OutputEntry, OutputMode } from "./output.ts";
import { prettyLine } from "./pretty-line.ts";

export interface LineOptions {
  readonly mode: OutputMode;
  readonly noLabels: boolean;
  /** Print labels that all lines of a batch share with each of them. */
  readonly commonLabels: boolean;
  /** Names to leave out; and, when there are any, the only names to print. */
  readonly exclude: readonly string[];
  readonly include: readonly string[];
  /** Least width of the labels. */
  readonly labelsLength: number;
  readonly colour: "none" | "plain" | "by labels";
  readonly zone: Zone;
  /** Lines come from several files, so that each must say from which. */
  readonly several?: boolean;
  /** Where colours go out: marks what was found. */
  readonly highlighter?: Highlighter | undefined;
  readonly timestamps: TimestampFormat;
}

/** Go's layouts by logcli's names. */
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

  constructor(options: LineOptions) {
    this.#options = options;
  }

  /** The labels that are said once for a batch; none where each line has its own. */
  common(entries: readonly OutputEntry[]): Labels {
    const { mode, noLabels, commonLabels, include } = this.#options;
    const [first] = entries;
    if (mode !== "default" || noLabels || commonLabels || first === undefined) return [];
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

  /** The lines of a batch as text, without newlines at their ends. */
  print(entries: readonly OutputEntry[], common: Labels): string[] {
    if (this.#options.mode !== "default") return entries.map((entry) => this.#forPrograms(entry));
    const shared = new Set(common.map(([name]) => name));
    const texts = new Map<Labels, string>();
    for (const { labels } of entries) {
      if (!texts.has(labels)) texts.set(labels, printLabels(this.#shown(labels, shared)));
    }
    let width = this.#options.labelsLength;
    for (const text of texts.values()) width = Math.max(width, text.length);
    return entries.map((entry) => this.#forPeople(entry, texts.get(entry.labels)!.padEnd(width)));
  }

  #shown(labels: Labels, common: ReadonlySet<string>): Labels {
    const { include, exclude } = this.#options;
    return labels.filter(([name]) => {
      if (common.has(name) || exclude.includes(name)) return false;
      return include.length === 0 || include.includes(name);
    });
  }

  #forPeople(entry: OutputEntry, labels: string): string {
    const { time, line, match } = entry;
    const { noLabels, colour, timestamps, zone, highlighter } = this.#options;
    const stamp = formatTime(time, TIMESTAMP_FORMATS[timestamps], zone);
    const text = trimSpace(line);
    if (colour === "none") return noLabels ? `${stamp} ${text}` : `${stamp} ${labels} ${text}`;
    const set = noLabels ? "" : `${paint(colourOf(labels, colour), labels)} `;
    if (match === false)
      return paint(DIM, noLabels ? `${stamp} ${text}` : `${stamp} ${labels} ${text}`);
    const shown = highlighter?.paint({ ...entry, line: text }) ?? text;
    return `${paint(BLUE, stamp)} ${set}${shown}`;
  }

  #forPrograms(found: OutputEntry): string {
    const { mode, noLabels } = this.#options;
    const { time, labels, line, group, match, number } = found;
    if (mode === "lines") return grepLine(found, this.#options);
    if (mode === "pretty") {
      const { timestamps, zone } = this.#options;
      return prettyLine(
        found,
        formatTime(time, TIMESTAMP_FORMATS[timestamps], zone),
        this.#options,
      );
    }
    if (mode === "github") return annotation(found);
    if (mode === "raw") return line.endsWith("\n") ? line.slice(0, -1) : line;
    const metadata = noLabels ? [] : this.#shown(found.metadata ?? [], NOTHING);
    const entry = {
      ...(noLabels ? {} : { labels: Object.fromEntries(this.#shown(labels, NOTHING)) }),
      line: line.toWellFormed(),
      ...(number === undefined ? {} : { number }),
      ...(metadata.length === 0 ? {} : { structuredMetadata: Object.fromEntries(metadata) }),
      timestamp: printNanos(time),
      ...(group === undefined ? {} : { group, match: match === true }),
    };
    return escapeHtmlInJson(JSON.stringify(entry));
  }
}

const NOTHING: ReadonlySet<string> = new Set();

const [DIM, BLUE, RED] = [2, 34, 31];
/** Bright and plain cyan, green, magenta, yellow and red. */
const LABEL_COLOURS = [96, 36, 92, 32, 95, 35, 93, 33, 91, 31];

function paint(code: number, text: string): string {
  return `\x1b[${code}m${text}\x1b[0m`;
}

function colourOf(labels: string, kind: LineOptions["colour"]): number {
  if (kind !== "by labels") return RED;
  // The ring's hash is FNV-1 too.
  return LABEL_COLOURS[streamToken("", labels.trimEnd()) % LABEL_COLOURS.length]!;
}
