/** This program's own log: lines on stderr, with Loki's keys. */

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
