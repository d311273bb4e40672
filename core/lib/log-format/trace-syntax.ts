/**
 * How each runtime prints a stack trace. A trace is recognised by a line that nothing else prints,
 * such as a frame. Its other lines, before and after, must fit the same runtime's layout.
 *
 * Blank lines are optional everywhere, because the systemd journal drops them.
 */
import { statedLevel } from "./message-level.ts";

/** A line that is `undecided` belongs to the trace only if a later one is `part` of it. */
export type Verdict = "part" | "undecided" | "end";

/** Judges the next line, given the trace's last certain line and the undecided ones after that. */
export type TraceReader = (line: string, previous: string, undecided: readonly string[]) => Verdict;

export interface TraceSyntax {
  /** Matches the first line that proves a trace. */
  readonly evidence: RegExp;
  /** Returns the index in `before` at which the trace starts; its length if that is at `line`. */
  findStart(before: readonly string[], line: string): number;
  createReader(evidence: string): TraceReader;
}

/** The start of a logger's own record: a level, JSON or logfmt, or else a date or a time. */
const RECORD =
  /^(?:\{"|[\w.]+=\S|\[?(?:TRACE|DEBUG|INFO|NOTICE|WARN(?:ING)?|ERROR|SEVERE|CRITICAL|FATAL)\b|(?:info|warn|fail|crit|dbug): )/;
const TIMED_RECORD = /^(?!\s)(?:(?!Error|Exception|panic|:in ).){0,40}?\d\d:\d\d:\d\d/;
/** It is much faster than `TIMED_RECORD`, and rules out most lines without a time. */
const MINUTES = /:\d\d:/;
const STRUCTURED = /^(?:\{|[\w.]+=\S)/;
const INDENTED = /^\s/;
/** An exception's name before its message, or a qualified class name at the start of a line. */
const EXCEPTION =
  /(?:Error|Exception|Throwable)(?::| \[| \(|\)?$)|^Exception in thread |^Unhandled [Ee]xception|^[\w.]+[.$][A-Z][\w$]*(?:: |$)/;
/** A name that is only known to be an exception's from the frames next to it. */
const TYPE_NAME = /^(?:_*[A-Z]|\w+\.)[\w.$<>]*(?::|$)/;
const FAILURE_WORD = /err|exception|throwable|warn|wrn|fail|fatal|ftl|crit|severe|panic/i;
/** The runtime itself reports these, so no logger has introduced them. */
const UNCAUGHT =
  /^(?:$|Exception in thread |Unhandled [Ee]xception|panic: |fatal error: |thread '|#<Thread:|\S+:\d+(?:$|:in ))/;
const CARETS = /^\s*\^[\^~]*$/;
const SOURCE_LOCATION = /^\S+:\d+$/;

const AT_FRAME =
  /^\s+at (?!\d)(?:[^\s(.]*\.[^\s(]+\(|lambda_method\d*\(|.*(?::\d+:\d+|\.\w+:\d+|<anonymous>|\(native|\(index \d+)\)?(?:,| \{)?$)/;
const OMITTED_FRAMES =
  /^\s*(?:\.\.\. ?\d+ (?:more|common frames|lines matching|levels|frames elided)|--- End of .* ---$|\[CIRCULAR REFERENCE)/;
const CAUSE = /^\s*(?:Caused by: |Suppressed: |Wrapped by: |---> |Emitted 'error' event )/;

/** Java and other JVM languages, Node and .NET: the exception, then indented `at` frames. */
export const AT_FRAMES: TraceSyntax = {
  evidence: AT_FRAME,
  findStart(before) {
    const start = findException(before);
    // Node first prints where an uncaught exception was thrown, that line of code, and carets.
    const carets = before.findLastIndex((line, index) => index < start && line !== "");
    const hasExcerpt =
      CARETS.test(before[carets] ?? "") && SOURCE_LOCATION.test(before[carets - 2] ?? "");
    return hasExcerpt ? carets - 2 : start;
  },
  createReader(evidence) {
    // Node prints an error's properties in braces after its frames.
    let isInBraces = evidence.endsWith(" {");
    return (line, previous) => {
      if (isInBraces) {
        isInBraces = line !== "}";
        return !isInBraces || line === "" || INDENTED.test(line) ? "part" : "end";
      }
      if (AT_FRAME.test(line)) {
        isInBraces = line.endsWith(" {");
        return "part";
      }
      if (CAUSE.test(line) || OMITTED_FRAMES.test(line)) return "part";
      // The message of a cause may have several lines.
      if (CAUSE.test(previous)) return isException(line) ? "end" : "undecided";
      if (line === "") return previous === "" ? "end" : "part";
      return /^Node\.js v[\d.]+$/.test(line) ? "part" : "end";
    };
  },
};

/** Node prints no frames for a thrown value that is not an error, so only its last line proves a crash. */
const NODE_EXIT: TraceSyntax = {
  evidence: /^Node\.js v[\d.]+$/,
  findStart(before) {
    const start = before.findLastIndex(
      (line, index) => SOURCE_LOCATION.test(line) && CARETS.test(before[index + 2] ?? ""),
    );
    return start < 0 ? before.length : start;
  },
  createReader: () => () => "end",
};

const TRACEBACK = /Traceback \(most recent call last\):$/;
const PYTHON_CHAIN = /^(?:During handling of the above exception|The above exception was the)/;
const PYTHON_GROUP = /^ +[|+](?:[ -]|$)/;
/** What database drivers add below an exception's message. */
const SQL_DETAIL = /^(?:\[SQL: |\[parameters: |\(Background on this error|DETAIL: |LINE \d+: )/;
/** What Pydantic prints below the name of each invalid field. */
const VALIDATION_DETAIL = /^ {2}\S.* [[(]type=[\w.]+[,;)\]]|^ {4}For further information visit /;

const PYTHON: TraceSyntax = {
  // A syntax error in the main file has no heading, and its only frame names no function.
  evidence: new RegExp(`${TRACEBACK.source}|^ {2}File ".*", line \\d+$`),
  findStart: (before) => includeLast(before, /^(?:Exception (?:in thread|ignored) |Process \S+:$)/),
  createReader() {
    let isInFrames = true;
    return (line, previous) => {
      if (PYTHON_CHAIN.test(line)) return "part";
      if (PYTHON_CHAIN.test(previous)) {
        isInFrames = true;
        return TRACEBACK.test(line) ? "part" : endUnlessBlank(line);
      }
      if (PYTHON_GROUP.test(previous))
        return PYTHON_GROUP.test(line) && !line.startsWith("  + ") ? "part" : endUnlessBlank(line);
      if (!isInFrames)
        return SQL_DETAIL.test(line) || VALIDATION_DETAIL.test(line) ? "part" : "undecided";
      if (INDENTED.test(line)) return "part";
      isInFrames = false;
      return TYPE_NAME.test(line) && !isRecord(line) ? "part" : "end";
    };
  },
};

const GOROUTINE = /^(?:goroutine \d+ [^[]*\[.*\]|runtime stack):$/;
const GO_FUNCTION = /^(?:created by \S|panic\(|[\w/-]+\.[\w./%-]*(?:$|[([].*[\w)]$))/;
const GO_LOCATION = /^\t(?:\S.*\.(?:go|s)|<autogenerated>):\d+(?: |$)/;
const GO_PANIC = /^(?:panic|fatal error|SIG[A-Z]+): /;

const GO: TraceSyntax = {
  // Loggers such as zap print frames without naming the goroutine.
  evidence: new RegExp(`${GOROUTINE.source}|${GO_LOCATION.source}`),
  findStart(before, line) {
    if (GO_LOCATION.test(line)) return includeLast(before, GO_FUNCTION);
    const start = before.findLastIndex((text) => GO_PANIC.test(text));
    return start >= 0 ? start : includeLast(before, /panic/i);
  },
  createReader: () => (line, _previous, undecided) => {
    if (GO_LOCATION.test(line)) return "part";
    if (undecided.some(Boolean)) return "end";
    if (GOROUTINE.test(line) || OMITTED_FRAMES.test(line) || line === "exit status 2")
      return "part";
    return GO_FUNCTION.test(line) ? "undecided" : endUnlessBlank(line);
  },
};

const RUBY_FRAME = /^\s*(?:from )?(?:[\w-]+ \([\w.]+\) )?\S+:\d+:in [`']/;
/** The innermost frame, followed by the message. */
export const RUBY_EXCEPTION = /^\S+:\d+:in [`'][^']*': /;

const RUBY: TraceSyntax = {
  evidence: RUBY_FRAME,
  findStart: (before, line) =>
    RUBY_EXCEPTION.test(line) ? includeLast(before, /^#<Thread:/) : findException(before),
  createReader(evidence) {
    let isInMessage = RUBY_EXCEPTION.test(evidence);
    return (line, _previous, undecided) => {
      if (RUBY_EXCEPTION.test(line)) {
        isInMessage = true;
        // A cause directly follows the frames of the exception that it caused.
        const isCause = undecided.length === 0 && line !== evidence;
        return isCause && RUBY_EXCEPTION.test(evidence) ? "part" : "end";
      }
      if (RUBY_FRAME.test(line) || OMITTED_FRAMES.test(line)) {
        isInMessage = false;
        return undecided.length === 0 || INDENTED.test(line) ? "part" : "end";
      }
      if (!isInMessage || SOURCE_LOCATION.test(line)) return "end";
      const endsExcerpt = CARETS.test(line) && undecided.length <= 2;
      return endsExcerpt || line.startsWith("Did you mean?") ? "part" : "undecided";
    };
  },
};

const RUST_PANIC = /^thread '[^']*'[ (\d)]* panicked at /;
const RUST_NOTE = /^note: .*RUST_BACKTRACE=/;
const RUST_FRAME = /^ {1,3}\d+: +(?:0x|[\w<])|^ {13,}at \S/;

const RUST: TraceSyntax = {
  // The second form is that of an error from the anyhow library.
  evidence: new RegExp(`${RUST_PANIC.source}|^Stack backtrace:$`),
  findStart: (before, line) =>
    RUST_PANIC.test(line) ? includeLast(before, /^$/) : findException(before),
  createReader(evidence) {
    let isInFrames = !RUST_PANIC.test(evidence);
    return (line, previous, undecided) => {
      if (RUST_NOTE.test(previous) || RUST_PANIC.test(line)) return "end";
      if (RUST_NOTE.test(line)) return "part";
      if (isInFrames) return RUST_FRAME.test(line) ? "part" : "end";
      isInFrames = line === "stack backtrace:";
      const isMessage = previous === evidence && evidence.endsWith(":");
      const isOperand = undecided.length === 0 && /^(?: {2}left| right): /.test(line);
      return isInFrames || isMessage || isOperand ? "part" : "undecided";
    };
  },
};

const SYNTAXES = [AT_FRAMES, NODE_EXIT, PYTHON, GO, RUBY, RUST];

const TRACE_HINT_AT_START = /^(?:[\s.|-]|\[CIRCULAR|thread '|created by |[\w/-]*[.$])/;
const TRACE_HINT = /Error|xception|Throwable|:in /;

/** A quick test that passes every line that proves a trace, is a frame or is an exception. */
export function mayShowTrace(line: string): boolean {
  return line.endsWith(":") || TRACE_HINT_AT_START.test(line) || TRACE_HINT.test(line);
}

/** Returns the syntax of the trace that this line proves, if any. */
export function findSyntax(line: string): TraceSyntax | undefined {
  return mayShowTrace(line) ? SYNTAXES.find(({ evidence }) => evidence.test(line)) : undefined;
}

const FRAMES = [
  AT_FRAME,
  OMITTED_FRAMES,
  /^[ |]+File ".*", line \d+/,
  GO_LOCATION,
  /^created by \S+\.|^[\w/-]+\.[\w./%*()[\]-]+\((?:\.\.\.|[{\s]*0x.*)?\)$/,
  /^ {1,3}\d+: +(?:0x[\da-f]+ - |\S+::|<)/,
];

export function isFrame(line: string): boolean {
  if (RUBY_FRAME.test(line)) return !RUBY_EXCEPTION.test(line);
  return FRAMES.some((pattern) => pattern.test(line));
}

export function isRecord(line: string): boolean {
  return RECORD.test(line) || (MINUTES.test(line) && TIMED_RECORD.test(line));
}

const FIRST_LINES = [FAILURE_WORD, TYPE_NAME, UNCAUGHT, GO_FUNCTION, /^Process \S+:$/];

/** Whether a later line may show that a trace started with this one. */
export function mayStartTrace(line: string): boolean {
  return !STRUCTURED.test(line) && FIRST_LINES.some((pattern) => pattern.test(line));
}

/**
 * Whether `record` is the message with which a logger printed the trace that starts with `first`.
 * JSON and logfmt never are: they hold their trace in a field, and would no longer parse.
 */
export function introduces(record: string, first: string): boolean {
  if (!isRecord(record) || STRUCTURED.test(record) || isRecord(first) || UNCAUGHT.test(first))
    return false;
  return ["warn", "error", "critical", "fatal"].includes(statedLevel(record));
}

/** Finds the exception above a first frame. Its message may have several lines. */
function findException(before: readonly string[]): number {
  const start = before.findLastIndex(isException);
  if (start >= 0) return start;
  const last = before.findLastIndex((line) => line !== "" && !INDENTED.test(line));
  const line = before[last] ?? "";
  const isHeading = FAILURE_WORD.test(line) || (TYPE_NAME.test(line) && !isRecord(line));
  return isHeading ? last : before.length;
}

/** MyBatis and Spring quote other exceptions in a message, in lines that start with `#` or `;`. */
export function isException(line: string): boolean {
  return !/^[\s#;]/.test(line) && EXCEPTION.test(line);
}

function includeLast(before: readonly string[], pattern: RegExp): number {
  return before.length > 0 && pattern.test(before.at(-1)!) ? before.length - 1 : before.length;
}

function endUnlessBlank(line: string): Verdict {
  return line === "" ? "undecided" : "end";
}
