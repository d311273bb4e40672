/** Names a stack trace by its exception and by the innermost frame of the program's own code. */
import {
  findStackTraces,
  isStackFrame,
  MAX_TRACE_LINES,
} from "../../lib/log-format/stack-trace.ts";

export interface TraceName {
  /** The line that states the exception. */
  readonly exception: string;
  /** "" if no frame is known. */
  readonly frame: string;
  /** Equal for the traces of one fault, whatever their messages are. */
  readonly key: string;
  /** Whether the exception's entry has other lines before it, and after it. */
  readonly isPreceded?: boolean;
  readonly isFollowed?: boolean;
}

/** The packages of JVM and .NET runtimes and of common libraries. */
const LIBRARY_PACKAGE =
  /^(?:[\w.@-]*\/+)?(?:javax?|jakarta|jdk|sun|kotlinx?|scala|akka|reactor|okhttp3|okio|feign|oracle|redis|ch\.qos|net\.bytebuddy|software\.amazon|org\.(?:apache|springframework|hibernate|eclipse|postgresql|mariadb|mybatis|jboss|jooq|glassfish|h2|junit|slf4j)|com\.(?:sun|zaxxer|mysql|mongodb|google|fasterxml|amazonaws|microsoft|rabbitmq)|io\.(?:netty|grpc|vertx|quarkus|undertow|lettuce|micrometer|opentelemetry)|System|Microsoft|Npgsql|Newtonsoft|StackExchange|Polly)\./;
/** Where the other runtimes keep their own code and installed libraries. */
const LIBRARY_PATH =
  /node_modules|\bnode:|\((?:<anonymous>|native|index \d+)\)|(?:site|dist)-packages|[\\/]lib[\\/](?:python|ruby)|<(?:frozen |internal:)|\/gems\/|^[\w-]+ \([\d.]+\) |\/pkg\/mod\/|\/vendor\/|\/go[\w.-]*\/src\/[^./]+\/|\/rustc\/|\.cargo\/|^(?:runtime[./]|panic\b|<?(?:std|core|alloc|anyhow|__rustc)::)/;
const EXCEPTION_TYPE = /(?<![\w.$])[\w.$]*(?:Error|Exception|Throwable)(?=[:)]| [[(]|$)/;
const RUST_PANIC = /^thread '.* panicked at (?:'.*', )?(\S+?):?$/;
const MAX_NAME_CHARS = 500;

/** Returns undefined if the lines lack their exception, as when a trace is cut off. */
export function nameTrace(allLines: readonly string[]): TraceName | undefined {
  const lines = allLines.map((line) => line.slice(0, MAX_NAME_CHARS).trimEnd());
  const { row, frames } = parseTrace(lines);
  const exception = lines[row];
  if (exception === undefined) return undefined;
  const frame =
    frames.find((text) => !LIBRARY_PACKAGE.test(text) && !LIBRARY_PATH.test(text)) ??
    frames[0] ??
    "";
  const type = EXCEPTION_TYPE.exec(exception)?.[0] ?? /^[a-z][\w.$]*(?=: |$)/i.exec(exception)?.[0];
  return { exception: allLines[row]!, frame, key: `${type ?? ""} ${frame}` };
}

/** Names the trace in an entry of several lines, if it has one. */
export function nameJoinedTrace(text: string): TraceName | undefined {
  if (!text.includes("\n")) return undefined;
  const lines = text.split("\n", MAX_TRACE_LINES);
  const [range] = findStackTraces(lines);
  const name = range && nameTrace(lines.slice(range.start, range.end));
  if (name === undefined) return undefined;
  const row = lines.indexOf(name.exception);
  return { ...name, isPreceded: row > 0, isFollowed: row < lines.length - 1 };
}

/** Returns the exception's row, or -1, and the frames from the innermost outwards. */
function parseTrace(lines: readonly string[]): { row: number; frames: string[] } {
  const panicRow = lines.findIndex((line) => RUST_PANIC.test(line));
  const location = RUST_PANIC.exec(lines[panicRow] ?? "")?.slice(1) ?? [];
  const frames = [...location, ...lines.flatMap((_, row) => readFrame(lines, row) ?? [])];
  // Since Rust 1.73 the message has a line of its own.
  if (panicRow >= 0) return { row: panicRow + Number(lines[panicRow]!.endsWith(":")), frames };

  // Python prints the innermost frame last, and then the exception.
  const lastFile = lines.findLastIndex((line) => /^[ |]+File "/.test(line));
  if (lastFile >= 0) {
    const row = lines.findIndex((line, index) => index > lastFile && /^( +\| )?\w/.test(line));
    return { row, frames: frames.reverse() };
  }
  const firstFrame = lines.findIndex((line, row) => isStackFrame(line) || isGoCall(lines, row));
  const head = firstFrame < 0 ? lines : lines.slice(0, firstFrame);
  const rows = [
    head.findIndex((line) => /^(?:panic|fatal error): |^\S+:\d+:in /.test(line)),
    // The console logger of .NET indents the whole trace.
    head.findIndex((line) => /^ {6}[\w.]+Exception(?::| \(|$)/.test(line)),
    head.findLastIndex((line) => !/^(?:[\s#;]|Caused by)/.test(line) && EXCEPTION_TYPE.test(line)),
    head.findLastIndex((line) => /^[A-Za-z][\w.$]*(?:: |$)/.test(line)),
    head.findIndex((line) => /^(?!goroutine )\S/.test(line)),
  ];
  return { row: rows.find((row) => row >= 0) ?? -1, frames };
}

/** Leaves out what differs between runs, such as arguments and addresses. */
function readFrame(lines: readonly string[], row: number): string | undefined {
  const line = lines[row]!;
  if (isGoCall(lines, row))
    return `${line.replace(/\([^()]*\)$| in goroutine.*/, "")} (${lines[row + 1]!.trim().split(" ")[0]})`;
  const python = /^[ |]+File "(.*)", line (\d+), in (.+)/.exec(line);
  if (python) return `${python[3]} (${python[1]}:${python[2]})`;
  const ruby = /^\s*(?:from )?(.*?:\d+:in [`'][^']*')/.exec(line);
  return ruby?.[1] ?? /^\s+at (?:async )?(.+?)(?: ~?\[.*\]| \{|,)?$/.exec(line)?.[1];
}

function isGoCall(lines: readonly string[], row: number): boolean {
  return /^\t\S.*\.(?:go|s):\d+/.test(lines[row + 1] ?? "");
}
