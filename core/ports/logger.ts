/** The logging port. A log line has a level, a message, and fields in the order given. */
export type Level = "debug" | "info" | "warn" | "error";

export interface Logger {
  /** The minimum level that is written, if it is known. Hot paths check it to skip debug lines. */
  readonly level?: Level;
  /**
   * Writes one log line, for example `logger.log("info", "flushing stream", { reason: "full" })`.
   */
  log(
    level: Level,
    message: string,
    fields?: Readonly<Record<string, unknown>>,
    options?: typeof AT_EVERY_LEVEL,
  ): void;
}

/** For lines of the audit trail, which no log level may switch off. */
export const AT_EVERY_LEVEL = { ignoresLevel: true } as const;

/** A logger that discards everything, for tests and tools. */
export const NOOP_LOGGER: Logger = { log() {} };
