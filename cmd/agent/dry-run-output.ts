/**
 * Writes the output of the agent's `-dry-run` and `-inspect` flags to stdout, in colour on a
 * terminal.
 */
import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { COLOURS, type Paint } from "../../core/agent/inspect.ts";
import { rawBytes } from "../../core/lib/bytes/raw-text.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";

const BUFFER_CHARS = 1 << 16;
const STDOUT = 1;
const FULL_PIPE_RETRY_MS = 5;

/**
 * Returns `write`, a buffered writer for stdout, and `paint`, which colours a text if the output
 * supports it. Writes are synchronous, so a pager slows the agent down and output does not pile up
 * in memory. `onClosed` is called when the reader closes the pipe.
 */
export function openTerminal(onClosed: () => void): {
  write: (text: string) => void;
  paint: Paint;
} {
  const isTerminal = isatty(STDOUT);
  const hasColours = isTerminal && !process.env["NO_COLOR"];
  let buffered = "";
  const flush = () => {
    let bytes = rawBytes(isTerminal ? escapeForTerminal(buffered) : buffered);
    buffered = "";
    while (bytes.length > 0) {
      try {
        bytes = bytes.subarray(writeSync(STDOUT, bytes));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return onClosed();
        sleepSync(FULL_PIPE_RETRY_MS);
      }
    }
  };
  return {
    paint: (colour, text) => (hasColours ? `\x1b[${COLOURS[colour]}m${text}\x1b[0m` : text),
    write: (text) => {
      if (buffered === "") queueMicrotask(flush);
      buffered += text;
      if (buffered.length > BUFFER_CHARS) flush();
    },
  };
}

/** Blocks the thread by waiting for a value that never changes. */
function sleepSync(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
