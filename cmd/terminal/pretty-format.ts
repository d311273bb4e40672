/**
 * Formats log lines for people, as `time LEVEL service message key=value …`. The line's own fields
 * are followed by the labels that differ between lines. Multi-line values follow as indented blocks.
 *
 * This is `--output pretty`. A terminal gets a compact form of it by default, which has short times,
 * folds stack traces, and wraps the fields.
 */

import { layoutLine } from "../../core/analysis/logfile/line-layout.ts";
import { type Field, parseStructured } from "../../core/analysis/logfile/structured-line.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import type { Zone } from "../../core/lib/go/zone.ts";
import { labelValue } from "../../core/lib/labels/labels.ts";
import { levelByName, messageLevel } from "../../core/lib/log-format/message-level.ts";
import { stripColours, unwrap } from "../../core/lib/log-format/unwrap.ts";
import { pluralize } from "../../core/lib/text/pluralize.ts";
import { sanitizeName } from "../../core/logql/stages/sanitize.ts";
import { type Labels, SERVICE_NAME } from "../../core/model/labels.ts";
import { LEVEL_LABELS } from "../../core/model/line-level.ts";
import { msToNs } from "../../core/model/time.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";
import { getDisplayWidth, padToWidth } from "./display-width.ts";
import { foldLines, joinSplitTraces } from "./fold-traces.ts";
import type { GrepLineOptions } from "./grep-line.ts";
import type { OutputEntry } from "./output.ts";

interface PrettyOptions extends GrepLineOptions {
  readonly exclude: readonly string[];
  readonly include: readonly string[];
  readonly zone: Zone;
  /** The terminal's width, which selects the compact form. */
  readonly columns?: number | undefined;
}

const DIM = 2;
const RED = 31;
const GREEN = 32;
const YELLOW = 33;
const MAGENTA = 35;
const CYAN = 36;
const LEVEL_COLOURS: Readonly<Record<string, number>> = {
  info: GREEN,
  warn: YELLOW,
  error: RED,
  critical: RED,
  fatal: RED,
};

/** The labels that may name a line's service, in order of precedence. */
const SERVICE_LABELS = [SERVICE_NAME, "service", "app", "container", "job"];
/** A longer service name does not widen the column for the other lines. */
const MAX_SERVICE_COLUMNS = 20;
/** A terminal of this width has room for milliseconds. */
const WIDE_COLUMNS = 120;
const DATE_LAYOUT = "Mon 2006-01-02";

export class PrettyFormat {
  /** Whether a line of some entry was left out. */
  hasFolded = false;
  readonly #options: PrettyOptions;
  readonly #timeLayout: string;
  /** Whether times lack a date, which is then printed on its own line when it changes. */
  readonly #omitsDate: boolean;
  #date: string;
  /** The labels that all lines so far have had. */
  #common: Labels | undefined;
  #serviceColumns = 0;

  /** `timeLayout` is undefined for the time of day alone. */
  constructor(options: PrettyOptions, timeLayout: string | undefined) {
    const { columns = 0, zone } = options;
    this.#options = options;
    this.#omitsDate = timeLayout === undefined;
    this.#timeLayout = timeLayout ?? (columns >= WIDE_COLUMNS ? "15:04:05.000" : "15:04:05");
    this.#date = formatTime(msToNs(Date.now()), DATE_LAYOUT, zone);
  }

  /** Returns the entries as they are to be shown. The compact form joins those of one trace. */
  join(entries: readonly OutputEntry[]): readonly OutputEntry[] {
    // Context lines were asked for one by one.
    const isJoined = this.#options.columns !== undefined && entries[0]?.group === undefined;
    return isJoined ? joinSplitTraces(entries) : entries;
  }

  /** The whole batch is examined first, so that its lines have the same columns and labels. */
  formatEntries(entries: readonly OutputEntry[]): string[] {
    for (const { labels } of entries) {
      this.#common = (this.#common ?? labels).filter(
        ([name, value]) => labelValue(labels, name) === value,
      );
      const service = this.#findService(labels);
      const width = getDisplayWidth(service && quoteIfNeeded(service));
      if (width <= MAX_SERVICE_COLUMNS)
        this.#serviceColumns = Math.max(this.#serviceColumns, width);
    }
    return entries.map((entry) => this.#formatDateChange(entry) + this.#formatEntry(entry));
  }

  #formatDateChange({ time }: OutputEntry): string {
    if (!this.#omitsDate) return "";
    const previous = this.#date;
    this.#date = formatTime(time, DATE_LAYOUT, this.#options.zone);
    return this.#date === previous ? "" : `${this.#paint(DIM, `-- ${this.#date}`)}\n`;
  }

