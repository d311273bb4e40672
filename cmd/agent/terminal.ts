/** Standard output of `-dry-run` and `-inspect`. */
import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { COLOURS, type Paint } from "../../core/agent/inspect.ts";
import { rawBytes } from "../../core/lib/bytes/raw-text.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";

const BUFFER_CHARS = 1 << 16;

/**
 * Writes block, so a pager slows the agent down and no output accumulates. `onClosed` is called
 * when the reader has gone.
 */
export function openTerminal(onClosed: () => void): {
  write: (text: string) => void;
  paint: Paint;
} {
  const isTerminal = isatty(1);
  const hasColours = isTerminal && !process.env["NO_COLOR"];
  let buffered = "";
  const flush = () => {
    let bytes = rawBytes(isTerminal ? escapeForTerminal(buffered) : buffered);
    buffered = "";
    while (bytes.length > 0) {
      try {
        bytes = bytes.subarray(writeSync(1, bytes));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return onClosed();
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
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
