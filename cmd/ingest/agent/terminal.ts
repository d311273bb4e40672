/** Standard output of `-dry-run` and `-inspect`. */
import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { COLOURS, type Paint } from "../../../core/agent/inspect.ts";
import { rawBytes } from "../../../core/bytes/raw-text.ts";
import { terminalText } from "../../common/terminal-text.ts";

const HELD_CHARS = 1 << 16;

/** Writing waits for who reads, so that a pager holds the agent up and nothing gathers. `gone` is told when nobody does. */
export function openTerminal(gone: () => void): { write: (text: string) => void; paint: Paint } {
  const isTerminal = isatty(1);
  const hasColours = isTerminal && !process.env["NO_COLOR"];
  let held = "";
  const flush = () => {
    let bytes = rawBytes(isTerminal ? terminalText(held) : held);
    held = "";
    while (bytes.length > 0) {
      try {
        bytes = bytes.subarray(writeSync(1, bytes));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return gone();
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      }
    }
  };
  return {
    paint: (colour, text) => (hasColours ? `\x1b[${COLOURS[colour]}m${text}\x1b[0m` : text),
    write: (text) => {
      if (held === "") queueMicrotask(flush);
      held += text;
      if (held.length > HELD_CHARS) flush();
    },
  };
}