  #formatEntry(entry: OutputEntry): string {
    const { zone, noLabels, hasMultipleFiles } = this.#options;
    const { message: wrapped, labels: prefixLabels } = unwrap(entry.line);
    const text = stripColours(wrapped);
    const statedLevel = LEVEL_LABELS.map((name) => levelByName(labelValue(entry.labels, name)));
    const level = statedLevel.find(Boolean) ?? messageLevel(text);
    const { message, fields, blocks } = layoutLine(text, level);
    const service = this.#findService(entry.labels);
    const origin = [
      ...(hasMultipleFiles && !noLabels ? [labelValue(entry.labels, "filename")] : []),
      ...(entry.number === undefined ? [] : [`${entry.number}`]),
      ...(noLabels ? [] : prefixLabels.map(([, value]) => value)),
    ];
    const shortLevel = level === "critical" ? "crit" : level || "-";
    const serviceText = this.#paint(MAGENTA, service && quoteIfNeeded(service));
    const head = [
      this.#paint(DIM, formatTime(entry.time, this.#timeLayout, zone)),
      this.#paint(LEVEL_COLOURS[level] ?? DIM, shortLevel.toUpperCase().padEnd(5)),
      origin.includes(service) ? "" : padToWidth(serviceText, this.#serviceColumns),
      origin.length === 0 ? "" : this.#paint(DIM, `[${clean(origin.join(" "))}]`),
    ]
      .filter((part) => part !== "")
      .join(" ");
    const words = [
      entry.match === false ? this.#paint(DIM, clean(message)) : this.#highlight(clean(message)),
      ...fields.map(
        ([name, value]) =>
          `${this.#paint(CYAN, quoteIfNeeded(name))}=${this.#highlight(quoteIfNeeded(value))}`,
      ),
      ...this.#listOtherLabels(entry.labels, text, [service, ...origin]).map(([name, value]) =>
        this.#paint(DIM, `${quoteIfNeeded(name)}=${quoteIfNeeded(value)}`),
      ),
    ].filter((word) => word !== "");
    const blockTexts = blocks.map((block) => this.#formatBlock(block, message));
    return [this.#wrap(head, words), ...blockTexts].join("\n");
  }

  /** Wraps between fields only, so that a message or a value can be copied in one piece. */
  #wrap(head: string, words: readonly string[]): string {
    const { columns } = this.#options;
    if (columns === undefined) return [head, ...words].join(" ");
    let used = getDisplayWidth(head);
    const indent = Math.min(used, columns >> 1);
    let text = head;
    for (const [index, word] of words.entries()) {
      const width = 1 + getDisplayWidth(word);
      if (index > 0 && used + width > columns) {
        text += `\n${" ".repeat(indent)}`;
        used = indent;
      }
      text += ` ${word}`;
      used = (used + width) % columns || columns;
    }
    return text;
  }

  #formatBlock([name, value]: Field, message: string): string {
    const { columns, highlighter } = this.#options;
    const isMatch = (line: string) => highlighter?.matches(line) === true;
    const { lines, foldedCount } =
      columns === undefined
        ? { lines: value.trimEnd().split(/\r?\n/), foldedCount: 0 }
        : foldLines(name === "" ? message : "", stripColours(value), isMatch);
    this.hasFolded ||= foldedCount > 0;
    const count = foldedCount > 0 ? ` (+${pluralize(foldedCount, "line")})` : "";
    const start = name === "" ? "  | " : `  ${this.#paint(CYAN, quoteIfNeeded(name))}: `;
    const shown = lines.map((line) => this.#highlight(clean(line)));
    return start + shown.join("\n  | ") + this.#paint(DIM, count);
  }

  #findService(labels: Labels): string {
    const names = SERVICE_LABELS.filter((name) => !this.#isHidden(name));
    const values = names.map((name) => labelValue(labels, name));
    return values.find((value) => value !== "" && value !== "unknown_service") ?? "";
  }

  #isHidden(name: string): boolean {
    const { noLabels, exclude, include } = this.#options;
    return noLabels || exclude.includes(name) || (include.length > 0 && !include.includes(name));
  }

  /** Returns the labels that differ or were asked for, unless the line already shows them. */
  #listOtherLabels(labels: Labels, text: string, shownValues: readonly string[]): Labels {
    const { include } = this.#options;
    const [service = ""] = shownValues;
    const candidates = labels.filter(([name, value]) => {
      if (this.#isHidden(name) || value === "" || shownValues.includes(value)) return false;
      if (include.includes(name)) return true;
      // The collector names a service after its file.
      if (name === "filename" && service !== "" && value.endsWith(`/${service}.log`)) return false;
      const isInternal = name.startsWith("__") || LEVEL_LABELS.includes(name);
      return !isInternal && labelValue(this.#common!, name) !== value;
    });
    const parsed = candidates.length > 0 ? parseStructured(text) : undefined;
    if (parsed === undefined) return candidates;
    const ownFields = new Map(parsed.fields.map(([name, value]) => [sanitizeName(name), value]));
    return candidates.filter(
      ([name, value]) =>
        value !== parsed.message && ownFields.get(name.replace(/_extracted$/, "")) !== value,
    );
  }

  #highlight(text: string): string {
    const { colour, highlighter } = this.#options;
    return colour === "none" ? text : (highlighter?.highlight(text) ?? text);
  }

  #paint(code: number, text: string): string {
    return this.#options.colour === "none" || text === "" ? text : `\x1b[${code}m${text}\x1b[0m`;
  }
}

/** Control characters can appear once a JSON or logfmt value is decoded. */
function clean(text: string): string {
  return escapeForTerminal(stripColours(text).trimEnd()).replaceAll("\n", "^J");
}

function quoteIfNeeded(value: string): string {
  // A value is quoted if it is empty or contains whitespace, "=" or a control character.
  return escapeForTerminal(/^[^\s=\p{Cc}]+$/u.test(value) ? value : JSON.stringify(value));
}
