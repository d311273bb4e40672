/**
 * The agent's logger inside a server. It keeps each source's last error, and limits how often a
 * message is logged: the server's log may come back as input, for example through syslog.
 */
import type { PastError } from "../../../core/model/collector-status.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Level, Logger } from "../../../core/ports/logger.ts";
import { addRemedy } from "./remedies.ts";
import type { SourceMonitor } from "./source-monitor.ts";

const REPEAT_MS = 60_000;
const MAX_ERROR_CHARS = 600;

export class ErrorLog implements Logger {
  /** The last error that belongs to no single source. */
  lastError: PastError | undefined;
  readonly #monitors: readonly SourceMonitor[];
  readonly #deps: { readonly logger: Logger; readonly clock: Clock };
  readonly #loggedAtMs = new Map<string, number>();

  constructor(monitors: readonly SourceMonitor[], deps: { logger: Logger; clock: Clock }) {
    this.#monitors = monitors;
    this.#deps = deps;
  }

  log(level: Level, message: string, fields: Readonly<Record<string, unknown>> = {}): void {
    const { logger, clock } = this.#deps;
    const { job = "filename" in fields ? "files" : "", error = "", host: _, ...others } = fields;
    // An import reads faster than the server's limits allow. That only slows it down.
    const isThrottled =
      (fields["status"] === 429 && /rate limit/i.test(String(error))) ||
      message.startsWith("the queue is full");
    if (level === "info" || level === "debug" || isThrottled) {
      logger.log("debug", message, fields);
      return;
    }
    const monitor = this.#monitors.find((other) => other.job.scrape.job_name === job);
    const cause = String(error).slice(0, MAX_ERROR_CHARS).trim();
    const err = monitor === undefined ? cause : addRemedy(monitor.job.kind, cause);
    (monitor ?? this).lastError = {
      time: new Date(clock.nowMs()).toISOString(),
      message: [message, fields["filename"] ?? fields["name"], err].filter(Boolean).join(": "),
    };
    const key = `${job} ${message}`;
    if (clock.ticksMs() - (this.#loggedAtMs.get(key) ?? -Infinity) < REPEAT_MS) return;
    this.#loggedAtMs.set(key, clock.ticksMs());
    const source = monitor && { source: monitor.job.name };
    logger.log(level, message, {
      component: "collector",
      ...source,
      ...others,
      ...(err && { err }),
    });
  }
}
