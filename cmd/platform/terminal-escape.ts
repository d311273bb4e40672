/**
 * Escapes control characters as `cat -v` does, so that log lines and labels cannot set the terminal
 * title, move the cursor or hide text. Colours and CRLF are kept.
 */
import { format } from "node:util";
import { isStderrTerminal } from "./standard-streams.ts";

/**
 * Matches the single characters to escape: bidirectional overrides, and control characters except
 * tab and newline. It also matches whole colour sequences and CRLF, so that those longer matches
 * can be kept.
 */
const CONTROL_SEQUENCE =
  /\x1b\[[\d;:]*m|\r\n|[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

export function escapeForTerminal(text: string): string {
  return text.replace(CONTROL_SEQUENCE, (match) => {
    if (match.length > 1) return match;
    const code = match.charCodeAt(0);
    // Flipping bit 0x40 gives caret notation, such as ^G for 0x07 and ^? for 0x7f.
    if (code < 0x80) return `^${String.fromCharCode(code ^ 0x40)}`;
    return `\\u${code.toString(16).padStart(4, "0")}`;
  });
}

/**
 * Patches console.error to escape its arguments, because warnings and errors may quote untrusted
 * file names and server responses. On a terminal it bypasses the console, because Bun would colour
 * every message red, including progress and success.
 */
export function escapeConsoleErrors(): void {
  const write = console.error;
  console.error = (...parts: unknown[]) => {
    const escaped = parts.map((part) =>
      typeof part === "string" ? escapeForTerminal(part) : part,
    );
    if (isStderrTerminal() || process.env["FORCE_COLOR"])
      process.stderr.write(`${format(...escaped)}\n`);
    else write(...escaped);
  };
}
