/**
 * Decides where a record ends in a log whose records start with a time. Messages and drivers print
 * anything, so every later line continues the record unless it evidently starts one of its own.
 * The collector and the readers of files share these rules, and so count the same errors.
 */
import {
  continuationLevel,
  FAILURE_REPORT,
  isErrorLevel,
  LEVEL_FIRST,
  messageLevel,
} from "./message-level.ts";

/** What is known of a record from its lines so far, as plain data. */
export interface TimedRecord {
  /** "" if no line has given one yet. */
  readonly level: string;
  /** Whether the record tells of a problem, so that an exception that follows is likely its own. */
  readonly isFailure: boolean;
  /** Whether the next line has the level and the message, as in `java.util.logging`. */
  readonly awaitsMessage: boolean;
}

/** A level, a process ID or a tag in brackets before the time. */
const TAG = String.raw`(?:\[[^\]]{0,60}\][ \t:|-]{0,3}|<\d{1,3}>(?:1 )?|\d{1,10}:[MSCX] |[A-Z]{1,8}[ \t:|,-]{1,5}|(?:TRAC|DEBU|INFO|WARN|ERRO|FATA)(?=\[)|[IWEF](?=\d{4}))`;
const DAY_OR_MONTH =
  "(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
const CLOCK = String.raw`\d\d?:\d\d:\d\d(?!\d|:\w\w:)`;
const TIME_FIRST = new RegExp(
  String.raw`^(?![\s|,./-])${TAG}{0,3}\[?(?:[\d ,./|T_-]|${DAY_OR_MONTH}){0,32}?${CLOCK}`,
);
const JAVA_LOGGING_HEADER = /^[A-Z][a-z]{2} \d\d?, \d{4} [\d:]{7,8} [AP]M \S+(?: \S+)?$/;

/** The records of another logger on the same stream, in which the time is not first. */
const OTHER_RECORD = new RegExp(
  [
    // An access log.
    String.raw`^\S+ .{0,100}?\[\d\d/[A-Z][a-z]{2}/\d{4}[: ]`,
    // A name and then the time. `Date: …` is part of a message.
    String.raw`^[\w.@/[\]-]{1,64}(?<![Dd]ate|[Tt]ime)(?:\]:)? [ |]{0,20}\[?\d{4}-\d\d-\d\d[T ]${CLOCK}`,
    // JSON and logfmt with the fields of a logger, which a response body rarely has.
    String.raw`^\{(?=.*"(?:@?[Ll]evel|lvl|severity|levelname|log\.level|@t|msg)": ?)(?=.*"(?:msg|[Mm]essage|time|ts|@?timestamp|event|@mt?)": ?)`,
    String.raw`^(?=[\w.]+=\S)(?:.* )?(?:level|lvl|time|ts|msg)=`,
  ].join("|"),
);
/** The runtime itself reports these, whatever a logger printed before. */
const CRASH =
  /^(?:Exception in thread |Unhandled [Ee]xception[.:]|panic: |fatal error: |thread '|#<Thread:|\S+:\d+:in [`'][^']*': |(?:\S+\.[cm]?[jt]s|node:\S+|\[eval\]|<anonymous_script>|undefined):\d+$)/;
/** The JVM and .NET announce an uncaught exception, so one that starts a line was logged. */
const LOGGED_EXCEPTION = /^(?:[\w$]+\.)+[\w$]*(?:Error|Exception|Throwable)\b/;
/** A header that ends in its separator has its message, whatever that says, on the next lines. */
const FAILURE_WORD = /error|exception|\bfail| :$/i;
/** Drivers quote a database's message, which starts with its severity. */
const DATABASE_ERROR = /^(?:ERROR|FATAL): {1,2}\S/;
/** Indented text, or data such as a response body. */
const DETAIL = /^(?! {2}\+ Exception Group)(?:[\s{}[\]"<]|$)/;

/** The line must be free of colour codes, as for all functions here. */
export function startsWithTime(line: string): boolean {
  return TIME_FIRST.test(line);
}

/** `line` must start with a time. */
export function openRecord(line: string): TimedRecord {
  const level = messageLevel(line);
  return {
    level,
    isFailure: level === "warn" || isErrorLevel(level) || FAILURE_WORD.test(line),
    awaitsMessage: JAVA_LOGGING_HEADER.test(line),
  };
}

/** Returns the record with one more line that has no time first, or undefined if it has ended. */
export function continueRecord(record: TimedRecord, line: string): TimedRecord | undefined {
  if (record.awaitsMessage) return openRecord(line);
  if (isErrorLevel(record.level) && DATABASE_ERROR.test(line)) return record;
  if (LEVEL_FIRST.test(line) || CRASH.test(line)) return undefined;
  if (OTHER_RECORD.test(line) || FAILURE_REPORT.test(line)) return undefined;
  if (record.isFailure && record.level !== "") return record;
  const level = continuationLevel(line);
  const isException = LOGGED_EXCEPTION.test(line);
  // An error after a routine message is taken for a crash, which the lower level would hide.
  if (isErrorLevel(level) && !record.isFailure && !isException && !DETAIL.test(line))
    return undefined;
  return { ...record, level: record.level || level, isFailure: record.isFailure || isException };
}
