/**
 * Implements `--output pretty`, which reformats a JSON or logfmt line as `time LEVEL [origin]
 * message key=value …`. Multi-line values, such as stack traces, follow as indented blocks.
 */

import {
  FILE_LEVEL_FIELDS,
  levelByName,
  messageLevel,
} from "../../core/analysis/logfile/message-level.ts";
import { parseStructured } from "../../core/analysis/logfile/structured-line.ts";
import { TIME_FIELDS } from "../../core/analysis/logfile/time-fields.ts";
import { stripColours, unwrap } from "../../core/analysis/logfile/unwrap.ts";
import { labelValue } from "../../core/lib/labels/labels.ts";
import { DETECTED_LEVEL } from "../../core/model/levels.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";
import type { GrepLineOptions } from "./grep-line.ts";
import type { OutputEntry } from "./output.ts";

const DIM = 2;
const CYAN = 36;
const LEVEL_COLOURS: Readonly<Record<string, number>> = {
  info: 32,
  warn: 33,
  error: 31,
  critical: 31,
  fatal: 31,
};

export function formatPrettyLine(
  entry: OutputEntry,
  timestamp: string,
  { colour, hasMultipleFiles, noLabels, highlighter }: GrepLineOptions,
): string {
  const paint = (code: number, text: string) =>
    colour === "none" || text === "" ? text : `\x1b[${code}m${text}\x1b[0m`;
  const { message: text, labels } = unwrap(entry.line);
  const level = levelByName(labelValue(entry.labels, DETECTED_LEVEL)) ?? messageLevel(text);
  const { message, fields } = parseStructured(text) ?? { message: text, fields: [] };
  const timeField = fields.find(
    ([name, value]) => TIME_FIELDS.has(name.toLowerCase()) && /\d:\d\d|^\d{10}/.test(value),
  );
  /**
   * The field that holds the level, as a name or a pino-style number from 10 to 60. Like the time
   * field, it is not printed again.
   */
  const levelField = fields.find(
    ([name, value]) =>
      FILE_LEVEL_FIELDS.includes(name) && (levelByName(value) === level || /^[1-6]0$/.test(value)),
  );
  const otherFields = fields.filter((field) => field !== timeField && field !== levelField);
  const origin = [
    ...(hasMultipleFiles && !noLabels ? [labelValue(entry.labels, "filename")] : []),
    ...(entry.number === undefined ? [] : [entry.number]),
    ...(noLabels ? [] : labels.map(([, value]) => value)),
  ];
  const messageText = indent(message);
  const firstLineParts = [
    paint(DIM, timestamp),
    paint(
      LEVEL_COLOURS[level] ?? DIM,
      (level === "critical" ? "crit" : level || "-").toUpperCase().padEnd(5),
    ),
    paint(DIM, origin.length === 0 ? "" : `[${indent(origin.join(" "))}]`),
    highlighter?.paint({ ...entry, line: messageText }) ?? messageText,
    ...otherFields
      .filter(([, value]) => !value.includes("\n"))
      .map(([name, value]) => `${paint(CYAN, quoteIfNeeded(name))}=${quoteIfNeeded(value)}`),
  ];
  const blocks = otherFields
    .filter(([, value]) => value.includes("\n"))
    .map(([name, value]) => `  ${paint(CYAN, quoteIfNeeded(name))}: ${indent(value)}`);
  return [firstLineParts.filter((part) => part !== "").join(" "), ...blocks].join("\n");
}

/**
 * Indents continuation lines and escapes control characters, both of which can appear once a JSON
 * or logfmt value is decoded.
 */
function indent(text: string): string {
  return escapeForTerminal(stripColours(text).trimEnd()).replace(/\r?\n/g, "\n  | ");
}

function quoteIfNeeded(value: string): string {
  return escapeForTerminal(/^[^\s=\p{Cc}]+$/u.test(value) ? value : JSON.stringify(value));
}
