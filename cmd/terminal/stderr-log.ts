/** Writes log messages and warnings to stderr. */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import { escapeForTerminal } from "../platform/terminal-escape.ts";
import { localZone } from "./timezone.ts";

/** Prints a message after a timestamp, in the format of logcli and Go's log package. */
export function logToStderr(text: string): void {
  console.error(`${formatTime(systemClock.now(), "2006/01/02 15:04:05", localZone())} ${text}`);
}

/**
 * Prints a warning, even with --quiet. Control characters are escaped, because the text may contain
 * untrusted file names.
 */
export function warn(text: string): void {
  console.error(`warning: ${escapeForTerminal(text)}`);
}
