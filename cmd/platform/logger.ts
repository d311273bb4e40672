/**
 * Creates the logger for lokits' own diagnostics. It writes to stderr, with the same field names as
 * Loki.
 */

import type { Level, Logger } from "../../core/ports/logger.ts";
import { createLogger } from "../../core/server/telemetry/logger.ts";
import { runtime } from "./runtime.ts";

export function stderrLogger(level: Level = "info", format: "logfmt" | "json" = "logfmt"): Logger {
  return createLogger({
    clock: runtime.clock,
    level,
    format,
    write: (line) => process.stderr.write(`${line}\n`),
  });
}
