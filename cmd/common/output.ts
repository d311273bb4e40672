/** Writes data to stdout in large pieces; everything else goes to stderr. */
import { rawBytes } from "../../core/bytes/raw-text.ts";
import type { Labels } from "../../core/model/labels.ts";
import { terminalText } from "./terminal-text.ts";

/** `lines` is as grep prints them, `github` as annotations of GitHub Actions. */
export type OutputMode = "default" | "raw" | "jsonl" | "lines" | "github" | "pretty";

export interface OutputEntry {
  readonly time: bigint;
  readonly labels: Labels;
  readonly line: string;
  /** Those of `labels` that are structured metadata, where the source tells. */
  readonly metadata?: Labels;
  /** Lines of one number follow each other in their stream; only with lines of context. */
  readonly group?: number;
  /** False for a line of context. */
  readonly match?: boolean;
  /** Of a line of a file, from 1, where it was asked for. */
  readonly number?: number;
  /** Printed with the page before; here it only counts for which labels are shared, and how wide they are. */
  readonly isPrinted?: true;
}

/** Whether colours go out: to a terminal that has them, or wherever FORCE_COLOR says so. */
export function wantsColour(): boolean {
  const { NO_COLOR, FORCE_COLOR, TERM } = process.env;
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== "") return FORCE_COLOR !== "0";
  return process.stdout.isTTY === true && NO_COLOR === undefined && TERM !== "dumb";
}

/** Collects text and writes it in large pieces, waiting for the reader when it is slow. */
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
    if (this.#size > 1 << 16) await this.flush();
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

/** How the process ends when its reader has gone. A gate that has printed a match must not pass. */
export const closedPipe = { exitCode: 0 };

let listened = false;

/** Raw lines stay as they came, on a terminal too. */
export function writerOf(mode: OutputMode): (text: string) => Promise<void> {
  return mode === "raw" ? writeAsIs : writeStdout;
}

export async function writeStdout(text: string): Promise<void> {
  await writeAsIs(process.stdout.isTTY === true ? terminalText(text) : text);
}

async function writeAsIs(text: string): Promise<void> {
  // A failed write is told twice, to its callback and as an event that would end the process.
  if (!listened) process.stdout.on("error", () => {});
  listened = true;
  await new Promise<void>((resolve, reject) => {
    // Lines of files may hold bytes that are no UTF-8: they go out as they came.
    process.stdout.write(text.isWellFormed() ? text : rawBytes(text), (error) => {
      // A reader that has seen enough (head, less) is no failure.
      if (error && (error as NodeJS.ErrnoException).code === "EPIPE")
        process.exit(closedPipe.exitCode);
      else if (error) reject(new Error(`stdout cannot be written: ${error.message}`));
      else resolve();
    });
  });
}
