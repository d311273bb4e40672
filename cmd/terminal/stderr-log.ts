/** Logs to stderr with a timestamp prefix, in the format of logcli and Go's log package. */
import { formatTime } from "../../core/lib/go/time-layout.ts";
import { runtime } from "../platform/runtime.ts";
import { localZone } from "./timezone.ts";

export function logToStderr(text: string): void {
  console.error(`${formatTime(runtime.clock.now(), "2006/01/02 15:04:05", localZone())} ${text}`);
}
