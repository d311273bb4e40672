/** `-o pretty`: a line as time, level, message and fields. */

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
  stamp: string,
  { colour, several, noLabels, highlighter }: GrepLineOptions,
): string {
  const paint = (code: number, text: string) =>
    colour === "none" || text === "" ? text : `\x1b[${code}m${text}\x1b[0m`;
  const { message: text, labels } = unwrap(entry.line);
  const level = levelByName(labelValue(entry.labels, DETECTED_LEVEL)) ?? messageLevel(text);
  const { message, fields } = parseStructured(text) ?? { message: text, fields: [] };
  const time = fields.find(
    ([name, value]) => TIME_FIELDS.has(name.toLowerCase()) && /\d:\d\d|^\d{10}/.test(value),
  );
  const levelField = fields.find(
    ([name, value]) =>
      FILE_LEVEL_FIELDS.includes(name) && (levelByName(value) === level || /^[1-6]0$/.test(value)),
  );
  const rest = fields.filter((field) => field !== time && field !== levelField);
  const origin = [
    ...(several && !noLabels ? [labelValue(entry.labels, "filename")] : []),
    ...(entry.number === undefined ? [] : [entry.number]),
    ...(noLabels ? [] : labels.map(([, value]) => value)),
  ];
  const shown = indent(message);
  const head = [
    paint(DIM, stamp),
    paint(
      LEVEL_COLOURS[level] ?? DIM,
      (level === "critical" ? "crit" : level || "-").toUpperCase().padEnd(5),
    ),
    paint(DIM, origin.length === 0 ? "" : `[${indent(origin.join(" "))}]`),
    highlighter?.paint({ ...entry, line: shown }) ?? shown,
    ...rest
      .filter(([, value]) => !value.includes("\n"))
      .map(([name, value]) => `${paint(CYAN, quoteIfNeeded(name))}=${quoteIfNeeded(value)}`),
  ];
  const blocks = rest
    .filter(([, value]) => value.includes("\n"))
    .map(([name, value]) => `  ${paint(CYAN, quoteIfNeeded(name))}: ${indent(value)}`);
  return [head.filter((part) => part !== "").join(" "), ...blocks].join("\n");
}

/** Decoded text may hold newlines and control characters that the file had escaped. */
function indent(text: string): string {
  return escapeForTerminal(stripColours(text).trimEnd()).replace(/\r?\n/g, "\n  | ");
}

function quoteIfNeeded(value: string): string {
  return escapeForTerminal(/^[^\s=\p{Cc}]+$/u.test(value) ? value : JSON.stringify(value));
}
