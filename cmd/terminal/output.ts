/**
 * Writes command results to stdout, with buffering, terminal escaping and handling of closed pipes.
 * It also defines the log entry type that all output formats print.
 */

import { writeSync } from "node:fs";
import type { ArgsDef } from "citty";
import { rawBytes } from "../../core/lib/bytes/raw-text.ts";
import type { Labels } from "../../core/model/labels.ts";
import { isRedirected } from "../platform/standard-streams.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";

/** `lines` is grep's format, and `github` prints GitHub Actions annotations. */
export type OutputMode = "default" | "raw" | "jsonl" | "lines" | "github" | "pretty" | "csv";

/** The `--output` flag of a command that prints a report. */
export const REPORT_OUTPUT_ARG: ArgsDef[string] = {
  type: "enum",
  alias: "o",
  options: ["default", "jsonl"],
  default: "default",
  description: "Output format",
};

export interface OutputEntry {
  readonly time: bigint;
  readonly labels: Labels;
  readonly line: string;
  /** The subset of `labels` that is structured metadata, if the source reports it. */
  readonly metadata?: Labels;
  /**
   * With -A, -B or -C, identifies the block of adjacent lines (matches and their context) that this
   * entry belongs to.
   */
  readonly group?: number;
  /** False for a line of context. */
  readonly match?: boolean;
  /** The 1-based line number in the file, if requested. */
  readonly number?: number;
}

const STDOUT = 1;

export function isStdoutTerminal(): boolean {
  return !isRedirected(STDOUT) && process.stdout.isTTY === true;
}

/** Colour is enabled on a colour terminal, or as FORCE_COLOR specifies. */
export function wantsColour(): boolean {
  const { NO_COLOR, FORCE_COLOR, TERM } = process.env;
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== "") return FORCE_COLOR !== "0";
  return isStdoutTerminal() && NO_COLOR === undefined && TERM !== "dumb";
}

const MAX_BUFFERED_CHARS = 1 << 16;

/** Buffers text and writes it in large batches, with backpressure. */
export class Output {
  #pending: string[] = [];
  #size = 0;
  readonly #write: (text: string) => Promise<void>;

  constructor(write: (text: string) => Promise<void> = writeStdout) {
    this.#write = write;
  }

  async line(text: string): Promise<void> {
    await this.text(`${text}\n`);
  }

  async text(text: string): Promise<void> {
    this.#pending.push(text);
    this.#size += text.length;
    if (this.#size > MAX_BUFFERED_CHARS) await this.flush();
  }

  async flush(): Promise<void> {
    const text = this.#pending.join("");
    this.#pending = [];
    this.#size = 0;
    if (text !== "") await this.#write(text);
  }
}

/** Writes lines to stdout; fails when they cannot be written, as when a disk is full. */
export async function print(lines: Iterable<string>): Promise<void> {
  const output = new Output();
  for (const line of lines) await output.line(line);
  await output.flush();
}

/**
 * The exit code to use if the reader closes the pipe early. --fail-on-match sets it to 1, because
 * any output means that a match was found.
 */
export const closedPipe = { exitCode: 0 };

let hasErrorListener = false;
let isFirstWrite = true;
/** A write of this size fits an empty pipe, and so does not block. */
const MAX_DIRECT_CHARS = 1024;

/** Returns the function that writes to stdout. Raw mode escapes nothing, even on a terminal. */
export function getWriter(mode: OutputMode): (text: string) => Promise<void> {
  return mode === "raw" ? writeUnescaped : writeStdout;
}

export async function writeStdout(text: string): Promise<void> {
  await writeUnescaped(isStdoutTerminal() ? escapeForTerminal(text) : text);
}

async function writeUnescaped(text: string): Promise<void> {
  // A short first write bypasses `process.stdout`, which is slow to load.
  const isDirect = isFirstWrite && text.length <= MAX_DIRECT_CHARS && isRedirected(STDOUT);
  isFirstWrite = false;
  if (isDirect) return await writeDirectly(rawBytes(text));
  // Lines from files may contain invalid UTF-8, which is written unchanged.
  await writeToStream(text.isWellFormed() ? text : rawBytes(text));
}

async function writeDirectly(bytes: Uint8Array): Promise<void> {
  let written = 0;
  try {
    written = writeSync(STDOUT, bytes);
  } catch {
    // The stream tries again, and reports the error.
  }
  if (written < bytes.length) await writeToStream(bytes.subarray(written));
}

async function writeToStream(data: string | Uint8Array): Promise<void> {
  // A failed write is reported to its callback and also as an event, which would crash the process.
  if (!hasErrorListener) process.stdout.on("error", () => {});
  hasErrorListener = true;
  await new Promise<void>((resolve, reject) => {
    process.stdout.write(data, (error) => {
      // A reader that closes the pipe early (head, less) is not a failure.
      if (error && (error as NodeJS.ErrnoException).code === "EPIPE")
        process.exit(closedPipe.exitCode);
      else if (error) reject(new Error(`cannot write to stdout: ${error.message}`));
      else resolve();
    });
  });
}
