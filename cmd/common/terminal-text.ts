/**
 * Text for a terminal, which would obey what log lines and labels say to it: set its title, move the cursor, hide what
 * stood there. Colours and the end of a Windows line stay, everything else is shown, control characters as `cat -v` does.
 */

/** Colours; `\r\n`; controls but tab and newline; what turns the direction of text around. */
const SPOKEN = /\x1b\[[\d;:]*m|\r\n|[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

export function terminalText(text: string): string {
  return text.replace(SPOKEN, (found) => {
    if (found.length > 1) return found;
    const code = found.charCodeAt(0);
    if (code < 0x80) return `^${String.fromCharCode(code ^ 0x40)}`;
    return `\\u${code.toString(16).padStart(4, "0")}`;
  });
}

/** Warnings and errors quote file names and server responses, so all of them are escaped in this one place. */
export function escapeConsoleErrors(): void {
  const write = console.error;
  console.error = (...parts: unknown[]) =>
    write(...parts.map((part) => (typeof part === "string" ? terminalText(part) : part)));
}
