/** A structured logger that writes one line per message, as logfmt with Loki's keys or as JSON. */

import { redact } from "../../config/redact.ts";
import { printNanos } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Level, Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";

export interface LoggerOptions {
  readonly clock: Clock;
  readonly level: Level;
  readonly format?: "logfmt" | "json";
  /** Writes one log line, which is passed without a trailing newline. */
  readonly write: (line: string) => void;
  readonly meter?: Meter;
  /** Adds Loki's `caller` key: the file and line of the logging call. */
  readonly callers?: boolean;
}

export interface LineLogger extends Logger {
  /** The minimum level that is written. It may be changed at any time. */
  level: Level;
}

const LEVELS: readonly Level[] = ["debug", "info", "warn", "error"];

/** Returns undefined for an unknown name. */
export function parseLogLevel(name: string): Level | undefined {
  return LEVELS.find((level) => level === name);
}

export function createLogger(options: LoggerOptions): LineLogger {
  const { clock, format = "logfmt", write, meter, callers = false } = options;
  const print = format === "json" ? printJson : printLogfmt;
  const logger: LineLogger = {
    level: options.level,
    log(level, message, fields = {}, lineOptions) {
      if (LEVELS.indexOf(level) < LEVELS.indexOf(logger.level) && !lineOptions?.ignoresLevel)
        return;
      meter?.count("loki_log_messages_total", 1, { level });
      meter?.count("loki_internal_log_messages_total", 1, { level });
      const ts = printNanos(clock.now());
      const caller = callers && !("caller" in fields) ? { caller: findCaller(new Error()) } : {};
      write(print({ level, ts, ...caller, msg: message, ...fields }));
    },
  };
  return logger;
}

/**
 * Returns the second stack frame as `flush.ts:85`. Every runtime ends a frame with its location.
 */
function findCaller({ stack = "" }: Error): string {
  // Captures `file:line` from each `path/file:line:column`. The first frame is `log` itself.
  const locations = [...stack.matchAll(/([^\s/\\(]+\.[a-z]+:\d+):\d+\)?$/gm)];
  return locations[1]?.[1] ?? "unknown";
}

function printLogfmt(fields: Readonly<Record<string, unknown>>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${logfmtValue(toScalar(value))}`)
    .join(" ");
}

function printJson(fields: Readonly<Record<string, unknown>>): string {
  return escapeUnsafe(
    JSON.stringify(fields, (_, value) => (isNested(value) ? value : toScalar(value))),
  );
}

function isNested(value: unknown): boolean {
  return typeof value === "object" && value !== null && !(value instanceof Error);
}

/**
 * Converts a field value for output. An error becomes its message, with secrets redacted. Another
 * object becomes JSON: it is printed as `{"value":…}`, and that wrapper is sliced off.
 */
function toScalar(value: unknown): string | number | boolean | null {
  if (value instanceof Error) {
    const { name, message, cause } = value;
    const tail = cause instanceof Error ? `: ${cause.message}` : "";
    return redact(name === "Error" ? message + tail : `${name}: ${message}${tail}`);
  }
  if (value === undefined || value === null) return null;
  if (typeof value === "number" || typeof value === "boolean" || typeof value === "string") {
    return value;
  }
  if (typeof value !== "object") return String(value);
  return printJson({ value }).slice('{"value":'.length, -1);
}

function logfmtValue(value: string | number | boolean | null): string {
  const text = String(value);
  return UNQUOTED.test(text) ? text : escapeUnsafe(JSON.stringify(text));
}

/** Characters that JSON does not escape, but that may end a line or change the text direction. */
const UNSAFE_CHARS = "\\x7f-\\x9f\\u200e\\u200f\\u2028-\\u202e\\u2066-\\u2069";
const UNSAFE_PATTERN = new RegExp(`[${UNSAFE_CHARS}]`, "g");

/** Matches values that need no quotes. U+FFFD indicates invalid input, so it is quoted. */
const UNQUOTED = new RegExp(`^[^\\s="\\\\\\x00-\\x1f\\ufffd${UNSAFE_CHARS}]+$`);

/** Escapes JSON so that it stays on one line everywhere and cannot control a terminal. */
function escapeUnsafe(json: string): string {
  return json.replace(
    UNSAFE_PATTERN,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
